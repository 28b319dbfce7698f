//! Adds the intervals of brokers up to rates and percentiles.

use std::collections::BTreeMap;

use net::activity::{INTERVAL_MS, Interval};
use types::LeanCollect;

use super::BrokerActivity;

/// The traffic of some brokers during a few seconds. Rates are per second, and leave out replication.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Flow {
    /// By the wall clock of this machine.
    pub at_ms: i64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub records_in: u64,
    pub records_out: u64,
    /// From the last byte of a Produce request to its answer. `None` without such requests. An estimate: the bounds
    /// of the brokers' buckets double.
    pub produce_p50_us: Option<u64>,
    pub produce_p99_us: Option<u64>,
    /// The load of the busiest core, in thousandths.
    pub core_load_max: u16,
}

impl Flow {
    pub(super) fn recent(brokers: &[BrokerActivity]) -> Flow {
        let intervals: Vec<&Interval> = brokers.iter().map(|broker| &broker.report.recent).collect();
        Flow::sum(reactor::wall_ms(), &intervals, bounds_us(brokers))
    }

    /// The sum of these brokers over time, oldest first.
    pub fn history(brokers: &[BrokerActivity]) -> Vec<Flow> {
        let nearest = |ms: i64| ms.saturating_add(INTERVAL_MS / 2).div_euclid(INTERVAL_MS);
        let mut slots: BTreeMap<i64, Vec<&Interval>> = BTreeMap::new();
        // The newest interval may have ended on only some of the brokers. Their sum would look like a drop.
        let mut complete_until = i64::MAX;
        for broker in brokers {
            let slot_of = |end_ms| nearest(end_ms).saturating_add(nearest(broker.clock_lag_ms));
            let own = broker.report.history.iter();
            // A broker that has stood still, or whose clock was set, has two intervals in one slot.
            let own: BTreeMap<i64, &Interval> = own.map(|one| (slot_of(one.end_ms), one)).lean_collect();
            let last = own.last_key_value().map(|(slot, _)| *slot);
            complete_until = complete_until.min(last.unwrap_or(i64::MAX));
            for (slot, interval) in own {
                slots.entry(slot).or_default().push(interval);
            }
        }
        let sum = |(slot, intervals): (&i64, &Vec<&Interval>)| {
            Flow::sum(slot.saturating_mul(INTERVAL_MS), intervals, bounds_us(brokers))
        };
        slots.range(..=complete_until).map(sum).collect()
    }

    fn sum(at_ms: i64, intervals: &[&Interval], bounds_us: &[u64]) -> Flow {
        let rate = |count: fn(&Interval) -> u64| {
            let timed = intervals.iter().filter(|interval| interval.length_ms > 0);
            let rates = timed.map(|interval| count(interval) as f64 * 1000.0 / interval.length_ms as f64);
            // Rounded up, so that a trickle differs from nothing.
            rates.sum::<f64>().ceil() as u64
        };
        let mut counts = vec![0.0; bounds_us.len() + 1];
        for interval in intervals {
            for (sum, count) in counts.iter_mut().zip(&interval.produce_counts) {
                *sum += *count as f64;
            }
        }
        let core_loads = intervals.iter().map(|interval| interval.core_load_max);
        Flow {
            at_ms,
            bytes_in: rate(|interval| interval.bytes_in),
            bytes_out: rate(|interval| interval.bytes_out),
            records_in: rate(|interval| interval.records_in),
            records_out: rate(|interval| interval.records_out),
            produce_p50_us: quantile(0.5, &counts, bounds_us),
            produce_p99_us: quantile(0.99, &counts, bounds_us),
            core_load_max: core_loads.max().unwrap_or(0),
        }
    }
}

fn bounds_us(brokers: &[BrokerActivity]) -> &[u64] {
    brokers
        .first()
        .map_or(&[], |broker| &broker.report.latency_bounds_us)
}

/// Interpolates within a bucket, like Prometheus' `histogram_quantile`.
fn quantile(share: f64, counts: &[f64], bounds_us: &[u64]) -> Option<u64> {
    let mut rank = share * counts.iter().sum::<f64>();
    let mut lower = 0.0;
    for (at, count) in counts.iter().enumerate() {
        let upper = bounds_us.get(at).map_or(lower, |bound| *bound as f64);
        if *count > 0.0 && rank <= *count {
            return Some((lower + (upper - lower) * rank / count).round() as u64);
        }
        rank -= count;
        lower = upper;
    }
    None
}

#[cfg(test)]
mod tests {
    use net::activity::Report;

    use super::*;

    /// A broker that takes 100 bytes a second, in one request for each interval.
    fn broker(clock_lag_ms: i64, ends_ms: &[i64], produce_counts: &[u64]) -> BrokerActivity {
        let interval = |end_ms: &i64| Interval {
            end_ms: *end_ms,
            length_ms: 5_000,
            bytes_in: 500,
            produce_counts: produce_counts.to_vec(),
            ..Interval::default()
        };
        let report = Report {
            history: ends_ms.iter().map(interval).collect(),
            latency_bounds_us: vec![100, 200],
            ..Report::default()
        };
        BrokerActivity {
            id: 1,
            report,
            clock_lag_ms,
        }
    }

    /// Breaks in production: the chart of a steady cluster has steps, because a clock is wrong or a broker is late.
    #[test]
    fn brokers_add_up_whatever_their_clocks_say() {
        let brokers = [
            broker(3, &[100_001, 105_002, 110_001], &[1]),
            broker(60_010, &[40_000, 44_999], &[0, 1]),
            broker(0, &[], &[]),
        ];
        let history = Flow::history(&brokers);
        let rates: Vec<_> = history.iter().map(|flow| (flow.at_ms, flow.bytes_in)).collect();
        assert_eq!(rates, [(100_000, 200), (105_000, 200)]);
        assert_eq!(history[0].produce_p50_us, Some(100));
        assert_eq!(history[0].produce_p99_us, Some(198));
    }

    /// Breaks in production: an idle broker seems to answer in no time, or a very slow one not at all.
    #[test]
    fn a_quantile_needs_requests_and_stops_at_the_last_bound() {
        assert_eq!(quantile(0.5, &[0.0, 0.0, 0.0], &[100, 200]), None);
        assert_eq!(quantile(0.5, &[0.0, 0.0, 3.0], &[100, 200]), Some(200));
    }
}
