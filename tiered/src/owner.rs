//! `<cluster id>/owner.json`: whether the cluster with this id may still write.
//!
//! A cluster writes with generation 0. `ringlog cluster restore` raises the generation, and so stops the old cluster if that comes back.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::bucket::{Bucket, BucketError, Condition, Version};

const VERSION: u32 = 1;
/// Each further attempt means that another process wrote the object meanwhile.
const RAISE_ATTEMPTS_MAX: usize = 5;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    version: u32,
    pub generation: u64,
    /// The cluster that has this generation: after a restore, the new one.
    pub cluster_id: String,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OwnerError {
    #[error("{0}")]
    Bucket(#[from] BucketError),
    #[error("{key} is damaged: {reason}")]
    Damaged { key: String, reason: String },
}

impl Owner {
    pub const FILE: &str = "owner.json";

    pub fn key(cluster_id: &str) -> String {
        format!("{cluster_id}/{}", Owner::FILE)
    }

    /// The error is the reason.
    pub fn parse(bytes: &[u8]) -> Result<Owner, String> {
        let owner: Owner = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
        if owner.version != VERSION {
            return Err(format!(
                "it has version {}, and this ringlog reads {VERSION}",
                owner.version
            ));
        }
        Ok(owner)
    }

    /// `None`: the cluster has never written.
    #[reactor::boxed(?Send)]
    pub async fn read(bucket: &Bucket, cluster_id: &str) -> Result<Option<Owner>, OwnerError> {
        Ok(Owner::load(bucket, cluster_id).await?.map(|(owner, _)| owner))
    }

    /// Writes generation 0 unless the object exists. Returns the owner in either case.
    #[reactor::boxed(?Send)]
    pub async fn claim(bucket: &Bucket, cluster_id: &str) -> Result<Owner, OwnerError> {
        Owner::raise(bucket, cluster_id, 0, cluster_id).await
    }

    /// Gives the folder of `cluster_id` to the cluster `successor`, unless it has `generation` or a higher one already. Returns the
    /// owner in either case.
    #[reactor::boxed(?Send)]
    pub async fn raise(
        bucket: &Bucket,
        cluster_id: &str,
        generation: u64,
        successor: &str,
    ) -> Result<Owner, OwnerError> {
        let raised = Owner {
            version: VERSION,
            generation,
            cluster_id: successor.to_owned(),
        };
        for _ in 0..RAISE_ATTEMPTS_MAX {
            let condition = match Owner::load(bucket, cluster_id).await? {
                Some((owner, _)) if owner.generation >= generation => return Ok(owner),
                Some((_, version)) => Condition::Matches(version),
                None => Condition::Absent,
            };
            match bucket
                .put_if(&Owner::key(cluster_id), raised.to_bytes(), condition)
                .await
            {
                Ok(_) => return Ok(raised),
                Err(BucketError::ConditionFailed) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(BucketError::ConditionFailed.into())
    }

    async fn load(bucket: &Bucket, cluster_id: &str) -> Result<Option<(Owner, Version)>, OwnerError> {
        let key = Owner::key(cluster_id);
        let object = match bucket.get(&key).await {
            Err(BucketError::NotFound) => return Ok(None),
            answer => answer?,
        };
        let owner = Owner::parse(&object.bytes).map_err(|reason| OwnerError::Damaged { key, reason })?;
        Ok(Some((owner, object.version)))
    }

    fn to_bytes(&self) -> Bytes {
        format!("{:#}\n", serde_json::json!(self)).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a broker takes an unreadable object for its own, and writes into a restored cluster's folder.
    #[test]
    fn only_a_whole_object_of_a_known_version_is_read() {
        let owner = Owner::parse(br#"{"version": 1, "generation": 2, "cluster_id": "new"}"#).unwrap();
        assert_eq!((owner.generation, owner.cluster_id.as_str()), (2, "new"));
        assert_eq!(Owner::parse(&owner.to_bytes()), Ok(owner));
        assert!(Owner::parse(br#"{"version": 2, "generation": 0, "cluster_id": "a"}"#).is_err());
        assert!(Owner::parse(br#"{"version": 1, "cluster_id": "a"}"#).is_err());
    }
}
