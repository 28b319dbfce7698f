//! How far compaction and tiered storage have come in a log.

use std::ops::RangeBounds;

use crate::format::RemotePart;
use types::Offset;

#[derive(Debug, Default)]
pub(crate) struct CompactionProgress {
    cleaned_to: Option<Offset>,
    /// A segment that compaction could not read. Compaction stops there.
    stop: Option<Offset>,
    is_running: bool,
}

impl CompactionProgress {
    pub(super) fn at(cleaned_to: Option<Offset>) -> CompactionProgress {
        CompactionProgress {
            cleaned_to,
            ..Default::default()
        }
    }

    /// Everything below has been compacted. `None`: nothing yet.
    pub(crate) fn cleaned_to(&self) -> Option<Offset> {
        self.cleaned_to
    }

    /// Returns `false` if a compaction is running.
    pub(crate) fn begin(&mut self) -> bool {
        !std::mem::replace(&mut self.is_running, true)
    }

    pub(crate) fn note_round(&mut self, cleaned_to: Offset) {
        self.cleaned_to = Some(cleaned_to);
    }

    pub(crate) fn end(&mut self) {
        self.is_running = false;
    }

    /// The base offset of the first segment that compaction must not touch, if all from `end` on are such.
    pub(crate) fn limit(&self, end: Offset) -> Offset {
        self.stop.map_or(end, |stop| stop.min(end))
    }

    pub(crate) fn stop_at(&mut self, base_offset: Offset) {
        self.stop = Some(base_offset);
    }

    /// The segments with these base offsets are removed or readable again.
    pub(crate) fn resume(&mut self, base_offsets: impl RangeBounds<Offset>) {
        self.stop.take_if(|stop| base_offsets.contains(stop));
    }
}

/// A log's state in tiered storage. Invariant: a confirmation that a later change has overtaken is dropped.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Tier {
    part: Option<RemotePart>,
    change_count: u64,
}

impl Tier {
    /// The last confirmation.
    pub(crate) fn part(&self) -> Option<RemotePart> {
        self.part
    }

    /// Overtakes all changes that have begun. Returns the number of the new one.
    pub(crate) fn begin_change(&mut self) -> u64 {
        self.change_count += 1;
        self.change_count
    }

    pub(crate) fn is_latest(&self, change: u64) -> bool {
        self.change_count == change
    }

    /// Ends the latest change, or takes the part that recovery has found.
    pub(crate) fn confirm(&mut self, part: Option<RemotePart>) {
        self.part = part;
    }

    /// Returns whether there was a part.
    pub(super) fn forget(&mut self) -> bool {
        self.begin_change();
        self.part.take().is_some()
    }
}
