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

/// Whether a log is in service. Invariant: a log that is offline stays so, until it is opened again.
#[derive(Debug, Default)]
pub(crate) struct Health {
    fault: Option<DiskFault>,
    is_being_deleted: bool,
}

impl Health {
    pub(crate) fn fault(&self) -> Option<&DiskFault> {
        self.fault.as_ref()
    }

    /// Keeps the first fault, unless a disk failure follows it. Returns the one that it keeps.
    pub(super) fn take_offline(&mut self, new: DiskFault) -> DiskFault {
        self.fault
            .take_if(|known| !known.is_of_directory() && !known.is_gone() && new.is_of_directory());
        self.fault.get_or_insert(new).clone()
    }

    /// Syncs no longer wait for free space, which may appear only after the deletion.
    pub(super) fn begin_deletion(&mut self) {
        self.is_being_deleted = true;
    }

    pub(super) fn is_being_deleted(&self) -> bool {
        self.is_being_deleted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the log of a failed disk is opened again, or the operator sees only a consequence of the fault.
    #[test]
    fn the_first_fault_stays_unless_the_disk_fails() {
        let mut health = Health::default();
        let mut kept = |operation, scope| {
            let (partition, source) = ("log-0".into(), Arc::new(io::Error::other("broken")));
            health
                .take_offline(DiskFault {
                    partition,
                    operation,
                    offset: Offset(0),
                    source,
                    scope,
                })
                .operation
        };
        assert_eq!(kept("open", FaultScope::Log), "open");
        assert_eq!(kept("write", FaultScope::Log), "open");
        assert_eq!(kept("sync", FaultScope::Directory), "sync");
        assert_eq!(kept("close", FaultScope::Directory), "sync");
    }
}
