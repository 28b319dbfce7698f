//! Decides which written batches of a log stay in memory: a few, or those that the shard's [`RecordCache`] keeps for readers.
//!
//! Invariant: the bytes that the tail cache counts as cached are those of the log's share and the unreported ones.

use std::ops::Range;
use std::rc::Rc;

use super::config::Durability;
use super::handle::{Inner, Log};
use super::state::State;
use crate::cache::{
    AbsentConsumer, CHUNKS_PER_TURN, CacheShare, CachedLog, CachedPiece, Claim, Kept, ReaderId, RecordCache,
};
use types::Offset;

/// The batches of a log's tail that the record cache keeps.
#[derive(Debug, Default)]
pub(crate) struct Cached {
    share: Option<CacheShare>,
    /// Cached records that have not been reported to the record cache yet.
    unreported: Kept,
}

impl Cached {
    pub(super) fn has_unreported(&self) -> bool {
        self.unreported.bytes > 0
    }
}

impl Log {
    /// Records that a consumer or follower got the offsets `read`, or waits at the end of the log if there are none. The
    /// log then keeps the records from there on in memory, as far as the shard's [`RecordCache`] has room.
    pub fn note_read(&self, reader: &ReaderId, read: Range<Offset>) {
        let mut state = self.inner.state.borrow_mut();
        let in_memory = state.active.tail.first_offset().unwrap_or(state.end_offset);
        state.readers.note_read(reactor::now(), reader, read, in_memory);
        state.drop_passed_chunks();
    }

    /// The consumer to pass to [`Log::expect_consumer`] when this log is closed and opened again.
    pub fn absent_consumer(&self) -> Option<AbsentConsumer> {
        self.inner.state.borrow().readers.absent_consumer(reactor::now())
    }

    /// Producers that write in bursts let the log close in between. The next burst must still stay in memory.
    pub fn expect_consumer(&self, consumer: AbsentConsumer) {
        self.inner.state.borrow_mut().readers.expect(consumer);
    }

    /// Whether the record cache keeps records of this log that a consumer has yet to read. Closing the log would drop them.
    pub fn has_cached_backlog(&self) -> bool {
        let state = self.inner.state.borrow();
        state.cached.share.is_some() && state.readers.has_backlog(reactor::now(), state.end_offset)
    }
}

impl State {
    /// The cache, if it keeps the batches of this log. A log that nobody reads uses the same few buffers again and again
    /// instead, which stay in the processor's cache.
    pub(super) fn record_cache(&self) -> Option<&RecordCache> {
        self.usable_cache().filter(|_| match self.readers.is_led() {
            true => !self.readers.is_unread(reactor::now()),
            false => self.readers.has_any(reactor::now()),
        })
    }

    /// The cache, if it would keep the batches of this log for a reader. It does not for followers without readers.
    pub(super) fn cache_for_readers(&self) -> Option<&RecordCache> {
        self.usable_cache()
            .filter(|_| self.readers.is_led() || self.readers.has_any(reactor::now()))
    }

    /// A compacted log has none: readers would get records that compaction has removed.
    fn usable_cache(&self) -> Option<&RecordCache> {
        let of_shard = self.journal.as_ref()?.journal.cache();
        let cache = self.cached.share.as_ref().map_or(of_shard, CacheShare::cache);
        (!self.config.cleanup_policy.compact && cache.is_enabled()).then_some(cache)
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
        let tail = &mut self.active.tail;
        let Some(port) = &self.journal else {
            return tail.shrink_to(0);
        };
        let kept_bytes = port.journal.kept_bytes();
        tail.shrink_to(kept_bytes);
        // What no reader waits for must not grow with the number of shards.
        let (first, now) = (tail.first_offset(), reactor::now());
        let wanted = first.and_then(|first| self.readers.next_wanted(now, first));
        // A request's memory that is free at once takes the next request while it is still in the processor's cache.
        let is_in_page_cache =
            self.config.durability == Durability::PageCache && !self.readers.has_present(now);
        let unwanted_bytes = match is_in_page_cache || self.readers.is_unread(now) {
            true => 0,
            false => kept_bytes / port.journal.cache().shard_count(),
        };
        tail.shrink_below(wanted.unwrap_or(self.end_offset), unwanted_bytes);
    }

    fn hand_over(&mut self, pieces: &[CachedPiece]) {
        self.cached.unreported = self.cached.unreported.with(self.active.tail.hand_over(pieces));
    }

    /// Drops all written batches, and returns their room to the record cache.
    pub(crate) fn leave_cache(&mut self) {
        self.cached = Cached::default();
        self.active.tail.leave_cache().free();
    }

    /// Drops the batches of the oldest write that the record cache keeps.
    pub(super) fn drop_oldest_chunk(&mut self) {
        if let Some(share) = &mut self.cached.share {
            self.active.tail.drop_cached(share.pop());
        }
        self.cached.share.take_if(|share| share.is_empty());
    }

    /// Drops the batches of the oldest write that the record cache keeps, unless they have a claim. Returns whether it did.
    pub(super) fn drop_unclaimed_chunk(&mut self) -> bool {
        let claim = self.claim_of_oldest_chunk();
        match (&mut self.cached.share, claim) {
            (None, _) => return false,
            (Some(share), Some(claim)) => share.keep(claim),
            (Some(_), None) => self.drop_oldest_chunk(),
        }
        claim.is_none()
    }

    fn claim_of_oldest_chunk(&self) -> Option<Claim> {
        let share = self.cached.share.as_ref()?;
        let (cache, oldest, now) = (share.cache(), share.oldest()?, reactor::now());
        if oldest.end_offset <= self.local_start || oldest.has_expired(now) {
            return None;
        }
        if cache.is_newest(&oldest) {
            return Some(Claim::Newest);
        }
        let offsets = self.active.tail.first_offset()?..oldest.end_offset;
        self.readers
            .claim(now, offsets, oldest.written, cache.attainable_bytes())
    }

    /// Drops some of the batches that stayed for readers, if these have passed them or are gone. The cache drops the rest.
    fn drop_passed_chunks(&mut self) {
        let share = self.cached.share.as_ref();
        if share.is_some_and(CacheShare::is_kept_for_reader) {
            for _ in 0..CHUNKS_PER_TURN {
                if !self.drop_unclaimed_chunk() {
                    break;
                }
            }
        }
    }
}

impl Inner {
    /// Reports newly kept batches to the shard's record cache, which may then drop older ones of any log.
    pub(super) fn report_cached(self: &Rc<Self>) {
        let mut state = self.state.borrow_mut();
        let kept = std::mem::take(&mut state.cached.unreported);
        let Some(port) = state.journal.as_ref().filter(|_| kept.bytes > 0) else {
            return;
        };
        let cache = port.journal.cache().clone();
        let end_offset = state
            .active
            .tail
            .first_unwritten_offset()
            .unwrap_or(state.end_offset);
        let share = state
            .cached
            .share
            .get_or_insert_with(|| cache.share(Rc::<Inner>::downgrade(self)));
        let now = reactor::now();
        share.push(now, kept, end_offset);
        state.readers.note_write(now, end_offset, kept.bytes);
        state.drop_passed_chunks();
        drop(state);
        cache.make_room();
    }
}

impl CachedLog for Inner {
    fn drop_oldest_chunk(&self) {
        self.state.borrow_mut().drop_oldest_chunk();
    }

    fn drop_unclaimed_chunk(&self) -> bool {
        self.state.borrow_mut().drop_unclaimed_chunk()
    }
}
