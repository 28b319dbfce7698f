//! Brings batches from the tail cache to the segment's file, many at a time: through the page cache, or with a direct
//! write that the next sync runs.

use std::io;
use std::rc::Rc;

use crate::cache::{RecordCache, TailLimits};
use crate::log::config::Durability;
use crate::log::handle::Inner;
use crate::log::state::State;
use crate::planted::{self, Bug};
use crate::segment::{SegmentWrite, is_shortage};
use crate::thresholds::{self, Guarded};

/// Waiting bytes at which a log writes them through the page cache. One write of 256 KiB costs a third less per byte
/// than four of 64 KiB.
const WRITE_BEHIND_BYTES: u64 = 256 << 10;
const WRITE_BEHIND_BYTES_SIMULATED: u64 = 2 << 10;
/// Waiting bytes at which a log requests a sync, which writes them directly. Larger: fewer syncs, more memory.
const DIRECT_BEHIND_BYTES: u64 = 512 << 10;
const DIRECT_BEHIND_BYTES_SIMULATED: u64 = 4 << 10;

/// How a sync writes the batches that the segment file lacks.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum WritePath {
    /// With O_DIRECT, if there are enough bytes.
    Direct,
    /// Through the page cache. For syncs of many logs at once, where each log has little to write.
    PageCache,
}

impl State {
    /// The write for which the tail has enough bytes. A log that is written directly waits until it has enough for a sync.
    pub(super) fn due_write(&self) -> Option<WritePath> {
        let waiting = self.tail().waiting_bytes();
        if waiting < thresholds::pick(WRITE_BEHIND_BYTES, WRITE_BEHIND_BYTES_SIMULATED) {
            None
        } else if !self.may_leave_tail_to_sync() {
            thresholds::reached(Guarded::WriteBehind);
            Some(WritePath::PageCache)
        } else if waiting >= thresholds::pick(DIRECT_BEHIND_BYTES, DIRECT_BEHIND_BYTES_SIMULATED) {
            thresholds::reached(Guarded::DirectBehind);
            Some(WritePath::Direct)
        } else {
            None
        }
    }

    fn has_tail_budget(&self) -> bool {
        self.journal.as_ref().is_some_and(|port| !port.is_near_budget())
    }

    /// Whether syncs write the tail with O_DIRECT if it has enough bytes.
    pub(super) fn is_written_directly(&self) -> bool {
        self.journal.is_some()
            && !self.recent.has_late_readers()
            && !self.segments.active.rejects_direct_writes()
    }

    /// Prepares a direct write of everything that the active segment's file lacks. `None`: use the page cache.
    pub(super) fn begin_direct_write(&mut self) -> Option<SegmentWrite> {
        let (unwritten, journal) = (self.tail().unwritten_bytes(), self.journal.as_ref()?);
        let is_worth = match self.segments.active.reused {
            Some(_) => unwritten > 0,
            None => journal.writes_directly(unwritten),
        };
        if !is_worth || !self.is_written_directly() {
            return None;
        }
        let mut write = self
            .segments
            .active
            .begin_direct_write(self.config.segment_bytes)?;
        self.recent.note_direct_write();
        self.writer.routing.write_began();
        if self.writer.routing.ends_with_backlog() {
            write.take_turns();
        }
        Some(write)
    }

    /// Records the end of a direct write, successful or not.
    pub(super) fn end_direct_write(&mut self, mut write: SegmentWrite) {
        let cached = write.take_cached();
        if let Some((port, timed)) = self.journal.as_ref().zip(write.timed()) {
            port.load().note_direct_write(timed);
        }
        let bytes = self.segments.active.end_direct_write(write);
        if bytes == 0 {
            return;
        }
        if let Some(port) = &self.journal {
            port.account_unwritten(0, bytes);
        }
        self.segments.active.tail.note_backlog(self.flush.committed());
        // The page cache lacks these batches, so the record cache takes them over.
        match self.record_cache() {
            Some(_) => self.recent.hand_over(&mut self.segments.active.tail, &cached),
            None => self.keep_recent(),
        }
    }

    /// Writes the bytes that the file lacks. After a failure, the tail still has the rest, so nothing is lost. During a direct write this
    /// does nothing: the next sync writes the rest.
    pub(crate) fn write_tail(&mut self) -> io::Result<()> {
        let active = &mut self.segments.active;
        let unwritten = active.tail.unwritten_bytes();
        if unwritten == 0 || active.tail.is_being_written() && !planted::is(Bug::WrittenBesideDirectWrite) {
            return Ok(());
        }
        let written = active.write_tail(self.config.segment_bytes);
        let Some(journal) = self.journal.as_deref().cloned() else {
            return written.map(drop);
        };
        journal.account_unwritten(0, unwritten - active.tail.unwritten_bytes());
        active.start_write_back(written?, move |error| journal.give_up("write back", error));
        Ok(())
    }

    /// A compacted log has no cache: readers would get records that compaction has removed.
    pub(crate) fn shard_cache(&self) -> Option<&RecordCache> {
        let cache = self.journal.as_ref()?.cache();
        (!self.config.cleanup_policy.compact).then_some(cache)
    }

    /// The cache, if it keeps the batches of this log.
    pub(super) fn record_cache(&self) -> Option<&RecordCache> {
        self.recent.cache(self.shard_cache()?)
    }

    /// Decides which written batches the tail keeps: a few, or all while the record cache has earlier ones.
    pub(super) fn keep_recent(&mut self) {
        if self.tail().is_cached() {
            if self.record_cache().is_some() {
                return self.recent.hand_over(&mut self.segments.active.tail, &[]);
            }
            self.leave_cache();
        }
        let (end, tail) = (self.end_offset(), &mut self.segments.active.tail);
        let Some(port) = &self.journal else {
            return tail.shrink_to(0);
        };
        let bytes = port.kept_bytes();
        let limits = TailLimits {
            bytes,
            // What no reader waits for must not grow with the number of shards.
            unwanted_bytes: bytes / port.cache().shard_count(),
            is_written_through: self.config.durability == Durability::PageCache,
        };
        self.recent.shrink(tail, end, limits);
    }

    /// Drops all written batches, and returns their room to the record cache.
    pub(crate) fn leave_cache(&mut self) {
        self.recent.leave_cache(&mut self.segments.active.tail);
    }

    /// Whether the tail may wait for a sync that writes it directly. A sync uses the page cache when the tails exceed their
    /// budget, and would then only add work.
    fn may_leave_tail_to_sync(&self) -> bool {
        self.has_tail_budget() && self.is_written_directly()
    }

    /// Whether a busy log leaves its tail for the next direct write. A write through the page cache in between would
    /// make the direct write wait for the write-back of its first block.
    fn waits_for_direct_write(&self) -> bool {
        let is_direct = self.tail().is_past_page_cache() || self.is_reused();
        (is_direct || self.awaits_spare()) && self.may_leave_tail_to_sync()
    }

    /// Whether the tail stays in memory until the checkpoint ends. Its sync would otherwise find new dirty pages.
    fn waits_for_checkpoint(&self) -> bool {
        self.flush.is_in_checkpoint() && self.has_tail_budget()
    }

    /// The log's turn to write its tail. An idle log frees the tail instead, unless the record cache keeps it. Returns whether the log
    /// needs another turn.
    pub(super) fn write_behind(&mut self) -> bool {
        let is_idle = self.segments.active.tail.is_idle();
        if is_idle && self.tail().unwritten_bytes() == 0 {
            if !self.is_reused() {
                self.segments.active.tail.forget_last_write();
            }
            match self.tail().is_cached() {
                true => self.keep_recent(),
                false => self.segments.active.tail.clear_written(),
            }
            return false;
        }
        let waits = !is_idle && self.waits_for_direct_write() || self.waits_for_checkpoint();
        match if waits { Ok(()) } else { self.write_tail() } {
            Ok(()) => self.keep_recent(),
            // The batches stay in memory and in the journal. Meanwhile, the log rejects producers.
            Err(error) if is_shortage(&error) => self.writer.free_space.note_shortage(),
            Err(error) => drop(self.fail("write segment", error)),
        }
        self.health.fault().is_none()
    }
}

impl Inner {
    /// Reports newly kept batches to the shard's record cache, which may then drop older ones of any log.
    pub(super) fn report_cached(self: &Rc<Self>) {
        let cache = {
            let state = &mut *self.state.borrow_mut();
            let Some(port) = state.journal.as_ref().filter(|_| state.recent.has_unreported()) else {
                return;
            };
            let offsets = state.offsets.local_start()..state.end_offset();
            let log = Rc::<Inner>::downgrade(self);
            state
                .recent
                .report(&mut state.segments.active.tail, offsets, port.cache(), log);
            port.cache().clone()
        };
        cache.make_room();
    }
}
