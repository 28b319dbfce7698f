//! Lag of the followers of this broker's partitions: one value per follower, however many partitions there
//! are.

use std::collections::BTreeMap;

use node::metrics::Snapshot;
use reactor::Instant;
use shard::partition::Partition;

/// The largest lag of one follower over all partitions.
#[derive(Clone, Copy, Debug, Default)]
struct Worst {
    records: u64,
    seconds: f64,
}

/// Only open partitions: the followers of a closed one have all its records.
pub fn collect<'a>(now: Instant, opened: impl Iterator<Item = &'a Partition>, out: &mut Snapshot) {
    let mut followers: BTreeMap<i32, Worst> = BTreeMap::new();
    for partition in opened {
        partition.leading(|leader| {
            for lag in leader.lags(now) {
                let worst = followers.entry(lag.id.0).or_default();
                worst.records = worst.records.max(lag.records);
                worst.seconds = worst.seconds.max(lag.behind_for.as_secs_f64());
            }
        });
    }
    for (id, worst) in followers {
        let id = id.to_string();
        let label = [("follower", id.as_str())];
        out.peak(
            "follower_lag_records",
            "Records that a follower lacks in the partition where it lags most, of those led by this broker.",
            &label,
            worst.records as f64,
        );
        out.peak(
            "follower_lag_seconds",
            "Longest time that a follower has lagged in a partition led by this broker.",
            &label,
            worst.seconds,
        );
    }
}
