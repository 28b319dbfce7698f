//! Reasons why one attempt at a recovery has failed. The leader tries again after each of them.

use engine::batch::{BatchError, BuildError};
use engine::log::{DiskFault, FollowerAppendError};
use shard::replication::RepairError;
use tiered::catalog::CatalogError;
use types::ErrorCode;

use crate::tiering::takeover::TakeOverError;

#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error("the partition has another leader epoch")]
    Superseded,
    #[error("cannot open the log: {0:?}")]
    Open(ErrorCode),
    #[error(transparent)]
    TakeOver(#[from] TakeOverError),
    #[error(transparent)]
    Read(#[from] CatalogError),
    #[error("{key} is damaged: {error}")]
    Damaged { key: String, error: BatchError },
    #[error("cannot append the records of {key}: {error}")]
    Rejected { key: String, error: FollowerAppendError },
    #[error(transparent)]
    Append(#[from] FollowerAppendError),
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error(transparent)]
    Repair(#[from] RepairError),
    #[error(transparent)]
    Disk(#[from] DiskFault),
    #[error("the controller did not accept the report: {0:?}")]
    Report(ErrorCode),
}
