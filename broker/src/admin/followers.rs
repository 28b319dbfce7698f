//! Lag of the followers of this broker's partitions: one value per follower, however many partitions there
//! are.

use std::collections::BTreeMap;

use engine::replica::FollowerLag;
use metadata::image::{ClusterImage, PartitionImage};
use node::metrics::Snapshot;
use reactor::Instant;
use shard::partition::Partition;

/// The largest lag of one follower over all partitions.
#[derive(Clone, Copy, Debug, Default)]
struct Worst {
    records: u64,
    seconds: f64,
}

impl Worst {
    /// A replica that a reassignment is adding begins with the whole log as its lag. That is no fault, so it counts only once it is
    /// in sync.
    fn add(&mut self, lag: FollowerLag, state: &PartitionImage) {
        if state.adding_replicas.contains(&lag.id) && !state.isr.contains(&lag.id) {
            return;
        }
        self.records = self.records.max(lag.records);
        self.seconds = self.seconds.max(lag.behind_for.as_secs_f64());
    }
}

/// Only open partitions: the followers of a closed one have all its records.
pub fn collect<'a>(
    now: Instant,
    image: &ClusterImage,
    opened: impl Iterator<Item = &'a Partition>,
    out: &mut Snapshot,
) {
    let mut followers: BTreeMap<i32, Worst> = BTreeMap::new();
    for partition in opened {
        let Some(state) = image.partition(partition.id.topic_id, partition.id.partition) else {
            continue;
        };
        partition.leading(|leader| {
            for lag in leader.lags(now) {
                followers.entry(lag.id.0).or_default().add(lag, state);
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

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use types::BrokerId;

    use super::*;

    /// Breaks in production: each long move raises an alert, or a move hides a follower that has fallen behind.
    #[test]
    fn a_replica_that_is_being_added_has_no_lag_until_it_is_in_sync() {
        let state = PartitionImage {
            replicas: [1, 2, 3, 4].map(BrokerId).to_vec(),
            isr: [1, 4].map(BrokerId).to_vec(),
            adding_replicas: [3, 4].map(BrokerId).to_vec(),
            ..PartitionImage::default()
        };
        let worst = |id| {
            let lag = FollowerLag {
                id: BrokerId(id),
                records: 7,
                behind_for: Duration::from_secs(90),
            };
            let mut worst = Worst::default();
            worst.add(lag, &state);
            (worst.records, worst.seconds > 0.0)
        };
        assert_eq!([2, 3, 4].map(worst), [(7, true), (0, false), (7, true)]);
    }
}
