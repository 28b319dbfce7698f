//! The search for the highest rate that producers and consumers keep. Pure: it gets counts, and returns a rate.

use std::collections::VecDeque;
use std::time::Duration;

/// The rate is judged and changed so often.
pub const PERIOD: Duration = Duration::from_secs(1);
pub const FIRST_RATE: f64 = 10_000.0;
/// A rate is kept while the records that wait are those of at most this many seconds.
const DELAY_MAX_S: f64 = 0.25;
const STEP_MIN: f64 = 0.01;
/// The search remembers the throughput of so many periods, which outlasts a failover of Kafka. Periods without any do not count.
const REMEMBERED_PERIODS: usize = 30;
/// When a queue is gone, the rate returns to this share of the best remembered throughput.
const RESUMED_SHARE: f64 = 0.9;

#[derive(Debug)]
pub struct Search {
    rate: f64,
    /// The share by which the rate rises. It shrinks with each overload.
    step: f64,
    done: u64,
    /// Records per second of the last periods.
    reached: VecDeque<f64>,
}

impl Search {
    pub fn new() -> Search {
        Search {
            rate: FIRST_RATE,
            step: 1.0,
            done: 0,
            reached: VecDeque::new(),
        }
    }

    /// The rate of the next period. `done` of the `due` records so far have reached all subscriptions.
    pub fn next_rate(&mut self, due: u64, done: u64, period: Duration) -> f64 {
        let reached =
            done.saturating_sub(std::mem::replace(&mut self.done, done)) as f64 / period.as_secs_f64();
        if reached > 0.0 {
            self.reached.push_front(reached);
            self.reached.truncate(REMEMBERED_PERIODS);
        }
        let waiting = due.saturating_sub(done) as f64;
        if waiting <= self.rate.max(reached) * DELAY_MAX_S {
            let best = self.reached.iter().copied().fold(0.0, f64::max);
            self.rate = (self.rate * (1.0 + self.step)).max(best * RESUMED_SHARE);
            self.step = (self.step * 1.25).min(1.0);
        } else {
            // The brokers work at their limit until the queue is gone, so this costs no throughput.
            self.rate = (reached - waiting / 2.0 / PERIOD.as_secs_f64())
                .max(self.rate / 4.0)
                .max(1.0);
            self.step = (self.step / 4.0).max(STEP_MIN);
        }
        self.rate
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The records that are done and those that wait after each second, for a broker with this capacity in each.
    fn history(capacity: impl Fn(usize) -> u64) -> Vec<(u64, u64)> {
        let (mut search, mut rate, mut due, mut done) = (Search::new(), FIRST_RATE, 0, 0);
        let second = |second| {
            due += rate as u64;
            done = due.min(done + capacity(second));
            rate = search.next_rate(due, done, PERIOD);
            (done, due - done)
        };
        (0..240).map(second).collect()
    }

    /// Breaks in production: the result would show the search, and not the broker.
    #[test]
    fn the_rate_settles_at_the_capacity_and_returns_to_it_after_a_stall() {
        for capacity in [500, 30_000, 2_000_000] {
            for (stall_s, trickle) in [(3, 0), (9, 0), (60, 0), (12, capacity / 100)] {
                let history = history(|second| {
                    if (60..60 + stall_s).contains(&second) {
                        trickle
                    } else {
                        capacity
                    }
                });
                let mean = |from: usize, to: usize| (history[to].0 - history[from].0) / (to - from) as u64;
                let (after, settled) = (mean(59 + stall_s, 69 + stall_s), mean(139, 239));
                assert!(
                    after * 100 >= capacity * 80,
                    "{after} of {capacity} after {stall_s} s"
                );
                assert!(settled * 100 >= capacity * 95, "{settled} of {capacity}");
                assert!(
                    history[140..].iter().all(|(_, waiting)| *waiting < capacity),
                    "{history:?}"
                );
            }
        }
    }

    /// Breaks in production: after a disk has used up its burst credits, the latencies are those of a queue for the rest of the run.
    #[test]
    fn a_capacity_that_is_gone_is_forgotten() {
        let history = history(|second| if second < 60 { 100_000 } else { 20_000 });
        assert!(
            history[120..].iter().all(|(_, waiting)| *waiting < 20_000),
            "{history:?}"
        );
    }
}
