//! Decides which written batches of a log stay in memory: a few, or all that the shard's [`RecordCache`] has room for.
//!
//! Invariant: the bytes that the tail cache counts as cached are those of the log's share and of `newly_cached`.

use std::rc::Rc;

use super::handle::Inner;
use super::record_cache::{Kept, RecordCache};
use super::segment_write::CachedPiece;
use super::state::State;

impl State {
    /// The cache, if it keeps the batches of this log. It does not for followers, which have few readers, nor for compacted
    /// logs: readers would get records that compaction has removed.
    pub(super) fn record_cache(&self) -> Option<&RecordCache> {
        let cache = self.journal.as_ref()?.journal.cache();
        (self.is_led && !self.config.cleanup_policy.compact && cache.is_enabled()).then_some(cache)
    }

    /// Lets the record cache take over the batches of a direct write, because the page cache lacks them.
    pub(super) fn keep_directly_written(&mut self, pieces: &[CachedPiece]) {
        match self.record_cache() {
            Some(_) => self.hand_over(pieces),
            None => self.keep_recent(),
        }
    }

    /// Decides which written batches the tail keeps: a few, or all while the record cache has earlier ones.
    pub(super) fn keep_recent(&mut self) {
        if self.active.tail.is_cached() {
            if self.record_cache().is_some() {
                return self.hand_over(&[]);
            }
            self.leave_cache();
        }
        let kept_bytes = self.journal.as_ref().map_or(0, |port| port.journal.kept_bytes());
        self.active.tail.shrink_to(kept_bytes);
    }

    fn hand_over(&mut self, pieces: &[CachedPiece]) {
        self.newly_cached = self.newly_cached.with(self.active.tail.hand_over(pieces));
    }

    /// Drops all written batches, and returns their room to the record cache.
    pub(super) fn leave_cache(&mut self) {
        self.cache_share = None;
        self.newly_cached = Kept::default();
        self.active.tail.leave_cache().free();
    }

    /// Drops the batches of the oldest write that the record cache keeps.
    pub(super) fn drop_oldest_chunk(&mut self) {
        if let Some(share) = &mut self.cache_share {
            self.active.tail.drop_cached(share.pop());
        }
        self.cache_share.take_if(|share| share.is_empty());
    }

    /// The same, if these batches are before the log start. Returns whether they were.
    pub(super) fn drop_deleted_chunk(&mut self) -> bool {
        let share = self.cache_share.as_ref();
        let is_deleted = share.is_some_and(|share| share.has_chunk_below(self.log_start));
        if is_deleted {
            self.drop_oldest_chunk();
        }
        is_deleted
    }
}

impl Inner {
    /// Reports newly kept batches to the shard's record cache, which may then drop older ones of any log.
    pub(super) fn report_cached(self: &Rc<Self>) {
        let mut state = self.state.borrow_mut();
        let kept = std::mem::take(&mut state.newly_cached);
        let Some(port) = state.journal.as_ref().filter(|_| kept.bytes > 0) else {
            return;
        };
        let cache = port.journal.cache().clone();
        let end_offset = state
            .active
            .tail
            .first_unwritten_offset()
            .unwrap_or(state.end_offset);
        let share = state.cache_share.get_or_insert_with(|| cache.share(self));
        share.push(kept, end_offset);
        drop(state);
        cache.make_room();
    }
}
