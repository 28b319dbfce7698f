//! Reasons why a broker does not write to its bucket.

use tiered::bucket::{BucketError, ProbeError};
use tiered::owner::OwnerError;

/// Each message tells the operator what to check. None contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
    #[error("access denied: {0}. Check the credentials, and their permissions for the bucket")]
    Denied(String),
    #[error("the bucket does not exist. Create the bucket or the directory, or correct ringlog.remote.url")]
    NoBucket,
    #[error("{0}. Two leaders could overwrite each other's manifests: use a store with conditional writes")]
    NoConditionalWrites(ProbeError),
    #[error(
        "{key} names generation {generation} of cluster {cluster_id}, which has taken over this cluster's objects. \
         Stop this cluster, or give it a prefix of its own"
    )]
    Superseded {
        key: String,
        generation: u64,
        cluster_id: String,
    },
    #[error(
        "{0}. Only brokers with the most common URL write: correct it, or unregister the brokers that are gone"
    )]
    OtherUrl(String),
    #[error("{0}")]
    Invalid(String),
}

impl From<BucketError> for Problem {
    fn from(error: BucketError) -> Problem {
        match error {
            BucketError::Unavailable(reason) => Problem::Unavailable(reason),
            BucketError::Denied(reason) => Problem::Denied(reason),
            BucketError::NoBucket => Problem::NoBucket,
            BucketError::NotFound
            | BucketError::ConditionFailed
            | BucketError::TooShort { .. }
            | BucketError::Invalid(_) => Problem::Invalid(error.to_string()),
        }
    }
}

impl From<ProbeError> for Problem {
    fn from(error: ProbeError) -> Problem {
        match error {
            ProbeError::Bucket(error) => error.into(),
            ProbeError::Ignores(_) | ProbeError::Rejects(_) => Problem::NoConditionalWrites(error),
        }
    }
}

impl From<OwnerError> for Problem {
    fn from(error: OwnerError) -> Problem {
        match error {
            OwnerError::Bucket(error) => error.into(),
            OwnerError::Damaged { .. } => Problem::Invalid(error.to_string()),
        }
    }
}
