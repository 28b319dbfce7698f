//! How far compaction and tiered storage have come in a log.

use crate::format::RemotePart;
use types::Offset;

/// How far the compaction of a log has come.
#[derive(Debug)]
pub(crate) struct CompactionProgress {
    /// Everything below has been compacted; `None`: nothing yet.
    pub(crate) cleaned_to: Option<Offset>,
    /// A segment that compaction could not read. Compaction stops there.
    pub(crate) stop: Option<Offset>,
    pub(crate) is_running: bool,
}

impl CompactionProgress {
    pub(super) fn at(cleaned_to: Option<Offset>) -> CompactionProgress {
        CompactionProgress {
            cleaned_to,
            stop: None,
            is_running: false,
        }
    }
}

/// A log's state in tiered storage.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Tier {
    pub(crate) part: Option<RemotePart>,
    /// Counts the changes that have begun. A confirmation that a later change has overtaken is dropped.
    pub(crate) change_count: u64,
}
