//! Limits the memory for recent records (`ringlog.cache.bytes`).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::cache::{CacheBudget, RecordCache};
use reactor::FreeMemory;

use super::memory_plan::CACHE_BYTES_MIN;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Between two looks the cache may take this part of the spare memory. Other brokers on the machine may do the same.
const PART_OF_SPARE: u64 = 4;

/// The limit for all shards together. Lower than configured while the machine runs short of memory.
#[derive(Debug)]
pub struct CacheLimit {
    shard_count: usize,
    wanted: u64,
    current: Arc<AtomicU64>,
    attainable: Arc<AtomicU64>,
    budget: Arc<CacheBudget>,
}

impl CacheLimit {
    pub fn new(wanted: u64, shard_count: usize) -> CacheLimit {
        let [current, attainable] = [wanted; 2].map(|bytes| Arc::new(AtomicU64::new(bytes)));
        CacheLimit {
            shard_count,
            wanted,
            budget: CacheBudget::new(current.clone(), attainable.clone(), shard_count),
            current,
            attainable,
        }
    }

    /// The cache of one shard.
    pub fn cache(&self) -> RecordCache {
        RecordCache::sharing(self.budget.clone())
    }

    /// Adapts the limit for ever. Before each look at the memory, the allocator returns its free pages.
    pub async fn watch(&self) {
        let least = CACHE_BYTES_MIN * self.shard_count as u64;
        loop {
            reactor::sleep(LOOK_EVERY).await;
            let look = || {
                reactor::Allocator::purge();
                Some((reactor::free_memory()?, reactor::resident_bytes().ok()?))
            };
            if let Some((free, held)) = reactor::background(look).await {
                let limit = next_limit(self.current.load(Ordering::Relaxed), self.wanted, held, free);
                self.current.store(limit.max(least), Ordering::Relaxed);
                self.attainable
                    .store(attainable(self.wanted, held, free), Ordering::Relaxed);
            }
        }
    }
}

/// Shrinks while less than a tenth of the machine's memory is available, so that other programs and the page cache keep
/// some. Grows again slowly. It shrinks from the memory that the process has `held`: lowering a limit far above that
/// would free nothing.
fn next_limit(limit: u64, wanted: u64, held: u64, free: FreeMemory) -> u64 {
    if free.available < free.total / 10 {
        return limit.min(held) / 4 * 3;
    }
    if free.available < free.total / 7 {
        return limit.min(held);
    }
    (limit + wanted / 16)
        .min(wanted)
        .min(held + spare(free) / PART_OF_SPARE)
}

/// The bytes that the limit approaches while the cache fills.
fn attainable(wanted: u64, held: u64, free: FreeMemory) -> u64 {
    wanted.min(held + spare(free))
}

fn spare(free: FreeMemory) -> u64 {
    free.available.saturating_sub(free.total / 7)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn after(limit: u64, available: &[u64]) -> u64 {
        available.iter().fold(limit, |limit, available| {
            let free = FreeMemory {
                total: 32 * GIB,
                available: *available,
            };
            next_limit(limit, 16 * GIB, limit, free)
        })
    }

    /// Breaks in production: the kernel kills the broker, or another program, because old records fill the memory.
    #[test]
    fn the_limit_shrinks_while_memory_is_short_and_grows_again() {
        assert_eq!(after(16 * GIB, &[8 * GIB; 5]), 16 * GIB);
        assert_eq!(after(16 * GIB, &[2 * GIB; 2]), 9 * GIB);
        assert!(after(16 * GIB, &[GIB; 20]) < GIB);
        assert_eq!(after(9 * GIB, &[4 * GIB; 3]), 9 * GIB);
        assert_eq!(after(0, &[16 * GIB; 16]), 16 * GIB);
    }

    /// Breaks in production: three brokers share a machine, and the kernel kills one before any has reached its limit.
    #[test]
    fn a_cache_below_its_limit_heeds_a_shortage_at_once() {
        let with = |available| {
            let total = 28 * GIB;
            next_limit(16 * GIB, 16 * GIB, 4 * GIB, FreeMemory { total, available })
        };
        assert_eq!([8 * GIB, 3 * GIB, GIB].map(with), [5 * GIB, 4 * GIB, 3 * GIB]);
    }

    /// Breaks in production: a consumer that is 6 GB behind reads the disk while 20 GB of memory are unused.
    #[test]
    fn an_empty_cache_may_use_most_of_a_large_machine() {
        let with = |available| {
            let total = 28 * GIB;
            attainable(16 * GIB, 0, FreeMemory { total, available })
        };
        assert_eq!([27 * GIB, 10 * GIB, 3 * GIB].map(with), [16 * GIB, 6 * GIB, 0]);
    }
}
