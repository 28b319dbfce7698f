//! Decides which written batches of a log stay in memory: a few, or those that the shard's [`RecordCache`] keeps for readers.
//!
//! Invariant: the bytes that the tail cache counts as cached are those of the log's share and the unreported ones.
//!
//! Methods take the log's tail. `start` and `offsets` are those of the log's records on the disk.

use std::ops::Range;
use std::rc::Weak;

use reactor::Instant;

use super::readers::{Claim, ReaderId, Readers};
use super::record_cache::{CHUNKS_PER_TURN, CacheShare, CachedLog, Kept, RecordCache};
use super::tail_cache::{CachedPiece, TailCache};
use crate::thresholds::{self, Guarded};
use types::Offset;

/// After a reader had to read from the file, the log is written through the page cache for this time. A guess.
const READERS_REMEMBERED_MS: u64 = 10_000;
const READERS_REMEMBERED_MS_SIMULATED: u64 = 1;

#[derive(Debug, Default)]
pub(crate) struct RecentRecords {
    pub(crate) readers: Readers,
    share: Option<CacheShare>,
    /// Cached records that have not been reported to the record cache yet.
    unreported: Kept,
    /// When a reader last needed records from the active segment's file, and no cache could keep the next ones.
    late_read: Option<Instant>,
}

/// The written bytes that a tail may keep without the record cache.
pub(crate) struct TailLimits {
    pub(crate) bytes: u64,
    /// The part that no reader needs to wait for.
    pub(crate) unwanted_bytes: u64,
    /// The page cache gets every batch at once.
    pub(crate) is_written_through: bool,
}

impl RecentRecords {
    /// The cache, if it keeps the batches of this log. A log that nobody reads uses the same few buffers again and again instead, which
    /// stay in the processor's cache.
    pub(crate) fn cache<'c>(&'c self, of_shard: &'c RecordCache) -> Option<&'c RecordCache> {
        let cache = self.share.as_ref().map_or(of_shard, CacheShare::cache);
        let is_read = || match self.readers.is_led() {
            true => !self.readers.is_unread(reactor::now()),
            false => self.readers.has_any(reactor::now()),
        };
        (cache.is_enabled() && is_read()).then_some(cache)
    }

    /// Records that a reader got the offsets `read`.
    pub(crate) fn note_read(
        &mut self,
        tail: &mut TailCache,
        offsets: Range<Offset>,
        reader: &ReaderId,
        read: Range<Offset>,
    ) {
        let in_memory = tail.first_offset().unwrap_or(offsets.end);
        self.readers.note_read(reactor::now(), reader, read, in_memory);
        self.drop_passed_chunks(tail, offsets.start);
    }

    /// Records a read from the active segment's file. The record cache keeps the next records for this reader, unless the log is a
    /// follower without readers. Without the cache, only the page cache can.
    pub(crate) fn note_file_read(&mut self, cache: Option<&RecordCache>) {
        let now = reactor::now();
        if !(cache.is_some_and(RecordCache::is_enabled)
            && (self.readers.is_led() || self.readers.has_any(now)))
        {
            self.late_read = Some(now);
        }
    }

    /// Whether readers are faster if the page cache has the next records.
    pub(crate) fn has_late_readers(&self) -> bool {
        let remembered_ms = thresholds::pick(READERS_REMEMBERED_MS, READERS_REMEMBERED_MS_SIMULATED);
        self.late_read
            .is_some_and(|read| reactor::now().saturating_since(read).as_millis() < u128::from(remembered_ms))
    }

    pub(crate) fn note_direct_write(&self) {
        if self.late_read.is_some() {
            thresholds::reached(Guarded::LateReaderForgotten);
        }
    }

    /// Whether the record cache keeps records below `end` that a consumer has yet to read.
    pub(crate) fn has_backlog(&self, end: Offset) -> bool {
        self.share.is_some() && self.readers.has_backlog(reactor::now(), end)
    }

    /// Lets the record cache decide about the written batches. `pieces` are their copies in its memory.
    pub(crate) fn hand_over(&mut self, tail: &mut TailCache, pieces: &[CachedPiece]) {
        self.unreported = self.unreported.with(tail.hand_over(pieces));
    }

    pub(crate) fn has_unreported(&self) -> bool {
        self.unreported.bytes > 0
    }

    /// Reports the newly kept batches. The caller then lets `cache` make room.
    pub(crate) fn report(
        &mut self,
        tail: &mut TailCache,
        offsets: Range<Offset>,
        cache: &RecordCache,
        log: Weak<dyn CachedLog>,
    ) {
        let (kept, now) = (std::mem::take(&mut self.unreported), reactor::now());
        let end_offset = tail.first_unwritten_offset().unwrap_or(offsets.end);
        self.share
            .get_or_insert_with(|| cache.share(log))
            .push(now, kept, end_offset);
        self.readers.note_write(now, end_offset, kept.bytes);
        self.drop_passed_chunks(tail, offsets.start);
    }

    /// Drops written batches of a tail that the record cache does not keep. The log ends at `end`.
    pub(crate) fn shrink(&self, tail: &mut TailCache, end: Offset, limits: TailLimits) {
        tail.shrink_to(limits.bytes);
        let now = reactor::now();
        let wanted = tail
            .first_offset()
            .and_then(|first| self.readers.next_wanted(now, first));
        // A request's memory that is free at once takes the next request while it is still in the processor's cache.
        let is_unread =
            limits.is_written_through && !self.readers.has_present(now) || self.readers.is_unread(now);
        tail.shrink_below(
            wanted.unwrap_or(end),
            if is_unread { 0 } else { limits.unwanted_bytes },
        );
    }

    /// Drops all written batches, and returns their room to the record cache.
    pub(crate) fn leave_cache(&mut self, tail: &mut TailCache) {
        (self.share, self.unreported) = (None, Kept::default());
        tail.leave_cache().free();
    }

    /// Drops the batches of the oldest write that the record cache keeps.
    pub(crate) fn drop_oldest_chunk(&mut self, tail: &mut TailCache) {
        if let Some(share) = &mut self.share {
            tail.drop_cached(share.pop());
        }
        self.share.take_if(|share| share.is_empty());
    }

    /// Drops the batches of the oldest write that the record cache keeps, unless they have a claim. Returns whether it did.
    pub(crate) fn drop_unclaimed_chunk(&mut self, tail: &mut TailCache, start: Offset) -> bool {
        let claim = self.claim_of_oldest_chunk(tail, start);
        match (&mut self.share, claim) {
            (None, _) => return false,
            (Some(share), Some(claim)) => share.keep(claim),
            (Some(_), None) => self.drop_oldest_chunk(tail),
        }
        claim.is_none()
    }

    fn claim_of_oldest_chunk(&self, tail: &TailCache, start: Offset) -> Option<Claim> {
        let share = self.share.as_ref()?;
        let (cache, oldest, now) = (share.cache(), share.oldest()?, reactor::now());
        if oldest.end_offset <= start || oldest.has_expired(now) {
            return None;
        }
        if cache.is_newest(&oldest) {
            return Some(Claim::Newest);
        }
        let offsets = tail.first_offset()?..oldest.end_offset;
        self.readers
            .claim(now, offsets, oldest.written, cache.attainable_bytes())
    }

    /// Drops some of the batches that stayed for readers, if these have passed them or are gone. The cache drops the rest.
    fn drop_passed_chunks(&mut self, tail: &mut TailCache, start: Offset) {
        let share = self.share.as_ref();
        if share.is_some_and(CacheShare::is_kept_for_reader) {
            for _ in 0..CHUNKS_PER_TURN {
                if !self.drop_unclaimed_chunk(tail, start) {
                    break;
                }
            }
        }
    }
}
