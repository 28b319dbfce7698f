//! Rejects the batches of producers before the disk is completely full. The metadata log, group offsets, checkpoints and deletes need free
//! space to continue. A file system may also need some to use reserved blocks.

use std::path::Path;

use reactor::disk;

/// Free disk space that producers leave to the broker itself. A guess: some thousand checkpoints and metadata changes.
const KEPT_FREE_BYTES: u64 = 16 << 20;

/// Growth of a log between two checks of the free disk space (2 us each). While space is short, every batch checks.
const CHECK_EVERY_BYTES: u64 = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct FreeSpace {
    is_short: bool,
}

impl FreeSpace {
    /// Whether the batch at `position` in its segment needs a check.
    pub(super) fn is_check_due(&self, position: u64, size_bytes: u64) -> bool {
        self.is_short || position / CHECK_EVERY_BYTES != (position + size_bytes) / CHECK_EVERY_BYTES
    }

    /// Whether the disk of `dir` can take `bytes` more. If its free space is unknown, the write will show that.
    pub(super) fn check(&mut self, dir: &Path, bytes: u64) -> bool {
        self.is_short =
            disk::space(dir).is_ok_and(|space| space.free < bytes.saturating_add(KEPT_FREE_BYTES));
        !self.is_short
    }

    /// A write has lacked space or descriptors.
    pub(super) fn note_shortage(&mut self) {
        self.is_short = true;
    }
}
