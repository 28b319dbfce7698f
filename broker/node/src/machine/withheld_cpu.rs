//! Saves processor time while the host or a quota withholds some.
//!
//! A virtual machine or container that has used up its share of the processors stands still until the next period, often
//! for 10 ms and more. Every synced write of a journal costs processor time, some of it on the host. So while time is
//! withheld, small writes start at intervals, and each takes the batches that have arrived meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Interval between two measurements. The kernel counts in steps of 10 ms.
const MEASURE_EVERY: Duration = Duration::from_secs(1);
/// Withheld share of the processors' time, in thousandths: above the first, writes start less often; below the second,
/// more often. Guesses.
const MUCH_PER_MILLE: u128 = 10;
const LITTLE_PER_MILLE: u128 = 2;
/// Bounds of the interval between two writes, in microseconds. Measured with 10,000 records/s on a machine whose host
/// withheld 11 % of the time: 250, 400, 600 and 800 us gave a p99 of 10, 6.9, 4.7 and 1.7 ms, and a median of 0.49, 0.48,
/// 0.61 and 0.87 ms.
const INTERVAL_MIN_US: u64 = 200;
const INTERVAL_MAX_US: u64 = 800;

/// Processor time withheld from this machine, and the measures against it.
#[derive(Debug, Default)]
pub struct WithheldCpu {
    total_ms: AtomicU64,
    /// Read by the journals of all log directories.
    write_interval_us: Arc<AtomicU64>,
}

impl WithheldCpu {
    /// Time withheld since the broker has started.
    pub fn total(&self) -> Duration {
        Duration::from_millis(self.total_ms.load(Ordering::Relaxed))
    }

    /// See [`engine::journal::JournalConfig::write_interval_us`].
    pub fn write_interval_us(&self) -> Arc<AtomicU64> {
        self.write_interval_us.clone()
    }

    /// Measures for ever.
    pub async fn watch(&self) {
        let mut before = (reactor::now(), measure().await);
        loop {
            reactor::sleep(MEASURE_EVERY).await;
            let now = (reactor::now(), measure().await);
            let elapsed = now.0.saturating_since(before.0);
            if let (Some(old), Some(new)) = (before.1, now.1) {
                self.observe(old, new, elapsed);
            }
            before = now;
        }
    }

    fn observe(&self, old: reactor::WithheldCpu, new: reactor::WithheldCpu, elapsed: Duration) {
        let stolen = new.stolen.saturating_sub(old.stolen);
        // After a failed read, the next one would count all the time since the container has started.
        let throttled = old.throttled.zip(new.throttled);
        let throttled = throttled.map_or(Duration::ZERO, |(old, new)| new.saturating_sub(old));
        let total_ms = u64::try_from((stolen + throttled).as_millis()).unwrap_or(u64::MAX);
        self.total_ms.fetch_add(total_ms, Ordering::Relaxed);
        // A quota counts for the processors that it allows, the host's time for all of them. The question reads several files.
        let allowed = match throttled.is_zero() {
            true => 1,
            false => std::thread::available_parallelism().map_or(1, |count| count.get() as u32),
        };
        let per_mille = per_mille(stolen, elapsed * new.processors) + per_mille(throttled, elapsed * allowed);
        let interval_us = self.write_interval_us.load(Ordering::Relaxed);
        self.write_interval_us
            .store(next_interval(interval_us, per_mille), Ordering::Relaxed);
    }
}

async fn measure() -> Option<reactor::WithheldCpu> {
    reactor::background(reactor::withheld_cpu).await
}

fn per_mille(part: Duration, whole: Duration) -> u128 {
    part.as_micros() * 1000 / whole.as_micros().max(1)
}

/// Grows fast, because clients are waiting now, and shrinks slowly, because the load that caused it usually goes on.
fn next_interval(interval_us: u64, withheld_per_mille: u128) -> u64 {
    if withheld_per_mille > MUCH_PER_MILLE {
        return (interval_us * 3 / 2).clamp(INTERVAL_MIN_US, INTERVAL_MAX_US);
    }
    if withheld_per_mille > LITTLE_PER_MILLE {
        return interval_us;
    }
    let less = interval_us * 63 / 64;
    if less < INTERVAL_MIN_US { 0 } else { less }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(interval_us: u64, withheld_per_mille: &[u128]) -> u64 {
        withheld_per_mille
            .iter()
            .copied()
            .fold(interval_us, next_interval)
    }

    /// Breaks in production: the broker of a small container stands still ten times a second, although fewer writes would
    /// do.
    #[test]
    fn writes_start_less_often_while_time_is_withheld() {
        assert_eq!(after(0, &[0, 2]), 0);
        assert_eq!(after(0, &[40]), INTERVAL_MIN_US);
        assert_eq!(after(0, &[40; 9]), INTERVAL_MAX_US);
        assert_eq!(after(500, &[5]), 500);
    }

    /// Breaks in production: one bad minute of the host delays every producer until the next restart.
    #[test]
    fn writes_start_at_once_again_after_a_while() {
        assert!(after(INTERVAL_MAX_US, &[0; 20]) > INTERVAL_MAX_US / 2);
        assert_eq!(after(INTERVAL_MAX_US, &[0; 120]), 0);
    }

    /// Breaks in production: a broker with a quota of two processors on a large machine takes the host's time of all others
    /// for its own.
    #[test]
    fn time_of_the_host_counts_for_all_processors() {
        let withheld = WithheldCpu::default();
        let later = reactor::WithheldCpu {
            stolen: Duration::from_millis(60),
            processors: 64,
            throttled: None,
        };
        let earlier = reactor::WithheldCpu {
            stolen: Duration::ZERO,
            ..later
        };
        withheld.observe(earlier, later, MEASURE_EVERY);
        assert_eq!(withheld.total(), Duration::from_millis(60));
        assert_eq!(withheld.write_interval_us().load(Ordering::Relaxed), 0);
    }
}
