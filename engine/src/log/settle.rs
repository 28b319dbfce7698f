//! Brings batches from the tail cache to the segment's file, many at a time: through the page cache, or with a direct
//! write that the next sync runs.

use std::io;

use reactor::disk::PIECE_BYTES;
use reactor::{BLOCK_BYTES, Task};

use super::state::{JournalPort, State};
use crate::planted::{self, Bug};
use crate::segment::{SegmentWrite, end_mark_bytes};
use crate::thresholds::{self, Guarded};

/// Batches in one write: half of the kernel's limit.
const SLICES_MAX: usize = 512;

/// Written bytes of one log after which the disk is asked to store them.
const WRITEBACK_BYTES: u64 = PIECE_BYTES;

/// With this many, the log no longer waits for its turn at the disk.
const WRITEBACK_DUE_BYTES: u64 = 4 * PIECE_BYTES;

/// Waiting bytes at which a log writes them through the page cache. One write of 256 KiB costs a third less per byte
/// than four of 64 KiB.
const WRITE_BEHIND_BYTES: u64 = 256 << 10;
const WRITE_BEHIND_BYTES_SIMULATED: u64 = 2 << 10;

/// Waiting bytes at which a log requests a sync, which writes them directly. Larger: fewer syncs, more memory.
const DIRECT_BEHIND_BYTES: u64 = 512 << 10;
const DIRECT_BEHIND_BYTES_SIMULATED: u64 = 4 << 10;

/// After a reader had to read from the file, the log is written through the page cache for this time. A guess.
const READERS_REMEMBERED_MS: u64 = 10_000;
const READERS_REMEMBERED_MS_SIMULATED: u64 = 1;

/// Fills a block behind its last batch. In a reused segment, it may have to fill the next one, too.
static ZEROS: [u8; 2 * BLOCK_BYTES] = [0; 2 * BLOCK_BYTES];

impl State {
    /// Whether the tail has enough bytes for a write through the page cache. A log that is written directly requests a
    /// sync instead, once it has enough for one.
    pub(super) fn is_write_due(&mut self) -> bool {
        let waiting = self.active.tail.waiting_bytes();
        if waiting < thresholds::pick(WRITE_BEHIND_BYTES, WRITE_BEHIND_BYTES_SIMULATED) {
            return false;
        }
        let is_direct = self.may_leave_tail_to_sync();
        let direct_behind_bytes = thresholds::pick(DIRECT_BEHIND_BYTES, DIRECT_BEHIND_BYTES_SIMULATED);
        if !is_direct {
            thresholds::reached(Guarded::WriteBehind);
        } else if waiting >= direct_behind_bytes {
            thresholds::reached(Guarded::DirectBehind);
            self.follow_ups.is_flush_due = true;
        }
        !is_direct
    }

    /// Whether the tail may wait for a sync that writes it directly. A sync uses the page cache when the tails exceed their
    /// budget, and would then only add work.
    fn may_leave_tail_to_sync(&self) -> bool {
        self.has_tail_budget() && self.is_written_directly()
    }

    fn has_tail_budget(&self) -> bool {
        let has_budget = |port: &JournalPort| !port.journal.is_near_budget();
        self.journal.as_ref().is_some_and(has_budget)
    }

    /// Whether syncs write the tail with O_DIRECT if it has enough bytes.
    pub(super) fn is_written_directly(&self) -> bool {
        // Without the record cache, late readers are faster if the page cache has the next records.
        let remembered_ms = thresholds::pick(READERS_REMEMBERED_MS, READERS_REMEMBERED_MS_SIMULATED);
        let has_late_readers = self.active.read_behind_tail.is_some_and(|read| {
            reactor::now().saturating_since(read).as_millis() < u128::from(remembered_ms)
        });
        self.journal.is_some() && !has_late_readers && !self.active.segment.rejects_direct_writes()
    }

    /// Prepares a direct write of everything that the active segment's file lacks. `None`: use the page cache.
    pub(super) fn begin_direct_write(&mut self) -> Option<SegmentWrite> {
        let unwritten = self.active.tail.unwritten_bytes();
        let journal = &self.journal.as_ref()?.journal;
        let is_worth = match self.active.reused {
            Some(_) => unwritten > 0,
            None => journal.writes_directly(unwritten),
        };
        if !is_worth || !self.is_written_directly() {
            return None;
        }
        let direct = self.active.segment.direct_file(&self.dir)?;
        let file = self.active.segment.file(&self.dir).ok()?;
        if self.active.read_behind_tail.is_some() {
            thresholds::reached(Guarded::LateReaderForgotten);
        }
        self.allocate_ahead(&file, self.active.tail.written() + unwritten);
        self.routing.write_began();
        let mut write = SegmentWrite::new(direct, self.active.tail.begin_direct_write());
        if self.active.reused.is_some() {
            write.keep_length();
        }
        if self.routing.ends_with_backlog() {
            write.take_turns();
        }
        self.active.allocated_bytes = self.active.allocated_bytes.max(write.file_bytes());
        self.active.segment.set_final_bytes(self.active.tail.written());
        Some(write)
    }

    /// Records the end of a direct write, successful or not.
    pub(super) fn end_direct_write(&mut self, mut write: SegmentWrite) {
        let cached = write.take_cached();
        if let Some((port, timed)) = self.journal.as_ref().zip(write.timed()) {
            port.journal.load().note_direct_write(timed);
        }
        let bytes = self.active.tail.end_direct_write(write.written());
        if bytes == 0 {
            return;
        }
        self.active.segment.set_final_bytes(self.active.tail.written());
        self.active.handed_to_disk = self.active.tail.written();
        if let Some(port) = &self.journal {
            port.journal.account_unwritten(0, bytes);
        }
        self.active.tail.note_backlog(self.flush.committed());
        self.keep_directly_written(&cached);
    }

    /// Writes the bytes that the file lacks. After a failure, the tail cache still has the rest, so nothing is lost.
    /// During a direct write this does nothing: the next sync writes the rest.
    pub(crate) fn settle(&mut self) -> io::Result<()> {
        let unwritten = self.active.tail.unwritten_bytes();
        let is_being_written =
            self.active.tail.is_being_written() && !planted::is(Bug::WrittenBesideDirectWrite);
        if unwritten == 0 || is_being_written {
            return Ok(());
        }
        let file = self.active.segment.file(&self.dir)?;
        self.allocate_ahead(&file, self.active.tail.written() + unwritten);
        self.follow_ups.is_flush_due = false;
        while self.active.tail.unwritten_bytes() > 0 {
            let tail = &self.active.tail;
            let mut slices: Vec<io::IoSlice<'_>> = tail.unwritten(SLICES_MAX).map(io::IoSlice::new).collect();
            let bytes: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
            // The page cache lacks the last block of a direct write. The kernel would read it from the disk, and this
            // thread would wait, unless the write covers the whole block. In a reused segment, every block is on the disk.
            let last_block = tail.last_block();
            let position = tail.written() - last_block.len() as u64;
            let on_disk_to = match self.active.reused {
                Some(_) => tail.written() + bytes + end_mark_bytes() as u64,
                None if last_block.is_empty() => 0,
                None => tail.written(),
            };
            let padded_end = on_disk_to.next_multiple_of(BLOCK_BYTES as u64);
            let padding = padded_end.saturating_sub(tail.written() + bytes) as usize;
            slices.insert(0, io::IoSlice::new(last_block));
            slices.push(io::IoSlice::new(&ZEROS[..padding]));
            file.write_all_vectored_at(&mut slices, position)?;
            let file_end = tail.written() + bytes + padding as u64;
            self.active.allocated_bytes = self.active.allocated_bytes.max(file_end);
            self.active.tail.note_written(bytes);
            if let Some(port) = &self.journal {
                port.journal.account_unwritten(0, bytes);
            }
        }
        self.active.segment.set_final_bytes(self.active.tail.written());
        self.begin_writeback(&file);
        Ok(())
    }
}

impl State {
    /// Whether a busy log leaves its tail for the next direct write. A write through the page cache in between would
    /// make the direct write wait for the write-back of its first block.
    pub(super) fn waits_for_direct_write(&self) -> bool {
        let is_direct = self.active.tail.is_past_page_cache() || self.active.reused.is_some();
        (is_direct || self.awaits_spare()) && self.may_leave_tail_to_sync()
    }

    /// Whether the tail stays in memory until the checkpoint ends. Its sync would otherwise find new dirty pages.
    pub(super) fn waits_for_checkpoint(&self) -> bool {
        self.flush.is_in_checkpoint() && self.has_tail_budget()
    }

    /// Starts the write-back of the file as soon as enough bytes are written. Otherwise, the checkpoint would queue
    /// tens of megabytes at once. The journal's writes would wait behind them: 22 ms at p99 instead of one.
    fn begin_writeback(&mut self, file: &reactor::File) {
        let (from, to) = (self.active.handed_to_disk, self.active.tail.written());
        let bytes = to.saturating_sub(from);
        let Some(port) = self.journal.as_ref().filter(|_| bytes >= WRITEBACK_BYTES) else {
            return;
        };
        let is_free = |task: &Option<Task<()>>| task.as_ref().is_none_or(Task::is_finished);
        let (file, journal) = (file.clone(), port.journal.clone());
        if bytes >= WRITEBACK_DUE_BYTES && is_free(&self.active.due_write_back) {
            // On a helper, because the call blocks while the disk's queue is full. It is only a hint: the sync reports any error.
            let begun = reactor::background_low_priority(move || drop(file.start_writeback(from, bytes)));
            self.active.due_write_back = Some(reactor::spawn(begun));
        } else if bytes < WRITEBACK_DUE_BYTES && is_free(&self.active.write_back) {
            self.active.write_back = Some(reactor::spawn(async move {
                if let Err(error) = file.write_back(from..to).await {
                    journal.give_up("write back", error);
                }
            }));
        } else {
            return;
        }
        self.active.handed_to_disk = to;
    }
}
