//! Bounds the disk space that waits for reuse: spares, and what reused segments have not written over yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use reactor::disk::Space;

use crate::thresholds;

/// Without a limit of its own, this part of the disk may wait. A hundred busy partitions with segments of 1 GiB need a
/// tenth of 1.5 TB.
const PART_OF_DISK: u64 = 10;
/// With less free space than this, nothing waits. Far above the space at which producers are refused.
const FREE_BYTES_MIN: u64 = 256 << 20;
const FREE_BYTES_MIN_SIMULATED: u64 = 4 << 10;

/// The account of one log directory. Cheap to clone; all shards share it.
#[derive(Clone, Debug)]
pub struct ReuseSpace {
    bytes_max: Option<u64>,
    waiting_bytes: Arc<AtomicU64>,
}

impl Default for ReuseSpace {
    /// Nothing is reused.
    fn default() -> Self {
        ReuseSpace::new(Some(0))
    }
}

impl ReuseSpace {
    /// `None`: a part of the disk.
    pub fn new(bytes_max: Option<u64>) -> ReuseSpace {
        ReuseSpace {
            bytes_max,
            waiting_bytes: Arc::default(),
        }
    }

    /// Keeps the limit, and counts the waiting bytes in `waiting_bytes`.
    pub fn counted_in(self, waiting_bytes: Arc<AtomicU64>) -> ReuseSpace {
        ReuseSpace {
            waiting_bytes,
            ..self
        }
    }

    pub fn waiting_bytes(&self) -> u64 {
        self.waiting_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.bytes_max != Some(0)
    }

    /// Never more waits than is free, so the space comes back step by step while the disk fills.
    pub(crate) fn is_exceeded(&self, disk: Space) -> bool {
        let free_min = thresholds::pick(FREE_BYTES_MIN, FREE_BYTES_MIN_SIMULATED);
        let bytes_max = self.bytes_max.unwrap_or(disk.total / PART_OF_DISK);
        self.waiting_bytes() > bytes_max.min(disk.free.saturating_sub(free_min))
    }

    /// Claims room for `bytes` more waiting bytes. `None` if that would exceed the limit.
    pub(crate) fn claim(&self, bytes: u64, disk: Space) -> Option<Claim> {
        self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        let claim = Claim {
            space: self.clone(),
            bytes,
        };
        (!self.is_exceeded(disk)).then_some(claim)
    }
}

/// Bytes that count as waiting until this is dropped.
#[derive(Debug)]
pub(crate) struct Claim {
    space: ReuseSpace,
    bytes: u64,
}

impl Claim {
    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        let freed = self.bytes.saturating_sub(bytes);
        self.bytes -= freed;
        self.space.waiting_bytes.fetch_sub(freed, Ordering::Relaxed);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Breaks in production: deleted segments fill the disk.
    #[test]
    fn what_waits_is_bounded_by_the_disk_and_by_its_free_space() {
        let disk = |free| Space {
            total: 100 * GIB,
            free,
        };
        let space = ReuseSpace::new(None);
        let mut claim = space.claim(10 * GIB, disk(50 * GIB)).unwrap();
        assert!(space.claim(1, disk(50 * GIB)).is_none());
        assert_eq!(space.waiting_bytes(), 10 * GIB);
        assert!(!space.is_exceeded(disk(11 * GIB)) && space.is_exceeded(disk(10 * GIB)));
        claim.shrink_to(1);
        assert!(!space.is_exceeded(disk(GIB)) && space.is_exceeded(disk(FREE_BYTES_MIN)));
        drop(claim);
        assert_eq!(space.waiting_bytes(), 0);
        assert!(ReuseSpace::default().claim(1, disk(50 * GIB)).is_none());
        assert!(
            ReuseSpace::new(Some(20 * GIB))
                .claim(20 * GIB, disk(50 * GIB))
                .is_some()
        );
    }
}
