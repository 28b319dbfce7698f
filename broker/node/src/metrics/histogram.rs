//! A histogram of durations of one shard: fixed buckets in seconds, plain counters.

use std::time::Duration;

/// Upper bounds of latencies in microseconds, from the fastest response measured (tens of microseconds) to a client's
/// timeout.
const BOUNDS_US: [u64; 17] = [
    50, 100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 51_200, 102_400, 204_800, 500_000,
    1_000_000, 5_000_000, 30_000_000,
];

/// Counts per bucket, and the sum of all observations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram {
    bounds_us: &'static [u64],
    /// One more than the bounds: the last bucket has no upper bound.
    counts: Vec<u64>,
    sum_us: u64,
}

impl Default for Histogram {
    /// For latencies.
    fn default() -> Histogram {
        Histogram::new(&BOUNDS_US)
    }
}

impl Histogram {
    /// `bounds_us` are the upper bounds of the buckets in microseconds, in ascending order.
    pub fn new(bounds_us: &'static [u64]) -> Histogram {
        Histogram {
            bounds_us,
            counts: vec![0; bounds_us.len() + 1],
            sum_us: 0,
        }
    }

    /// A histogram with the same buckets and no observations.
    pub fn emptied(&self) -> Histogram {
        Histogram::new(self.bounds_us)
    }

    /// Adds observations that were counted elsewhere, in the same buckets.
    pub fn add(&mut self, counts: &[u64], sum: Duration) {
        debug_assert_eq!(self.counts.len(), counts.len(), "other buckets");
        for (mine, theirs) in self.counts.iter_mut().zip(counts) {
            *mine += theirs;
        }
        self.sum_us = self
            .sum_us
            .saturating_add(u64::try_from(sum.as_micros()).unwrap_or(u64::MAX));
    }

    pub fn observe(&mut self, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = self.bounds_us.iter().take_while(|bound| **bound < us).count();
        self.counts[bucket] += 1;
        self.sum_us = self.sum_us.saturating_add(us);
    }

    pub fn merge(&mut self, other: &Histogram) {
        debug_assert_eq!(self.bounds_us, other.bounds_us, "other buckets");
        self.add(&other.counts, Duration::from_micros(other.sum_us));
    }

    pub fn bounds_us(&self) -> &'static [u64] {
        self.bounds_us
    }

    /// The observations in each bucket since an earlier copy, without the empty buckets at the end.
    pub fn counts_since(&self, earlier: &Histogram) -> Vec<u64> {
        let both = self.counts.iter().zip(&earlier.counts);
        let mut counts: Vec<u64> = both.map(|(now, then)| now.saturating_sub(*then)).collect();
        while counts.pop_if(|count| *count == 0).is_some() {}
        counts
    }

    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Seconds.
    pub fn sum(&self) -> f64 {
        self.sum_us as f64 / 1e6
    }

    /// Upper bound in seconds and number of observations of each bucket. The last bound is infinite:
    /// Prometheus needs it for percentiles.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = self.bounds_us.iter().map(|us| *us as f64 / 1e6);
        bounds
            .chain([f64::INFINITY])
            .zip(self.counts.iter().copied())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: latency dashboards are off by a bucket.
    #[test]
    fn a_value_on_a_bound_counts_in_that_bucket() {
        let mut histogram = Histogram::default();
        histogram.observe(Duration::from_micros(100));
        histogram.observe(Duration::from_micros(101));
        histogram.observe(Duration::from_secs(3600));
        let buckets = histogram.buckets();
        assert_eq!((buckets[1].1, buckets[2].1, buckets.last().unwrap().1), (1, 1, 1));
        assert_eq!(histogram.count(), 3);
        assert_eq!(
            buckets.last().unwrap().0,
            f64::INFINITY,
            "no percentile without it"
        );
    }
}
