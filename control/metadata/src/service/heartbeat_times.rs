//! When the controller last heard each broker. If it has not heard a majority, it may have been replaced
//! without knowing it.

use std::collections::BTreeMap;
use std::time::Duration;

use reactor::Instant;

use crate::image::ClusterImage;
use types::{BrokerId, LeanCollect};

/// Number of missing heartbeats or answers after which a process is suspected.
const SILENT_HEARTBEATS: u32 = 6;
/// Minimum silence before a process is suspected.
const SILENT_MIN: Duration = Duration::from_millis(500);

/// The silence after which the other end of the heartbeats may be dead.
pub(super) fn silent_max(heartbeat_every: Duration, session_timeout: Duration) -> Duration {
    SILENT_MIN
        .max(heartbeat_every * SILENT_HEARTBEATS)
        .min(session_timeout / 2)
}

/// When each broker's last heartbeat arrived, whatever the answer was.
#[derive(Debug, Default)]
pub(super) struct HeartbeatTimes(BTreeMap<BrokerId, Instant>);

impl HeartbeatTimes {
    /// The store has just accepted a new controller: all brokers count as heard except the controller that it
    /// replaced.
    pub(super) fn took_over(&mut self, now: Instant, image: &ClusterImage, predecessor: Option<BrokerId>) {
        let others = image.nodes().keys().filter(|id| Some(**id) != predecessor);
        self.0 = others.map(|id| (*id, now)).lean_collect();
    }

    pub(super) fn heard(&mut self, now: Instant, broker: BrokerId) {
        self.0.insert(broker, now);
    }

    pub(super) fn last_heard(&self, broker: BrokerId) -> Option<Instant> {
        self.0.get(&broker).copied()
    }

    /// The latest time by which a majority of the unfenced brokers had been heard. The broker `own` counts as
    /// heard now.
    pub(super) fn majority_heard(&self, now: Instant, own: BrokerId, image: &ClusterImage) -> Instant {
        let unfenced = image.nodes().values().filter(|broker| !broker.fenced);
        let mut times: Vec<Instant> = unfenced
            .map(|broker| match broker.id == own {
                true => now,
                false => self.last_heard(broker.id).unwrap_or_default(),
            })
            .collect();
        let majority = times.len() / 2;
        times.sort_unstable_by(|one, other| other.cmp(one));
        times.get(majority).copied().unwrap_or(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Record, RegisterBrokerRecord};
    use types::BrokerEpoch;

    fn at(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    /// Brokers 1 to `unfenced`, and a fenced one that was never heard.
    fn image(unfenced: i32) -> ClusterImage {
        let records = (1..=unfenced + 1).map(|id| {
            Record::from(RegisterBrokerRecord {
                broker_id: BrokerId(id),
                broker_epoch: BrokerEpoch(i64::from(id)),
                fenced: id > unfenced,
                ..RegisterBrokerRecord::default()
            })
        });
        let records: Vec<_> = records.collect();
        ClusterImage::empty("cluster").apply(&records).expect("fits").0
    }

    #[test]
    fn majority_heard_time_is_that_of_its_oldest_heartbeat() {
        // Counted from a later heartbeat, an isolated controller would keep leaders at work that its
        // successor has deposed.
        let check = |unfenced: i32, heard: &[(i32, u64)], expected: u64| {
            let mut heartbeat_times = HeartbeatTimes::default();
            for (id, ms) in heard {
                heartbeat_times.heard(at(*ms), BrokerId(*id));
            }
            let majority_heard = heartbeat_times.majority_heard(at(900), BrokerId(1), &image(unfenced));
            assert_eq!(
                majority_heard,
                at(expected),
                "{unfenced} brokers, heard {heard:?}"
            );
        };
        check(1, &[], 900);
        check(2, &[(2, 500)], 500);
        check(3, &[(2, 500), (3, 300)], 500);
        check(3, &[(2, 500)], 500);
        check(3, &[], 0);
        check(4, &[(2, 500), (3, 300), (4, 100)], 300);
    }

    #[test]
    fn new_controller_counts_as_heard_by_all_but_its_predecessor() {
        let mut heartbeat_times = HeartbeatTimes::default();
        heartbeat_times.took_over(at(700), &image(3), Some(BrokerId(3)));
        assert_eq!(
            heartbeat_times.majority_heard(at(900), BrokerId(1), &image(3)),
            at(700)
        );
        heartbeat_times.took_over(at(700), &image(2), Some(BrokerId(2)));
        assert_eq!(
            heartbeat_times.majority_heard(at(900), BrokerId(1), &image(2)),
            at(0)
        );
    }
}
