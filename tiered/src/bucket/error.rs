//! Failures of a request to a bucket.

/// The texts never contain a secret or a signed URL. They do not name the object: the caller adds its key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    #[error("the object does not exist")]
    NotFound,
    /// Read the object to learn why. A driver may have repeated a write that succeeded, and the repetition fails its own condition.
    #[error("the object was changed by another write")]
    ConditionFailed,
    /// The credentials are wrong or expired, or they lack a permission.
    #[error("access denied: {0}")]
    Denied(String),
    #[error("the bucket does not exist")]
    NoBucket,
    /// The outcome is unknown: a write may have succeeded, or may still succeed later.
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
    /// The object ends before the range does.
    #[error("the object is shorter than {expected_bytes} bytes")]
    TooShort { expected_bytes: u64 },
    /// The request or its answer is invalid. A repetition would fail in the same way.
    #[error("the request failed: {0}")]
    Invalid(String),
}
