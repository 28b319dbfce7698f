//! The disk space of appends: keeps some free for the broker itself, and reserves blocks ahead.

use super::append::AppendError;
use super::state::State;

/// Smallest allocation ahead, and the size at which a segment starts to allocate. Idle partitions reserve nothing.
const ALLOCATE_MIN_BYTES: u64 = 1 << 20;

/// Largest allocation ahead. It takes 23 us on ext4.
const ALLOCATE_MAX_BYTES: u64 = 64 << 20;

/// Free disk space that producers leave to the broker itself. A guess: some thousand checkpoints and metadata changes.
const ROOM_KEPT_BYTES: u64 = 16 << 20;

/// Growth of a log between two checks of the free disk space (2 us each). While space is short, every batch checks.
const ROOM_CHECK_BYTES: u64 = 256 << 10;

/// Blocks are reserved only if this many such reservations fit on the disk. A guess.
const ROOM_FACTOR: u64 = 16;

impl State {
    /// Rejects a producer's batch before the disk is completely full. The metadata log, group offsets, checkpoints and
    /// deletes need free space to continue. A file system may also need some to use reserved blocks.
    pub(super) fn check_room(&mut self, size_bytes: u64) -> Result<(), AppendError> {
        let position = self.active.segment.size_bytes;
        let is_due = position / ROOM_CHECK_BYTES != (position + size_bytes) / ROOM_CHECK_BYTES;
        if !is_due && !self.is_short_of_room {
            return Ok(());
        }
        // If the free space is unknown, the write shows whether there is room.
        let free = reactor::disk::space(&self.dir).map_or(u64::MAX, |space| space.free);
        let unwritten_bytes = self
            .journal
            .as_ref()
            .map_or(0, |port| port.journal.unwritten_bytes());
        let needed = size_bytes.saturating_add(ROOM_KEPT_BYTES + unwritten_bytes);
        self.is_short_of_room = free < needed;
        if self.is_short_of_room {
            return Err(self.disk_full(size_bytes));
        }
        // Over the memory budget, write the tail to the segment first. If that fails, for example for lack of
        // descriptors, reject the batch: unwritten records must not fill the memory.
        let is_over_budget = self
            .journal
            .as_ref()
            .is_some_and(|port| port.journal.is_over_budget());
        if is_over_budget && let Err(error) = self.settle() {
            self.is_short_of_room = true;
            return Err(self.append_failed("write segment", error, size_bytes));
        }
        Ok(())
    }

    /// Reserves disk blocks in steps that double with the segment. Writes to reserved blocks cost a third less.
    pub(super) fn allocate_ahead(&mut self, file: &reactor::File, needed: u64) {
        let size_bytes = self.active.segment.size_bytes;
        if needed <= self.active.allocated_bytes || size_bytes < ALLOCATE_MIN_BYTES {
            return;
        }
        let ahead = size_bytes.clamp(ALLOCATE_MIN_BYTES, ALLOCATE_MAX_BYTES);
        let target = (needed + ahead).min(u64::from(self.config.segment_bytes).max(needed));
        let from = self.active.allocated_bytes.max(size_bytes);
        // On a nearly full disk, blocks reserved for one log would make appends to other logs fail.
        let is_roomy = reactor::disk::space(&self.dir)
            .is_ok_and(|space| space.free / ROOM_FACTOR > target.saturating_sub(from));
        // Best effort: if no blocks can be reserved, the write itself shows whether there is room.
        if is_roomy && target > from && file.allocate(from, target - from).is_ok() {
            self.active.allocated_bytes = target;
        } else {
            self.active.allocated_bytes = needed.max(from);
        }
    }
}
