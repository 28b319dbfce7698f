//! Notices segments whose files have vanished.

use std::ops::Range;

use super::Recovery;
use types::Offset;

impl Recovery {
    /// The offsets of the first segments that are gone without a reason. A missing last segment shows in the end of the log instead.
    ///
    /// Retention stores the log start before it removes a segment. An index without its log is evidence further inside the log, and
    /// also if the log start is unknown.
    pub(super) fn missing_offsets(&self) -> Option<Range<Offset>> {
        let (first, last) = (self.segments.first()?, self.segments.last()?);
        let log_start = self.start.log_start.max(self.named_start);
        // The bucket has the records before the first local segment.
        let needed_from = if self.rules.is_tiered || self.remote.is_some() {
            Some(first.base_offset)
        } else {
            log_start
        };
        if let Some(from) = needed_from.filter(|from| *from < first.base_offset) {
            // A log that starts over has its new start in the checkpoint only afterwards.
            let has_started_over = last.size_bytes == 0
                && self.segments.len() == 1
                && self.flag_files.truncations.explain(&(from..first.base_offset));
            return (!has_started_over).then_some(from..first.base_offset);
        }
        // An interrupted compaction leaves such indexes, too.
        if self.rules.is_compacted && !self.start.clean {
            return None;
        }
        self.indexed.range(..last.base_offset).find_map(|base_offset| {
            let behind = self
                .segments
                .partition_point(|segment| segment.base_offset < *base_offset);
            let end = self.segments.get(behind)?.base_offset;
            let from = needed_from.map_or(*base_offset, |from| from.max(*base_offset));
            (from < end).then_some(from..end)
        })
    }
}
