//! Counts the events of a run, in all and for each interval.

use std::time::Duration;

use hdrhistogram::Histogram;
use reactor::Instant;

use crate::figures::{Figures, Point};
use crate::usage::Usage;

/// Latencies have three significant digits, up to a day. Longer ones count as a day.
const LATENCY_MAX_NS: u64 = 86_400_000_000_000;
const SIGNIFICANT_DIGITS: u8 = 3;
/// A stall is a time of at least this length in which a record waits, and none is completed.
const STALL_MIN: Duration = Duration::from_secs(1);

/// Events before `measured_from` are warm-up, and count only in their interval.
#[derive(Debug)]
pub struct Tally {
    measured_from: Instant,
    last: Instant,
    measured: Counts,
    interval: Counts,
    warmup_records: u64,
    warmup_bytes: u64,
    errors: u64,
    unsent: u64,
    first_error: Option<String>,
    duplicates: u64,
    series: Vec<Point>,
    /// The start of the run, for the times in the result.
    start: Instant,
    /// No stall begins before this time.
    moved_at: Instant,
    stall_min: Duration,
    stalls: Vec<[Instant; 2]>,
}

#[derive(Debug)]
struct Counts {
    records: u64,
    bytes: u64,
    latencies_ns: Histogram<u64>,
}

impl Counts {
    fn new() -> Counts {
        #[expect(clippy::expect_used, reason = "the bounds are constants a test builds with")]
        let latencies_ns =
            Histogram::new_with_bounds(1, LATENCY_MAX_NS, SIGNIFICANT_DIGITS).expect("constant bounds");
        Counts {
            records: 0,
            bytes: 0,
            latencies_ns,
        }
    }

    fn us_at(&self, quantile: f64) -> f64 {
        rounded(self.latencies_ns.value_at_quantile(quantile) as f64 / 1e3, 1)
    }

    /// Records and MB per second.
    fn rates(&self, seconds: f64) -> (f64, f64) {
        let per_second = |count: u64| {
            if seconds > 0.0 {
                count as f64 / seconds
            } else {
                0.0
            }
        };
        (
            rounded(per_second(self.records), 1),
            rounded(per_second(self.bytes) / 1e6, 2),
        )
    }
}

impl Tally {
    pub fn new(measured_from: Instant) -> Tally {
        Tally {
            measured_from,
            last: measured_from,
            measured: Counts::new(),
            interval: Counts::new(),
            warmup_records: 0,
            warmup_bytes: 0,
            errors: 0,
            unsent: 0,
            first_error: None,
            duplicates: 0,
            series: Vec::new(),
            start: measured_from,
            moved_at: Instant::default(),
            stall_min: STALL_MIN,
            stalls: Vec::new(),
        }
    }

    pub fn expect_waits(&mut self, wait: Duration) {
        self.stall_min = STALL_MIN + wait;
    }

    pub fn measured_from(&self) -> Instant {
        self.measured_from
    }

    pub fn is_measured(&self, time: Instant) -> bool {
        time >= self.measured_from
    }

    /// Whether a measurement that ends at `end` is over. It needs one record: a process that was paused until its end would
    /// otherwise report a throughput of zero.
    pub fn is_over(&self, now: Instant, end: Instant) -> bool {
        now >= end && self.measured.records > 0
    }

    /// Number of records, including the warm-up.
    pub fn all_records(&self) -> u64 {
        self.warmup_records + self.measured.records
    }

    /// Counts a request: its records, and one latency.
    pub fn completed(&mut self, due: Instant, now: Instant, records: u64, bytes: u64) {
        self.arrived(now, records, bytes);
        self.waited(due, now, 1);
    }

    /// Records that were due during the warm-up and arrive after it count as throughput, but not as latency. So a broker that is
    /// seconds behind the rate still shows its throughput.
    pub fn arrived(&mut self, now: Instant, records: u64, bytes: u64) {
        self.interval.records += records;
        self.interval.bytes += bytes;
        if self.is_measured(now) {
            self.measured.records += records;
            self.measured.bytes += bytes;
            self.last_until(now);
        } else {
            self.warmup_records += records;
            self.warmup_bytes += bytes;
        }
    }

    /// Counts the same latency `count` times.
    pub fn waited(&mut self, due: Instant, now: Instant, count: u64) {
        if count == 0 {
            return; // it would still become the maximum
        }
        let waits_since = due.max(std::mem::replace(&mut self.moved_at, now));
        if now.saturating_since(waits_since) >= self.stall_min {
            self.stalls.push([waits_since, now]);
        }
        let latency = now.as_nanos().saturating_sub(due.as_nanos()).max(1);
        self.interval.latencies_ns.saturating_record_n(latency, count);
        if self.is_measured(due) {
            self.measured.latencies_ns.saturating_record_n(latency, count);
        }
    }

    /// The load itself has paused until now, so that time is no stall.
    pub fn resume(&mut self, now: Instant) {
        self.moved_at = now;
    }

    pub fn duplicate(&mut self) {
        self.duplicates += 1;
    }

    pub fn unsent(&mut self, records: u64) {
        self.unsent += records;
    }

    pub fn failed(&mut self, count: u64, why: impl FnOnce() -> String) {
        self.errors += count;
        if count > 0 {
            self.first_error.get_or_insert_with(why);
        }
    }

    pub fn has_no_errors(&self) -> bool {
        self.errors == 0
    }

    pub fn last_until(&mut self, end: Instant) {
        self.last = self.last.max(end);
    }

    /// The latencies since the last [`Tally::close_interval`], in nanoseconds.
    pub fn interval_latencies(&self) -> &Histogram<u64> {
        &self.interval.latencies_ns
    }

    /// Adds the interval to the series of a run that began at `start`.
    pub fn close_interval(
        &mut self,
        start: Instant,
        from: Instant,
        to: Instant,
        backlog: Option<u64>,
    ) -> Point {
        self.start = start;
        let counts = &mut self.interval;
        let (records_per_s, mb_per_s) = counts.rates(to.saturating_since(from).as_secs_f64());
        let us_at = |quantile| (!counts.latencies_ns.is_empty()).then(|| counts.us_at(quantile));
        let point = Point {
            end_s: rounded(to.saturating_since(start).as_secs_f64(), 3),
            is_warmup: from < self.measured_from,
            records_per_s,
            mb_per_s,
            p50_us: us_at(0.5),
            p99_us: us_at(0.99),
            max_us: us_at(1.0),
            backlog,
        };
        (counts.records, counts.bytes) = (0, 0);
        counts.latencies_ns.reset();
        self.series.push(point);
        point
    }

    pub fn result(&self, usage: Option<Usage>) -> Figures {
        let (counts, seconds) = (
            &self.measured,
            self.last.saturating_since(self.measured_from).as_secs_f64(),
        );
        let (records_per_s, mb_per_s) = counts.rates(seconds);
        let since_start = |time: Instant| rounded(time.saturating_since(self.start).as_secs_f64(), 3);
        Figures {
            records: counts.records,
            bytes: counts.bytes,
            warmup_bytes: self.warmup_bytes,
            seconds: rounded(seconds, 6),
            mb_per_s,
            records_per_s,
            p50_us: counts.us_at(0.5),
            p90_us: counts.us_at(0.9),
            p95_us: counts.us_at(0.95),
            p99_us: counts.us_at(0.99),
            p999_us: counts.us_at(0.999),
            p9999_us: counts.us_at(0.9999),
            max_us: counts.us_at(1.0),
            errors: self.errors,
            unsent: self.unsent,
            duplicates: self.duplicates,
            stalls_s: self.stalls.iter().map(|stall| stall.map(since_start)).collect(),
            first_error: self.first_error.clone(),
            usage,
            series: self.series.clone(),
            latencies_ns: counts.latencies_ns.clone(),
        }
    }
}

fn rounded(value: f64, digits: i32) -> f64 {
    (value * 10f64.powi(digits)).round() / 10f64.powi(digits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn ms(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    #[test]
    fn figures_follow_from_the_counts() {
        // `cargo xtask compare` and CI read these keys.
        let mut tally = Tally::new(ms(1000));
        tally.completed(ms(998), ms(999), 5, 5); // warm-up
        for i in 0..100 {
            tally.completed(ms(1000 + i), ms(1000 + i + 2), 10, 20_000);
        }
        tally.completed(ms(1100), ms(2000), 10, 20_000);
        tally.failed(3, || "lost".to_owned());
        let result = tally.result(None);
        assert_eq!(
            (result.records, result.bytes, result.errors),
            (1010, 2_020_000, 3)
        );
        assert_eq!(
            (result.seconds, result.mb_per_s, result.records_per_s),
            (1.0, 2.02, 1010.0)
        );
        assert!((result.p50_us - 2000.0).abs() < 3.0, "{}", result.p50_us);
        assert!((result.max_us - 900_000.0).abs() < 1000.0, "{}", result.max_us);
        let json = result.to_json();
        assert_eq!(json["warmup_bytes"], 5);
        for key in [
            "records",
            "bytes",
            "seconds",
            "mb_per_s",
            "records_per_s",
            "p50_us",
            "p90_us",
            "p99_us",
            "p999_us",
            "max_us",
            "errors",
            "unsent",
        ] {
            assert!(json.get(key).is_some_and(Value::is_number), "{key}");
        }
        assert!(result.to_text("latency").contains("3 errors"));
        assert_eq!(result.first_error.as_deref(), Some("lost"));
    }

    #[test]
    fn a_latency_beyond_the_histogram_is_not_lost() {
        let mut tally = Tally::new(ms(0));
        tally.completed(ms(0), ms(10_000_000), 1, 1);
        assert!(tally.result(None).max_us >= 599e6);
        assert_eq!(Tally::new(ms(0)).result(None).records_per_s, 0.0);
    }

    #[test]
    fn unsent_records_count_as_late() {
        // Otherwise a broker that reaches half of the rate would show only the latencies of the records that
        // were sent.
        let mut tally = Tally::new(ms(1000));
        tally.completed(ms(0), ms(1500), 10, 10); // late work of the warm-up
        tally.completed(ms(1000), ms(2000), 10, 10);
        tally.waited(ms(1000), ms(6000), 10);
        tally.unsent(10);
        let result = tally.result(None);
        assert_eq!(
            (result.records, result.unsent, result.records_per_s),
            (20, 10, 20.0)
        );
        assert!(result.p99_us > 4.9e6);
        assert!(result.to_text("latency").contains("10 given up unsent"));
    }

    /// Breaks in production: a report hides a failover, or calls a low rate or the pause for a backlog a stall.
    #[test]
    fn a_stall_is_a_wait_in_which_nothing_is_completed() {
        let mut tally = Tally::new(ms(0));
        for (due, now) in [(0, 5), (5000, 5005), (5002, 8000), (5003, 8001), (5004, 8900)] {
            tally.completed(ms(due), ms(now), 1, 1);
        }
        tally.resume(ms(20_000));
        tally.completed(ms(9000), ms(20_100), 1, 1);
        assert_eq!(tally.result(None).stalls_s, [[5.005, 8.0]]);
    }

    /// Breaks in production: a broker that dies after a second of ten would show the full rate.
    #[test]
    fn silence_until_the_end_lowers_the_throughput_and_shows_in_the_series() {
        let mut tally = Tally::new(ms(0));
        tally.completed(ms(900), ms(1000), 800, 8_000_000);
        let first = tally.close_interval(ms(0), ms(0), ms(2000), None);
        let second = tally.close_interval(ms(0), ms(2000), ms(10_000), None);
        assert_eq!(
            (first.records_per_s, first.mb_per_s, first.p99_us.is_some()),
            (400.0, 4.0, true)
        );
        assert_eq!(
            (second.end_s, second.records_per_s, second.p99_us),
            (10.0, 0.0, None)
        );
        tally.last_until(ms(10_000));
        assert_eq!(tally.result(None).records_per_s, 80.0);
    }
}
