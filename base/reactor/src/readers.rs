//! Notices that several consumers read one file at the same time, on whichever reactors. The first one then reads through
//! the page cache, where the others find its bytes. So the disk reads them once.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The first reader counts as alone again when it has read this much and nobody else anything. A guess.
const ALONE_AFTER_BYTES: u64 = 64 << 20;

/// Positions in one file. Only hints: a race between threads costs one read.
#[derive(Debug)]
pub(crate) struct Readers {
    /// End of the furthest read.
    front: AtomicU64,
    /// The first reader has company until it reaches this position.
    followed_until: AtomicU64,
    /// Other readers will need the bytes from here on. `u64::MAX`: none.
    shared_from: AtomicU64,
}

impl Default for Readers {
    fn default() -> Readers {
        Readers {
            front: 0.into(),
            followed_until: 0.into(),
            shared_from: u64::MAX.into(),
        }
    }
}

impl Readers {
    /// Records that a consumer gets this range.
    pub(crate) fn note(&self, offset: u64, len: u64) {
        let end = offset.saturating_add(len);
        let front = self.front.fetch_max(end, Relaxed);
        if end <= front {
            self.followed_until
                .store(front.saturating_add(ALONE_AFTER_BYTES), Relaxed);
            self.shared_from.fetch_min(front, Relaxed);
        } else if offset >= self.followed_until.load(Relaxed) {
            self.shared_from.store(u64::MAX, Relaxed);
        }
    }

    pub(crate) fn is_shared(&self, offset: u64) -> bool {
        offset >= self.shared_from.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: after one repeated fetch, a single consumer fills the page cache with a whole segment.
    #[test]
    fn ranges_are_shared_only_while_somebody_follows() {
        let readers = Readers::default();
        let is_shared = |offset| {
            readers.note(offset, 100);
            readers.is_shared(offset)
        };
        let reads = [0, 100, 0, 200, 100, 300, 300 + ALONE_AFTER_BYTES];
        assert_eq!(
            reads.map(is_shared),
            [false, false, false, true, false, true, false]
        );
    }
}
