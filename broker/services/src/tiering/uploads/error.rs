//! Reasons why an action of the rules has failed.

use engine::format::ScanError;
use engine::log::{DeleteRecordsError, DiskFault, ReadError};
use thiserror::Error;
use tiered::bucket::BucketError;
use tiered::catalog::CatalogError;
use types::Offset;

use crate::tiering::takeover::TakeOverError;

/// The rules try again after a pause.
#[derive(Debug, Error)]
pub(super) enum ActionError {
    #[error("cannot {verb} {key}: {error}")]
    Bucket {
        verb: &'static str,
        key: String,
        error: BucketError,
    },
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    TakeOver(#[from] TakeOverError),
    #[error(transparent)]
    Disk(#[from] DiskFault),
    #[error(transparent)]
    LogStart(#[from] DeleteRecordsError),
    #[error("cannot read the next segment: {0}")]
    Source(#[from] ReadError),
    #[error("cannot read segment {segment}: {error}")]
    Batches { segment: Offset, error: ScanError },
    #[error(
        "offsets {from} to {below} are damaged on this broker: the upload waits until another replica leads"
    )]
    Quarantined { from: Offset, below: Offset },
    #[error(
        "the tiered end {end} is inside the batch at offset {batch}: the uploaded records are not those of this log"
    )]
    InsideBatch { end: Offset, batch: Offset },
    #[error("the log has not stored its tiered end")]
    Unconfirmed,
}

impl ActionError {
    /// For `map_err`.
    pub(super) fn of(verb: &'static str, key: &str) -> impl FnOnce(BucketError) -> ActionError {
        move |error| ActionError::Bucket {
            verb,
            key: key.to_owned(),
            error,
        }
    }
}
