//! The kinds of errors that a log's files give.

use std::io;
use std::sync::Arc;

use reactor::disk::FileError;
use thiserror::Error;

use crate::format::{DamageAt, PartitionMetadataError};
use types::Offset;

/// Copies an error for several callers: `io::Error` cannot be cloned.
pub(crate) fn copy_of(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(code) => io::Error::from_raw_os_error(code),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

/// The disk is full, or the quota is used up. Retention, deletes or an operator may free space.
pub fn is_disk_full(error: &io::Error) -> bool {
    FileError::of(error) == FileError::Full
}

/// The disk or its file system failed.
pub fn is_disk_failure(error: &io::Error) -> bool {
    FileError::of(error) == FileError::Disk
}

/// Disk space, descriptors or memory are short for the moment. The caller tries again.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    FileError::of(error).passes()
}

/// Reason why a log does not open.
#[derive(Clone, Debug, Error)]
pub enum OpenError {
    #[error("{partition}: {operation}: {source}")]
    Io {
        partition: Arc<str>,
        operation: &'static str,
        source: Arc<io::Error>,
    },
    #[error("{partition}: partition.metadata: {source}")]
    Metadata {
        partition: Arc<str>,
        source: PartitionMetadataError,
    },
    /// A segment that was synced long ago has no readable header where a batch must begin.
    #[error("{partition}: segment {segment}: {damage}")]
    Damaged {
        partition: Arc<str>,
        segment: Offset,
        damage: DamageAt,
    },
}

impl OpenError {
    /// Keeps the error code of the disk, if there is one.
    pub(crate) fn to_io(&self) -> io::Error {
        match self {
            OpenError::Io { source, .. } => copy_of(source),
            OpenError::Metadata { .. } | OpenError::Damaged { .. } => io::Error::other(self.to_string()),
        }
    }
}
