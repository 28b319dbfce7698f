//! Thresholds that the small logs of a simulation would never reach. A simulation lowers them on its thread, and counts
//! the paths behind them. Without the feature `planted-bugs` all of this compiles away.

#[cfg(feature = "planted-bugs")]
use std::cell::{Cell, RefCell};

/// A path of the code that only runs beyond a threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarded {
    /// A direct write takes its buffer from the arena of the record cache.
    ArenaBuffer,
    /// A direct write has more than one request.
    SplitDirectWrite,
    /// Enough bytes wait for a write through the page cache.
    WriteBehind,
    /// Enough bytes wait for a sync that writes them directly.
    DirectBehind,
    /// A log is written directly again after a reader had to read from its file.
    LateReaderForgotten,
    /// A log with one epoch is large enough for an epoch checkpoint.
    EpochsOfLargeLog,
    /// A spare becomes the active segment.
    SegmentReused,
    /// A write gets a receipt instead of a sync.
    Receipt,
    /// A checkpoint syncs a portion of its logs, and leaves the others for later.
    CheckpointPortion,
    /// A checkpoint syncs the whole file system.
    FileSystemSync,
}

#[cfg(feature = "planted-bugs")]
thread_local! {
    static ARE_LOWERED: Cell<bool> = const { Cell::new(false) };
    /// Indexed by [`Guarded`].
    static COUNTS: RefCell<[u64; Guarded::FileSystemSync as usize + 1]> = RefCell::default();
}

/// Lowers all thresholds on this thread.
#[cfg(feature = "planted-bugs")]
pub fn lower() {
    ARE_LOWERED.set(true);
}

/// How often this thread has taken a path.
#[cfg(feature = "planted-bugs")]
pub fn count(path: Guarded) -> u64 {
    COUNTS.with_borrow(|counts| counts[path as usize])
}

/// The threshold of the product, or the lowered one.
#[inline(always)]
pub fn pick(product: u64, _lowered: u64) -> u64 {
    #[cfg(feature = "planted-bugs")]
    if ARE_LOWERED.get() {
        return _lowered;
    }
    product
}

#[inline(always)]
pub(crate) fn reached(_path: Guarded) {
    #[cfg(feature = "planted-bugs")]
    COUNTS.with_borrow_mut(|counts| counts[_path as usize] += 1);
}
