//! Distinguishes a lost or shortened segment of a compacted log from the gaps that compaction leaves.
//!
//! A roll begins the next segment at the end of the log, and compaction keeps the last batch of each segment. So the last batch of a
//! segment ends where the next segment begins: their boundary is *seamless*. Kafka's cleaner does not keep that batch. A replicated log
//! therefore notes the offset from which it has seen only seamless boundaries (`super::notes`). From there on, a gap at the end of a
//! segment is damage.

use super::state::State;
use crate::planted::{self, Bug};
use types::Offset;

impl State {
    /// Whether a batch must end at `boundary`, which is the base offset of a segment.
    pub(crate) fn is_seamless_at(&self, boundary: Offset) -> bool {
        self.integrity.is_replicated
            && self
                .integrity
                .flag_files
                .seamless_from
                .is_some_and(|from| boundary >= from)
            && !planted::is(Bug::LostSegmentTakenForCompaction)
    }

    /// Records whether the batches of a closed segment reach the next segment, and extends the note as far as possible.
    pub(crate) fn note_segment_end(&mut self, base_offset: Offset, reaches_next: bool) {
        if let Some(segment) = self.closed.get_mut(&base_offset) {
            segment.reaches_next = reaches_next;
        }
        if !(self.integrity.is_replicated && self.config.cleanup_policy.compact) {
            return;
        }
        let noted = self
            .integrity
            .flag_files
            .seamless_from
            .unwrap_or(Offset(i64::MAX));
        let earlier = self.closed.range(..noted).rev();
        let lowest = earlier
            .map(|(base_offset, segment)| (self.end_of_closed(*base_offset), segment.reaches_next))
            .skip_while(|(boundary, _)| *boundary >= noted)
            .map_while(|(boundary, reaches_next)| reaches_next.then_some(boundary))
            .last();
        if let Some(boundary) = lowest {
            self.note_seamless_from(boundary);
        }
    }

    /// The gap before `boundary` is no damage, or no replica can fill it.
    pub(super) fn accept_gap_before(&mut self, boundary: Offset) {
        if self
            .integrity
            .flag_files
            .seamless_from
            .is_some_and(|from| boundary >= from)
        {
            self.note_seamless_from(boundary.next());
        }
    }
}
