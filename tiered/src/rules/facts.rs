//! The leader's log, as the rules see it.

use engine::format::RemotePart;
use engine::log::Log;
use types::{LeaderEpoch, Offset, Timestamp};

use crate::planted::{self, Bug};

/// The state of the log at one moment.
#[derive(Clone, Copy)]
pub struct LogFacts<'a> {
    pub log_start: Offset,
    pub local_start: Offset,
    pub last_stable: Offset,
    pub high_watermark: Offset,
    pub end: Offset,
    /// Compaction has covered everything below.
    pub cleaned: Offset,
    /// About the time of the active segment's first record. `None` if it has none.
    pub active_since: Option<Timestamp>,
    pub confirmed: Option<RemotePart>,
    pub segments: &'a dyn LocalSegments,
}

/// Questions about the log that depend on an offset.
pub trait LocalSegments {
    /// The segments that have offsets at or after `from`, in order. An empty active segment is left out.
    fn list(&self, from: Offset) -> Vec<Segment>;
    /// The greatest timestamp of the segment that has `offset`.
    fn timestamp_at(&self, offset: Offset) -> Option<Timestamp>;
    fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch>;
}

/// A segment on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    pub base_offset: Offset,
    pub end: Offset,
    pub size_bytes: u64,
    pub is_active: bool,
}

impl LogFacts<'_> {
    pub fn of(log: &Log) -> LogFacts<'_> {
        LogFacts {
            log_start: log.start_offset(),
            local_start: log.local_start_offset(),
            last_stable: log.last_stable_offset(),
            high_watermark: log.high_watermark(),
            end: log.end_offset(),
            cleaned: log.cleaned_offset().unwrap_or(Offset::ZERO),
            active_since: log.active_since(),
            confirmed: log.remote_part(),
            segments: log,
        }
    }

    /// The segments with records that a list which ends at `tiered_end` lacks.
    pub(super) fn pending(&self, tiered_end: Offset) -> Vec<Segment> {
        self.segments.list(tiered_end.max(self.log_start))
    }

    /// Whether neither tier has the records before the local log. If `tiered_end` is that of the manifest, they were deleted with reason:
    /// a segment leaves the disk before the higher log start is durable, and a crash has come in between.
    pub(super) fn has_gap_after(&self, tiered_end: Offset) -> bool {
        tiered_end.max(self.log_start) < self.local_start
    }

    /// Size of the records after the tiered end. A segment that is partly uploaded does not count, so no record counts twice.
    pub(super) fn bytes_after(&self, tiered_end: Offset) -> u64 {
        let tiered_end = if planted::is(Bug::BothTiersCounted) {
            self.local_start
        } else {
            tiered_end
        };
        let pending = self.pending(tiered_end).into_iter();
        let whole = pending.filter(|segment| segment.base_offset >= tiered_end);
        whole.map(|segment| segment.size_bytes).sum()
    }

    /// Whether the log has other records below `tiered_end` than the bucket. An unclean election or a loss of files causes that.
    pub(super) fn diverges(&self, tiered_end: Offset, last_epoch: Option<LeaderEpoch>) -> bool {
        let own_epoch = self.segments.epoch_at(tiered_end.saturating_add(-1));
        let is_later = own_epoch
            .zip(last_epoch)
            .is_some_and(|(own, uploaded)| own > uploaded);
        tiered_end > self.log_start && (tiered_end > self.end || is_later)
    }
}

impl LocalSegments for Log {
    fn list(&self, from: Offset) -> Vec<Segment> {
        let segments = self.segments_from(from).into_iter().map(|segment| Segment {
            base_offset: segment.base_offset,
            end: segment.end,
            size_bytes: segment.size_bytes,
            is_active: segment.is_active,
        });
        segments.collect()
    }

    fn timestamp_at(&self, offset: Offset) -> Option<Timestamp> {
        self.segment_timestamp(self.segments_from(offset).first()?).ok()
    }

    fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epoch_of(offset)
    }
}
