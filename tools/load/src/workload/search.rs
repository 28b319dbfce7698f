//! The search for the highest rate that producers and consumers keep. Pure: it gets counts, and returns a rate.

use std::time::Duration;

/// The rate is judged and changed so often.
pub const PERIOD: Duration = Duration::from_secs(1);
pub const FIRST_RATE: f64 = 10_000.0;
/// A rate is kept while the records that wait are those of at most this many seconds.
const DELAY_MAX_S: f64 = 0.25;
const STEP_MIN: f64 = 0.01;

#[derive(Debug)]
pub struct Search {
    rate: f64,
    /// The share by which the rate rises. It shrinks with each overload.
    step: f64,
    done: u64,
}

impl Search {
    pub fn new() -> Search {
        Search {
            rate: FIRST_RATE,
            step: 1.0,
            done: 0,
        }
    }

    /// The rate of the next period. `done` of the `due` records so far have reached all subscriptions.
    pub fn next_rate(&mut self, due: u64, done: u64) -> f64 {
        let reached =
            done.saturating_sub(std::mem::replace(&mut self.done, done)) as f64 / PERIOD.as_secs_f64();
        let waiting = due.saturating_sub(done) as f64;
        if waiting <= self.rate.max(reached) * DELAY_MAX_S {
            self.rate = (self.rate * (1.0 + self.step)).max(reached.min(self.rate * 2.0));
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

    /// Breaks in production: the result would show the search, and not the broker.
    #[test]
    fn the_rate_settles_at_the_capacity_also_after_a_stall() {
        for capacity in [500, 30_000, 2_000_000] {
            let (mut search, mut rate) = (Search::new(), FIRST_RATE);
            let (mut due, mut done, mut history) = (0, 0, Vec::new());
            for second in 0..240 {
                due += rate as u64;
                done = due.min(done + if (60..63).contains(&second) { 0 } else { capacity });
                rate = search.next_rate(due, done);
                history.push((done, due - done));
            }
            let reached = (history[239].0 - history[119].0) / 120;
            assert!(reached * 100 >= capacity * 95, "{reached} of {capacity}");
            assert!(
                history[120..].iter().all(|(_, waiting)| *waiting < capacity),
                "{history:?}"
            );
        }
    }
}
