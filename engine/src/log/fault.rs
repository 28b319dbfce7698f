//! Faults that take a log offline, and the scope of each.

use std::io;
use std::sync::Arc;

use thiserror::Error;

use types::Offset;

/// The log is offline. Its last writes may or may not be on the disk. A retry would wrongly succeed, because the kernel
/// reports a failed write-back only once.
#[derive(Clone, Debug, Error)]
#[error("{partition}: log offline, {operation} failed at offset {offset}: {source}")]
pub struct DiskFault {
    pub partition: Arc<str>,
    pub operation: &'static str,
    /// End of the log at the time of the fault.
    pub offset: Offset,
    pub source: Arc<io::Error>,
    pub scope: FaultScope,
}

/// Which logs a fault takes offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultScope {
    /// The disk or a sync failed: no file in the directory can be relied on.
    Directory,
    /// A file of this log is missing or unusable. The log can be opened again once [`super::Log::is_set_aside`] is
    /// true.
    Log,
}

impl DiskFault {
    /// The operation reported by calls after [`super::Log::close`] or [`super::Log::delete`].
    pub(crate) const GONE: &str = "use of a log that is gone";

    /// The fault affects every log in the directory.
    pub fn is_of_directory(&self) -> bool {
        self.scope == FaultScope::Directory
    }

    /// The log was closed or deleted; nothing is wrong with the disk.
    pub fn is_gone(&self) -> bool {
        self.operation == Self::GONE
    }
}
