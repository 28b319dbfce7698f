//! Finds how many logs must write at the same time to keep a disk busy. Pure.
//!
//! A disk that is far away or highly parallel answers many writes as quickly as one. Once it is saturated, further writes only wait in
//! its queue. So the limit grows while logs wait for it and most writes take their usual time, and shrinks while most are delayed.

use std::time::Duration;

use reactor::disk::PIECE_BYTES;

use crate::segment::TimedWrite;

/// The file system commits its own journal once for all syncs that run together, so fewer writers cost more operations. Also, a
/// saturated disk needs a queue to stay busy while shards do other work.
const LIMIT_MIN: usize = 20;
/// A block device takes about as many requests before their submission blocks.
const LIMIT_MAX: usize = 1024;
/// Writes that move the limit by one. It then changes by a quarter in one round trip.
const WRITES_PER_STEP: usize = 4;
/// A shorter delay harms no client, and a busy shard notices the end of a write that much later.
const DELAY_MIN: Duration = Duration::from_millis(1);
/// So few writes do not delay each other.
const ALONE_MAX: usize = 2;

#[derive(Debug, Default)]
pub(super) struct WriteLimit {
    /// The excess of usual writes over delayed ones.
    credit: usize,
    /// Smoothed duration of a small write that meets no queue.
    usual: Option<Duration>,
}

impl WriteLimit {
    pub(super) fn get(&self) -> usize {
        LIMIT_MIN + self.credit / WRITES_PER_STEP
    }

    /// `running_count` includes this write. `is_wanted`: a higher limit would start more writes.
    pub(super) fn note(&mut self, write: TimedWrite, running_count: usize, is_wanted: bool) {
        let usual = *self.usual.get_or_insert(write.took);
        // Writes in a queue count only if they are clearly quicker. Otherwise a lasting load would become usual, and the limit would grow.
        if running_count <= ALONE_MAX && write.bytes <= PIECE_BYTES || write.took * 3 < usual * 2 {
            self.usual = Some((usual * 7 + write.took.min(usual * 2)) / 8);
        }
        if write.took > usual + DELAY_MIN.max(usual / 2) {
            self.credit = self.credit.saturating_sub(1);
        } else if is_wanted && self.get() < LIMIT_MAX {
            self.credit += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit after a lasting load on a disk that serves `parallel` writes at once.
    fn settled(latency_us: u64, parallel: usize) -> usize {
        let mut limit = WriteLimit::default();
        for number in 0..100_000 {
            let running_count = limit.get().min(number + 1);
            let took =
                Duration::from_micros(latency_us * running_count.max(parallel) as u64 / parallel as u64);
            let bytes = 64 << 10;
            limit.note(TimedWrite { bytes, took }, running_count, true);
        }
        limit.get()
    }

    /// Breaks in production: a network disk or an NVMe drive is idle while logs wait, or a saturated disk gets ever more small writes.
    #[test]
    fn the_limit_covers_what_the_disk_serves_at_once() {
        for latency_us in [300, 1_000, 4_000, 8_000, 30_000] {
            for parallel in [1, 3, 30, 200] {
                let limit = settled(latency_us, parallel);
                let for_delay_min = parallel * 1_000 / latency_us as usize;
                let most = LIMIT_MIN.max(2 * parallel + for_delay_min);
                assert!(
                    (parallel..=most).contains(&limit),
                    "{limit} for {parallel} at {latency_us} us"
                );
            }
        }
    }

    /// Breaks in production: a light load raises the limit, and the first heavy one floods the disk.
    #[test]
    fn the_limit_grows_only_while_logs_wait() {
        let (mut limit, took) = (WriteLimit::default(), Duration::from_millis(1));
        (0..1_000).for_each(|_| limit.note(TimedWrite { bytes: 4096, took }, 5, false));
        assert_eq!(limit.get(), LIMIT_MIN);
    }
}
