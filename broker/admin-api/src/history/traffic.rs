//! The recent past of a broker's traffic, so that a chart has one when somebody first looks.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use net::activity::{INTERVAL_MS, Interval};
use node::Node;
use node::metrics::{Histogram, Traffic};
use reactor::Instant;

use super::LagHistory;

/// A quarter of an hour, in about 40 kB.
const INTERVALS_MAX: usize = 180;
/// Rates over a shorter time jump with each batch.
const RECENT_MIN: Duration = Duration::from_millis(INTERVAL_MS as u64 / 2);

/// The counters of one shard.
#[derive(Clone, Debug, Default)]
pub struct ShardSample {
    pub traffic: Traffic,
    pub produce_latency: Histogram,
    /// Processor time of the shard's thread.
    pub cpu: Duration,
}

/// The counters of all shards at one moment.
#[derive(Clone, Debug)]
pub struct Sample {
    at: Instant,
    wall_ms: i64,
    traffic: Traffic,
    produce_latency: Histogram,
    cpu: Vec<Duration>,
}

impl Sample {
    pub fn of(at: Instant, wall_ms: i64, shards: &[ShardSample]) -> Sample {
        let (mut traffic, mut produce_latency) = (Traffic::default(), Histogram::default());
        for shard in shards {
            traffic += shard.traffic;
            produce_latency.merge(&shard.produce_latency);
        }
        Sample {
            at,
            wall_ms,
            traffic,
            produce_latency,
            cpu: shards.iter().map(|shard| shard.cpu).collect(),
        }
    }

    /// The traffic between two samples, and the load of each core in thousandths.
    fn since(&self, earlier: &Sample) -> (Interval, Vec<u16>) {
        let length = self.at.saturating_since(earlier.at);
        let load = |(now, then): (&Duration, &Duration)| {
            let share = (now.saturating_sub(*then).as_micros() * 1000).checked_div(length.as_micros());
            share.unwrap_or(0).min(1000) as u16
        };
        let core_loads: Vec<u16> = self.cpu.iter().zip(&earlier.cpu).map(load).collect();
        let (now, then) = (self.traffic, earlier.traffic);
        let interval = Interval {
            end_ms: self.wall_ms,
            length_ms: length.as_millis() as u64,
            bytes_in: now.bytes_in.saturating_sub(then.bytes_in),
            bytes_out: now.bytes_out.saturating_sub(then.bytes_out),
            records_in: now.records_in.saturating_sub(then.records_in),
            records_out: now.records_out.saturating_sub(then.records_out),
            produce_counts: self.produce_latency.counts_since(&earlier.produce_latency),
            core_load_max: core_loads.iter().copied().max().unwrap_or(0),
        };
        (interval, core_loads)
    }
}

/// The main thread writes it at the end of each interval, and a shard reads it when a client asks.
#[derive(Debug, Default)]
pub struct History {
    traffic: Mutex<Kept>,
    pub lag: LagHistory,
}

#[derive(Debug, Default)]
struct Kept {
    began: Option<Instant>,
    intervals: VecDeque<Interval>,
    last: Option<Sample>,
    before_last: Option<Sample>,
}

impl History {
    pub fn of(node: &Node) -> &History {
        node.extensions.get()
    }

    /// Ends an interval.
    pub fn add(&self, sample: Sample) {
        let kept = &mut *self.lock();
        kept.began.get_or_insert(sample.at);
        if let Some(last) = &kept.last {
            if kept.intervals.len() == INTERVALS_MAX {
                kept.intervals.pop_front();
            }
            kept.intervals.push_back(sample.since(last).0);
        }
        kept.before_last = kept.last.replace(sample);
    }

    /// Oldest first.
    pub fn intervals(&self) -> Vec<Interval> {
        self.lock().intervals.iter().cloned().collect()
    }

    /// The last few seconds before a fresh sample, and the load of each core in that time.
    pub fn recent(&self, fresh: &Sample) -> (Interval, Vec<u16>) {
        let kept = self.lock();
        let is_old_enough = |sample: &&Sample| fresh.at.saturating_since(sample.at) >= RECENT_MIN;
        let earlier = kept.last.as_ref().filter(is_old_enough);
        let earlier = earlier.or(kept.before_last.as_ref()).or(kept.last.as_ref());
        fresh.since(earlier.unwrap_or(fresh))
    }

    /// Time since the first sample.
    pub fn age(&self, now: Instant) -> Duration {
        now.saturating_since(self.lock().began.unwrap_or(now))
    }

    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker with one half-busy core, which takes 100 bytes a second.
    fn sample(second: u64) -> Sample {
        let mut shard = ShardSample::default();
        shard.traffic.bytes_in = 100 * second;
        shard.cpu = Duration::from_millis(500 * second);
        let at = Instant::from_nanos(second * 1_000_000_000);
        Sample::of(at, second as i64 * 1000, &[shard, ShardSample::default()])
    }

    /// Breaks in production: the history grows for ever, or a rate is taken over a few milliseconds.
    #[test]
    fn the_history_is_bounded_and_recent_rates_span_seconds() {
        let history = History::default();
        assert_eq!(history.recent(&sample(0)).0.length_ms, 0);
        (0..=1_000).for_each(|step| history.add(sample(5 * step)));
        let intervals = history.intervals();
        assert_eq!(intervals.len(), INTERVALS_MAX);
        assert!(intervals.iter().all(|interval| interval.bytes_in == 500));
        let (recent, core_loads) = history.recent(&sample(5_001));
        assert_eq!((recent.length_ms, recent.bytes_in), (6_000, 600));
        assert_eq!(core_loads, [500, 0]);
        assert_eq!(history.recent(&sample(5_004)).0.length_ms, 4_000);
    }
}
