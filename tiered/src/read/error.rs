//! Reasons why uploaded records cannot be read.

use thiserror::Error;
use types::{ErrorCode, Offset};

use crate::bucket::BucketError;
use crate::catalog::CatalogError;
use crate::format::FormatError;
use crate::planted::{self, Bug};

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RemoteReadError {
    #[error("cannot read {key}: {reason}")]
    Unavailable { key: String, reason: String },
    #[error("{key} is damaged: {reason}")]
    Damaged { key: String, reason: String },
    #[error("{key} is missing, although the manifest lists it")]
    Lost { key: String },
    #[error("{key} is missing, although the partition has uploaded records: check ringlog.remote.url")]
    NoManifest { key: String },
    /// Retention has released the offset, and this replica does not know the new log start yet. Or the manifest was replaced by an
    /// older one.
    #[error("{key} lists offsets {start} to {end}, expected offset {offset}")]
    NotListed {
        key: String,
        start: Offset,
        end: Offset,
        offset: Offset,
    },
}

impl RemoteReadError {
    /// The object that the error is about, unless another attempt may succeed.
    pub(super) fn faulty_key(&self) -> Option<&str> {
        match self {
            RemoteReadError::Damaged { key, .. } | RemoteReadError::Lost { key } => Some(key),
            RemoteReadError::Unavailable { .. }
            | RemoteReadError::NoManifest { .. }
            | RemoteReadError::NotListed { .. } => None,
        }
    }

    pub fn is_temporary(&self) -> bool {
        self.faulty_key().is_none()
    }

    /// Never OFFSET_OUT_OF_RANGE: consumers would reset their position, and skip records that the bucket still has.
    pub fn code(&self) -> ErrorCode {
        match self.is_temporary() {
            true if planted::is(Bug::OutageIsOutOfRange) => ErrorCode::OffsetOutOfRange,
            true => ErrorCode::KafkaStorageError,
            false => ErrorCode::CorruptMessage,
        }
    }

    /// A missing object counts as lost, until `Segments::explain` has seen a new manifest.
    pub(super) fn of_request(key: String, error: &BucketError) -> RemoteReadError {
        let reason = error.to_string();
        match error {
            BucketError::NotFound => RemoteReadError::Lost { key },
            BucketError::TooShort { .. } => RemoteReadError::Damaged { key, reason },
            _ => RemoteReadError::Unavailable { key, reason },
        }
    }
}

impl From<CatalogError> for RemoteReadError {
    fn from(error: CatalogError) -> RemoteReadError {
        match error {
            CatalogError::Bucket { key, error } => RemoteReadError::of_request(key, &error),
            CatalogError::Damaged { key, error } => {
                let reason = error.to_string();
                match error {
                    // A broker that is already upgraded can read it. Consumers must not skip its records.
                    FormatError::Version { .. } => RemoteReadError::Unavailable { key, reason },
                    _ => RemoteReadError::Damaged { key, reason },
                }
            }
        }
    }
}
