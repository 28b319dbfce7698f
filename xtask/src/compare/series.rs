//! The throughput of a workload over time. Its totals would include what the clients finish after the end of the load.

use serde_json::Value;
use std::ops::RangeInclusive;

/// The argument of `ringlog bench` for intervals that are short beside a turn.
pub const FINE: [&str; 2] = ["--interval", "0.1"];

/// The end of each interval in seconds, and its figure.
pub struct Series(Vec<(f64, f64)>);

impl Series {
    /// `figures` are those of the producers or the consumers in a report.
    pub fn of(figures: &Value, key: &str) -> Option<Series> {
        // An interval without records has null for its latencies.
        let point = |point: &Value| Some((point["end_s"].as_f64()?, point.get(key)?.as_f64().unwrap_or(0.0)));
        let points: Option<Vec<_>> = figures["series"].as_array()?.iter().map(point).collect();
        points.map(Series)
    }

    /// The times in which a record waited, for a series of `max_us`. The slowest record of an interval arrived at some time within it.
    pub fn waits(&self) -> impl Iterator<Item = RangeInclusive<f64>> {
        let intervals = self.0.iter().zip(self.0.iter().skip(1));
        intervals.map(|((from, _), (to, max_us))| to - max_us / 1e6..=*from)
    }

    /// The mean rate in these seconds, or in their intervals before the one that completes `amount`. The rest of that one is idle.
    pub fn rate(&self, seconds: &RangeInclusive<f64>, amount: f64) -> f64 {
        let (mut sum, mut until) = (0.0, *seconds.end());
        for ((from, _), (to, rate)) in self.0.iter().zip(self.0.iter().skip(1)) {
            let next = sum + rate * (to - from);
            if to > seconds.end() || (next >= amount && sum > 0.0) {
                break;
            }
            if to > seconds.start() {
                (sum, until) = (next, *to);
            }
        }
        sum / (until - seconds.start())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The rule for stalls must see a wait that spans intervals without records.
    #[test]
    fn a_wait_reaches_back_from_the_interval_in_which_it_ends() {
        let points = [(1.0, Some(9.0)), (2.0, None), (3.0, None), (4.0, Some(2.5e6))];
        let points = points.map(|(end_s, max_us)| serde_json::json!({"end_s": end_s, "max_us": max_us}));
        let series = Series::of(&serde_json::json!({"series": points}), "max_us").expect("a series");
        assert_eq!(
            Vec::from_iter(series.waits().filter(|wait| !wait.is_empty())),
            [1.5..=3.0]
        );
    }

    /// Reads after the producers' end would flatter a slow broker, and the time after the catch-up would understate a fast one.
    #[test]
    fn only_the_reading_of_the_backlog_beside_the_producers_counts() {
        let series = |rates: [f64; 6]| Series(Vec::from_iter((1..).map(f64::from).zip(rates)));
        let slow = series([50.0, 9.0, 30.0, 40.0, 50.0, 130.0]);
        assert_eq!(slow.rate(&(2.0..=5.0), 400.0), 40.0);
        let fast = series([50.0, 0.0, 300.0, 200.0, 50.0, 50.0]);
        assert_eq!(fast.rate(&(2.0..=5.0), 400.0), 300.0);
    }
}
