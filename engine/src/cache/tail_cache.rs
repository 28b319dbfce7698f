//! The newest batches of a log, in the buffers that received them or that brought them to the disk. They answer followers
//! and consumers near the end of the log, and include all batches that the segment's file does not have yet.
//!
//! Invariants: the batches are contiguous, and end where the active segment ends; `written` is the end of the batches in
//! the file; the cache has every byte of the segment after `written`. It has batches of closed segments if the shard's
//! [`RecordCache`](super::RecordCache) decides what is dropped.

use std::collections::VecDeque;

use bytes::Bytes;
use reactor::SendChunk;

use super::record_cache::Kept;
use super::slice::{ReadSlice, Span};
use crate::planted::{self, Bug};
use types::Offset;

#[derive(Debug)]
struct Held {
    base_offset: Offset,
    next_offset: Offset,
    /// Offsets between the previous end of the log and the batch's base offset.
    gap: u32,
    position: u64,
    bytes: Bytes,
}

impl Held {
    fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }

    /// Replaces the bytes by their copy in one of `pieces`, or by a new copy. Returns how many are outside of `pieces`.
    fn leave_request(&mut self, pieces: &[CachedPiece]) -> u64 {
        let size = self.bytes.len();
        if let Some(copy) = pieces.iter().find_map(|piece| piece.part(self.position, size)) {
            self.bytes = copy;
            return 0;
        }
        // Without a copy, the batch would keep its whole request for minutes: up to 16 times what the cache counts.
        if size <= COPIED_BYTES_MAX {
            self.bytes = Bytes::copy_from_slice(&self.bytes);
        }
        size as u64
    }
}

/// A larger batch stays in the buffer that received it: its copy would delay the shard's other requests.
const COPIED_BYTES_MAX: usize = 2 << 20;

/// The tail of the active segment.
#[derive(Debug, Default)]
pub(crate) struct TailCache {
    /// Batches of closed segments, directly before `batches`. One queue for each segment, none of them empty.
    closed: VecDeque<VecDeque<Held>>,
    batches: VecDeque<Held>,
    /// Bytes of both.
    held_bytes: u64,
    /// Written bytes that the shard's record cache has counted. 0: it does not decide about this log.
    cached_bytes: u64,
    /// The file has all bytes before this position.
    written: u64,
    /// End of the direct write that is in flight. It began at `written`. Nobody else may write to the file.
    in_flight_to: Option<u64>,
    /// The last write to the file, if it was a direct one. The next one begins with its last block.
    last_write: Option<Written>,
    /// Bytes that waited for a commit when that write ended.
    backlog_bytes: u64,
    /// Position of the end at the last call of [`TailCache::is_idle`].
    seen: u64,
}

/// The batches that a file lacks.
#[derive(Debug)]
pub(crate) struct Unwritten {
    /// Position of the first one.
    pub(crate) position: u64,
    /// The bytes between the start of the block and `position`, if they are known.
    pub(crate) last_block: Option<Bytes>,
    pub(crate) batches: VecDeque<Bytes>,
}

/// Batches that their files have and that nobody reads from memory any more.
pub(crate) struct WrittenBatches(VecDeque<VecDeque<Held>>);

/// Batches freed in a row before other tasks get a turn; about 50 ns each.
const FREED_PER_TURN: usize = 1024;
/// Bytes freed in a row. The allocator may return those of large batches to the kernel at once.
const FREED_BYTES_PER_TURN: usize = 4 << 20;

impl WrittenBatches {
    /// Frees them without blocking the thread: there can be a million.
    pub(crate) fn free(self) {
        let mut batches = self.0.into_iter().flatten();
        if free_some(&mut batches) {
            reactor::spawn(async move {
                while free_some(&mut batches) {
                    reactor::yield_turn().await;
                }
            })
            .detach();
        }
    }
}

/// Frees the batches of one turn. Returns whether there may be more.
fn free_some(batches: &mut impl Iterator<Item = Held>) -> bool {
    let mut bytes = 0;
    batches.enumerate().any(|(index, batch)| {
        bytes += batch.bytes.len();
        index >= FREED_PER_TURN || bytes >= FREED_BYTES_PER_TURN
    })
}

/// Batches in one answer from memory: as many as one gathered send takes. A reader that wants more must ask again.
const PIECES_MAX: usize = 512;

impl TailCache {
    /// The tail of a segment whose file has `written` bytes.
    pub(crate) fn new(written: u64) -> Self {
        TailCache {
            written,
            ..TailCache::default()
        }
    }

    pub(crate) fn push(
        &mut self,
        base_offset: Offset,
        next_offset: Offset,
        gap: u32,
        position: u64,
        bytes: Bytes,
    ) {
        debug_assert!(self.batches.back().is_none_or(|last| last.end() == position));
        self.held_bytes += bytes.len() as u64;
        self.batches.push_back(Held {
            base_offset,
            next_offset,
            gap,
            position,
            bytes,
        });
    }

    /// The tail of the segment that follows this one. The file of this one has all batches.
    pub(crate) fn next_segment(&mut self) -> TailCache {
        let mut next = TailCache::new(0);
        if self.cached_bytes > 0 {
            next.closed = std::mem::take(&mut self.closed);
            if !self.batches.is_empty() {
                next.closed.push_back(std::mem::take(&mut self.batches));
            }
            next.held_bytes = self.held_bytes;
            next.cached_bytes = self.cached_bytes;
        }
        next
    }

    /// Empties the cache after a batch was written directly to the file, which now ends at `position`.
    pub(crate) fn restart(&mut self, position: u64) {
        self.closed.clear();
        self.batches.clear();
        self.held_bytes = 0;
        self.cached_bytes = 0;
        self.written = position;
        self.last_write = None;
    }

    pub(crate) fn written(&self) -> u64 {
        self.written
    }

    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.bytes_after(self.written)
    }

    /// Bytes that the file lacks and that no direct write is bringing there.
    pub(crate) fn waiting_bytes(&self) -> u64 {
        self.bytes_after(self.in_flight_to.unwrap_or(self.written))
    }

    fn bytes_after(&self, position: u64) -> u64 {
        let end = self.batches.back().map_or(0, Held::end);
        end.saturating_sub(position)
    }

    /// The first offset that the file lacks. Readers of the file must stop there. `None`: the file has everything.
    pub(crate) fn first_unwritten_offset(&self) -> Option<Offset> {
        self.batches
            .get(self.first_unwritten())
            .map(|batch| batch.base_offset)
    }

    fn first_unwritten(&self) -> usize {
        self.batches
            .partition_point(|batch| batch.position < self.written)
    }

    /// The next bytes to write to the file, from at most `count` batches.
    pub(crate) fn unwritten(&self, count: usize) -> impl Iterator<Item = &[u8]> {
        self.unwritten_batches().take(count).map(|(.., bytes)| &bytes[..])
    }

    /// Base offset, preceding gap and bytes of each batch that the file lacks.
    pub(crate) fn unwritten_batches(&self) -> impl Iterator<Item = (Offset, u32, &Bytes)> {
        let unwritten = self.batches.range(self.first_unwritten()..);
        unwritten.map(|batch| (batch.base_offset, batch.gap, &batch.bytes))
    }

    /// Records that `bytes` more are in the file.
    pub(crate) fn note_written(&mut self, bytes: u64) {
        self.written += bytes;
        self.last_write = None;
        debug_assert!(self.batches.back().is_none_or(|last| self.written <= last.end()));
    }

    /// A direct write to the file is in flight, so nobody else may write to it.
    pub(crate) fn is_being_written(&self) -> bool {
        self.in_flight_to.is_some()
    }

    /// Returns all batches that the file lacks, for a direct write. Until [`TailCache::end_direct_write`], nobody else
    /// writes to the file.
    pub(crate) fn begin_direct_write(&mut self) -> Unwritten {
        self.in_flight_to = Some(self.written + self.unwritten_bytes());
        let last_write = self.last_write.take().filter(|last| last.end == self.written);
        Unwritten {
            position: self.written,
            last_block: last_write.map(|last| last.last_block),
            batches: self
                .unwritten_batches()
                .map(|(_, _, bytes)| bytes.clone())
                .collect(),
        }
    }

    /// Keeps others from writing to the file, like a direct write of nothing.
    pub(crate) fn hold_file(&mut self) {
        self.in_flight_to = Some(self.written);
    }

    /// Returns the number of bytes that the write has added to the file.
    pub(crate) fn end_direct_write(&mut self, written: Option<Written>) -> u64 {
        let is_own = self.in_flight_to.take().is_some();
        // The tail may have been replaced since the write began.
        let Some(written) = written.filter(|_| is_own) else {
            return 0;
        };
        let bytes = written.end.saturating_sub(self.written);
        self.note_written(bytes);
        self.last_write = Some(written);
        bytes
    }

    /// Records how many bytes wait for a commit at the end of a direct write.
    pub(crate) fn note_backlog(&mut self, committed: Offset) {
        let first = self.batches.partition_point(|held| held.next_offset <= committed);
        let waiting = self.batches.get(first);
        self.backlog_bytes = waiting.map_or(0, |batch| self.bytes_after(batch.position));
    }

    /// Bytes that producers had in flight at the last write. 0 unless the log is written directly.
    pub(crate) fn backlog_bytes(&self) -> u64 {
        if self.is_past_page_cache() {
            self.backlog_bytes
        } else {
            0
        }
    }

    /// After a direct write: the bytes of the file in the block where the next ones begin.
    pub(crate) fn last_block(&self) -> &[u8] {
        self.last_write.as_ref().map_or(&[], |last| &last.last_block[..])
    }

    /// The log is idle: its next write may go through the page cache.
    pub(crate) fn forget_last_write(&mut self) {
        self.last_write = None;
    }

    /// The page cache lacks the newest bytes of the file.
    pub(crate) fn is_past_page_cache(&self) -> bool {
        self.in_flight_to.is_some() || self.last_write.is_some()
    }

    /// Whether nothing was appended since the last call.
    pub(crate) fn is_idle(&mut self) -> bool {
        let end = self.batches.back().map_or(self.written, Held::end);
        std::mem::replace(&mut self.seen, end) == end
    }

    /// The shard's record cache decides which written batches are dropped.
    pub(crate) fn is_cached(&self) -> bool {
        self.cached_bytes > 0
    }

    /// Hands the written batches over to the shard's record cache, and returns those that are new to it. They leave the
    /// buffers that received them, most of them for their copy in `pieces`.
    pub(crate) fn hand_over(&mut self, pieces: &[CachedPiece]) -> Kept {
        let written = self.held_bytes - self.unwritten_bytes();
        let bytes = written.saturating_sub(self.cached_bytes);
        self.cached_bytes += bytes;
        let of_active = self.batches.range_mut(..self.first_unwritten());
        let of_closed = self.closed.iter_mut().flatten().map(|batch| (batch, &[][..]));
        let mut kept = Kept::default();
        for (batch, pieces) in of_closed.chain(of_active.map(|batch| (batch, pieces))).rev() {
            if kept.bytes >= bytes {
                break;
            }
            kept.bytes += batch.bytes.len() as u64;
            // a queue has up to twice the room that it uses
            kept.heap_bytes += batch.leave_request(pieces) + 2 * size_of::<Held>() as u64;
        }
        kept
    }

    /// Drops the oldest written batches, which have `bytes` bytes and which the record cache has counted.
    pub(crate) fn drop_cached(&mut self, bytes: u64) {
        let mut dropped = 0;
        while dropped < bytes.min(self.cached_bytes)
            && let Some(first) = self.pop_oldest()
        {
            dropped += first.bytes.len() as u64;
        }
        self.held_bytes -= dropped;
        self.cached_bytes = self.cached_bytes.saturating_sub(dropped);
        // Nobody else shrinks the queue of a log that has become idle.
        if self.batches.len() < self.batches.capacity() / 4 {
            self.batches.shrink_to(2 * self.batches.len());
        }
    }

    /// Takes the log away from the record cache. Returns all written batches, which take time to free.
    #[must_use]
    pub(crate) fn leave_cache(&mut self) -> WrittenBatches {
        let unwritten = self.batches.split_off(self.first_unwritten());
        let written = std::mem::replace(&mut self.batches, unwritten);
        let mut all = std::mem::take(&mut self.closed);
        all.push_back(written);
        self.held_bytes = self.unwritten_bytes();
        self.cached_bytes = 0;
        WrittenBatches(all)
    }

    /// Removes the oldest batch if its file has it. Never a newer one: readers would skip the batches between.
    fn pop_oldest(&mut self) -> Option<Held> {
        if let Some(oldest) = self.closed.front_mut()
            && !planted::is(Bug::NewerBatchDroppedFirst)
        {
            let first = oldest.pop_front();
            if oldest.is_empty() {
                self.closed.pop_front();
            }
            return first;
        }
        if self.batches.front()?.end() > self.written {
            return None;
        }
        self.batches.pop_front()
    }

    /// Drops all written batches.
    pub(crate) fn clear_written(&mut self) {
        self.shrink_to(0);
        if self.batches.is_empty() {
            self.batches = VecDeque::new();
        }
    }

    /// Drops the oldest written batches while the cache has more than `kept_bytes` bytes.
    pub(crate) fn shrink_to(&mut self, kept_bytes: u64) {
        debug_assert!(!self.is_cached(), "the record cache decides");
        while self.held_bytes > kept_bytes
            && let Some(first) = self.pop_oldest()
        {
            self.held_bytes -= first.bytes.len() as u64;
        }
    }

    /// Drops the oldest written batches while they are below `offset` and the cache has more than `kept_bytes` bytes.
    pub(super) fn shrink_below(&mut self, offset: Offset, kept_bytes: u64) {
        while self.held_bytes > kept_bytes
            && self.oldest().is_some_and(|oldest| oldest.next_offset <= offset)
            && let Some(first) = self.pop_oldest()
        {
            self.held_bytes -= first.bytes.len() as u64;
        }
    }

    fn oldest(&self) -> Option<&Held> {
        let of_closed = self.closed.front().and_then(VecDeque::front);
        of_closed.or(self.batches.front())
    }

    /// Base offset of the oldest batch.
    pub(crate) fn first_offset(&self) -> Option<Offset> {
        self.oldest().map(|oldest| oldest.base_offset)
    }

    /// Whole batches for a reader. `None` if `from` is before the first batch of the cache.
    pub(crate) fn slice(&self, span: &Span) -> Option<ReadSlice> {
        let from = span.from;
        if from < self.first_offset()? {
            return None;
        }
        let mut slice = ReadSlice::empty(from);
        let is_before = |batch: &Held| batch.next_offset <= from;
        let segment = self
            .closed
            .partition_point(|segment| segment.back().is_some_and(is_before));
        let closed = self.closed.range(segment..);
        let batches = closed
            .chain([&self.batches])
            .flat_map(|segment| segment.range(segment.partition_point(is_before)..));
        for batch in batches.take(PIECES_MAX) {
            let size = u32::try_from(batch.bytes.len()).unwrap_or(u32::MAX);
            let is_first = slice.pieces.is_empty();
            let bytes = u64::from(slice.bytes) + u64::from(size);
            if batch.next_offset > span.below || !span.allows(bytes, is_first) {
                break;
            }
            slice.bytes = slice.bytes.saturating_add(size);
            slice.next_offset = batch.next_offset;
            slice.pieces.push(SendChunk::Bytes(batch.bytes.clone()));
        }
        Some(slice)
    }
}

/// Bytes of a segment in the memory of the record cache.
#[derive(Debug)]
pub(crate) struct CachedPiece {
    pub(crate) position: u64,
    pub(crate) bytes: Bytes,
}

impl CachedPiece {
    /// The bytes of the segment from `position` on, if this piece has all of them.
    pub(crate) fn part(&self, position: u64, bytes: usize) -> Option<Bytes> {
        let start = usize::try_from(position.checked_sub(self.position)?).ok()?;
        (start + bytes <= self.bytes.len()).then(|| self.bytes.slice(start..start + bytes))
    }
}

/// The end of a file after a direct write.
#[derive(Debug)]
pub(crate) struct Written {
    pub(crate) end: u64,
    /// The bytes between the start of the last block and `end`.
    pub(crate) last_block: Bytes,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Batches of 10 bytes and 5 offsets each, from offset 100 and position 1000 on.
    fn tail(count: i64) -> TailCache {
        let mut tail = TailCache::new(1000);
        for number in 0..count {
            let (base, position) = (100 + number * 5, 1000 + number as u64 * 10);
            let bytes = Bytes::from(vec![number as u8; 10]);
            tail.push(Offset(base), Offset(base + 5), 0, position, bytes);
        }
        tail
    }

    /// The bytes and the next offset of a read. `None` if it begins before the tail.
    fn read(
        tail: &TailCache,
        from: i64,
        max_bytes: u32,
        below: i64,
        at_least_one: bool,
    ) -> Option<(u32, i64)> {
        let slice = tail.slice(&Span {
            from: Offset(from),
            max_bytes,
            below: Offset(below),
            at_least_one,
        })?;
        assert_eq!(
            10 * slice.pieces.len() as u32,
            slice.bytes,
            "one piece for each batch"
        );
        Some((slice.bytes, slice.next_offset.0))
    }

    #[test]
    fn a_reader_gets_whole_batches_below_its_bound() {
        // If a batch reaches beyond the high watermark, some of its records may still be truncated.
        let tail = tail(4);
        assert_eq!(read(&tail, 99, 100, 120, true), None);
        assert_eq!(read(&tail, 100, 100, 120, true), Some((40, 120)));
        assert_eq!(read(&tail, 107, 100, 113, true), Some((10, 110)));
        assert_eq!(read(&tail, 110, 5, 120, true), Some((10, 115)));
        assert_eq!(read(&tail, 110, 5, 120, false), Some((0, 110)));
        assert_eq!(read(&tail, 120, 5, 120, true), Some((0, 120)));
    }

    #[test]
    fn cached_batches_keep_no_more_memory_than_is_counted() {
        // A batch kept its whole request, and the queue of an idle log kept its largest size.
        let request = Bytes::from(vec![7; 10_000]);
        let mut tail = TailCache::new(0);
        for number in 0..1000 {
            let (offset, at) = (Offset(number as i64), number * 10);
            tail.push(offset, offset.next(), 0, at as u64, request.slice(at..at + 10));
        }
        tail.note_written(10_000);
        let piece = CachedPiece {
            position: 5000,
            bytes: Bytes::from(vec![7; 5000]),
        };
        let kept = tail.hand_over(&[piece]);
        let queue_bytes = 2000 * size_of::<Held>() as u64;
        assert_eq!((kept.bytes, kept.heap_bytes), (10_000, 5000 + queue_bytes));
        assert!(request.is_unique());
        tail.drop_cached(kept.bytes);
        assert_eq!(tail.batches.capacity(), 0);
    }

    #[test]
    fn a_batch_stays_for_a_reader_within_it() {
        // Otherwise a consumer at the end of the log reads the file.
        let mut tail = tail(4);
        tail.note_written(40);
        tail.shrink_below(Offset(120), 30);
        assert_eq!(tail.first_offset(), Some(Offset(105)));
        tail.shrink_below(Offset(114), 0);
        assert_eq!(tail.first_offset(), Some(Offset(110)));
    }

    #[test]
    fn only_what_the_file_has_is_let_go() {
        // If a batch is dropped before it is written, readers do not get it, and the next checkpoint loses it.
        let mut tail = tail(4);
        assert_eq!(tail.unwritten_bytes(), 40);
        assert_eq!(tail.first_unwritten_offset(), Some(Offset(100)));
        tail.clear_written();
        assert_eq!(tail.unwritten(2).count(), 2);
        tail.note_written(20);
        assert_eq!(tail.first_unwritten_offset(), Some(Offset(110)));
        tail.clear_written();
        assert_eq!(read(&tail, 109, 100, 120, true), None);
        assert_eq!(read(&tail, 110, 100, 120, true), Some((20, 120)));
        tail.note_written(20);
        assert_eq!((tail.unwritten_bytes(), tail.first_unwritten_offset()), (0, None));
        tail.clear_written();
        assert_eq!(read(&tail, 120, 100, 120, true), None);
        assert_eq!(tail.written(), 1040);
    }
}
