//! The probe of conditional writes. Some stores accept a condition and ignore it; only a write that must fail shows that.

use bytes::Bytes;

use super::{Bucket, BucketError, Condition};

const ABSENT: &str = "If-None-Match";
const MATCHES: &str = "If-Match";

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProbeError {
    #[error("{0}")]
    Bucket(#[from] BucketError),
    #[error("the store does not support conditional writes: it ignores {0}")]
    Ignores(&'static str),
    #[error("the store rejects a conditional write although its {0} holds")]
    Rejects(&'static str),
}

impl Bucket {
    /// Tries both kinds of conditional write on an object in `folder`, and then empties that folder.
    #[reactor::boxed(?Send)]
    pub async fn probe_conditional_writes(&self, folder: &str) -> Result<(), ProbeError> {
        // A new key each time: a late request of an earlier probe must not change the object.
        let key = format!("{folder}/{:016x}", reactor::random_u64());
        let probed = self.try_conditional_writes(&key).await;
        if matches!(probed, Err(ProbeError::Bucket(_))) {
            return probed;
        }
        let left = self.list(folder).await?;
        match self
            .delete(left.into_iter().map(|object| object.key).collect())
            .await
        {
            // Uploads work without the permission to delete.
            Ok(()) | Err(BucketError::Denied(_)) => probed,
            Err(error) => probed.and(Err(error.into())),
        }
    }

    async fn try_conditional_writes(&self, key: &str) -> Result<(), ProbeError> {
        let first = self.must_write(key, "first", Condition::Absent, ABSENT).await?;
        self.must_refuse(key, Condition::Absent, ABSENT).await?;
        self.must_write(key, "second", first.clone(), MATCHES).await?;
        self.must_refuse(key, first, MATCHES).await
    }

    /// Returns the condition that the object has this content.
    async fn must_write(
        &self,
        key: &str,
        content: &'static str,
        condition: Condition,
        name: &'static str,
    ) -> Result<Condition, ProbeError> {
        match self.put_if(key, Bytes::from(content), condition).await {
            Ok(version) => Ok(Condition::Matches(version)),
            // The driver may have repeated a write that had succeeded.
            Err(BucketError::ConditionFailed) => match self.get(key).await {
                Ok(object) if object.bytes == content => Ok(Condition::Matches(object.version)),
                Ok(_) | Err(BucketError::NotFound) => Err(ProbeError::Rejects(name)),
                Err(error) => Err(error.into()),
            },
            Err(error) => Err(error.into()),
        }
    }

    async fn must_refuse(
        &self,
        key: &str,
        condition: Condition,
        name: &'static str,
    ) -> Result<(), ProbeError> {
        match self.put_if(key, Bytes::from("refused"), condition).await {
            Ok(_) => Err(ProbeError::Ignores(name)),
            Err(BucketError::ConditionFailed) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
