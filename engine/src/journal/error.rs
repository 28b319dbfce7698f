//! Errors of a journal.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

use super::replayed::Replayed;
use crate::journal::files::format::FormatError;
use crate::segment::{OpenError, copy_of, is_disk_failure, is_disk_full};

/// Why a journal cannot be opened or replayed.
#[derive(Clone, Debug, Error)]
pub enum JournalError {
    #[error("{}: {operation}: {source}", path.display())]
    Io {
        path: PathBuf,
        operation: &'static str,
        source: Arc<io::Error>,
    },
    /// This version cannot read the file. The file is rejected, not overwritten.
    #[error("{} at {position}: {source}", path.display())]
    Format {
        path: PathBuf,
        position: u64,
        source: FormatError,
    },
    #[error("{}: a journal with entries that were not replayed", path.display())]
    NotReplayed { path: PathBuf },
    /// The journal is on another disk, and that disk does not have it as the log directory knows it.
    #[error(
        "the journal {} {problem}, and may have had acknowledged records: mount its disk there again, or set ringlog.journal.dir to the \
         directory that has it now. To start without these records, create the file {}",
        dir.display(),
        lost.display()
    )]
    Unavailable {
        dir: PathBuf,
        problem: &'static str,
        lost: PathBuf,
    },
    /// The replay is complete and synced except for [`Replayed::waiting`]. The journals stay valid: see
    /// [`resume`](crate::recovery::resume()).
    #[error("no space for the journal's records of {} partitions", .0.waiting.len())]
    NoRoom(Box<Replayed>),
    #[error(transparent)]
    Partition(#[from] OpenError),
}

impl JournalError {
    pub(crate) fn io(path: &std::path::Path, operation: &'static str, source: io::Error) -> JournalError {
        JournalError::Io {
            path: path.to_owned(),
            operation,
            source: Arc::new(source),
        }
    }

    /// Converts the error to an `io::Error`. An error of the disk stays recognisable.
    pub(crate) fn to_io(&self) -> io::Error {
        match self {
            JournalError::Io { source, .. } => copy_of(source),
            JournalError::Partition(error) => error.to_io(),
            JournalError::NoRoom(_) => io::ErrorKind::StorageFull.into(),
            JournalError::Format { .. }
            | JournalError::NotReplayed { .. }
            | JournalError::Unavailable { .. } => io::Error::other(self.to_string()),
        }
    }

    /// Converts the error with its full message, unless the disk fails.
    pub(crate) fn into_told_io(self) -> io::Error {
        let plain = self.to_io();
        if is_disk_failure(&plain) {
            return plain;
        }
        io::Error::new(plain.kind(), self)
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        is_disk_full(&self.to_io())
    }

    /// Whether the disk fails, not only one file on it.
    pub(crate) fn is_of_disk(&self) -> bool {
        is_disk_failure(&self.to_io())
    }
}

/// Why an open journal takes no more entries. Every log of its directory is offline with it.
#[derive(Clone, Debug)]
pub(crate) struct JournalFault {
    pub(crate) operation: &'static str,
    pub(crate) source: Arc<io::Error>,
}

impl JournalFault {
    pub(crate) fn to_io(&self) -> io::Error {
        copy_of(&self.source)
    }
}
