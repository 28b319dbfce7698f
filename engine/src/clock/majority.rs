//! The controller compares the clocks of the brokers, which it gets with their heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use reactor::Instant;
use types::{BrokerId, LeanSort, Timestamp};

use super::sources::{agree, origin_ms, time_at};
use crate::planted::{self, Bug};

/// The clock of a silent broker counts this long. A guess: many heartbeats.
const READING_LIFETIME: Duration = Duration::from_secs(60);

/// The controller's answer about the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MajorityTime {
    /// The broker is the only one, or its controller has a release that compares no clocks.
    NotCompared,
    /// The controller has not heard most brokers.
    Unknown,
    At(Timestamp),
}

/// When each broker was last heard, and the origin of its clock.
#[derive(Debug, Default)]
pub struct BrokerClocks(BTreeMap<BrokerId, (Instant, Option<i64>)>);

impl BrokerClocks {
    /// A broker of an earlier release sends no `time`, and abstains. A delayed heartbeat makes a clock seem behind, which is safe.
    pub fn heard(&mut self, now: Instant, broker: BrokerId, time: Option<Timestamp>) {
        self.0
            .retain(|_, (at, _)| now.saturating_since(*at) < READING_LIFETIME);
        self.0
            .insert(broker, (now, time.map(|time| origin_ms(now, time))));
    }

    /// The latest time that most of the known clocks have reached. `None` unless most registered brokers were heard: after a power cut,
    /// the first broker to start may be the one with the wrong clock.
    ///
    /// Two clocks that differ have no majority. Then the one counts that agrees with `so_far`, the cluster's time until now. Without
    /// that, the earlier one does, because it deletes nothing too soon.
    pub fn majority(
        &self,
        now: Instant,
        registered: impl Iterator<Item = BrokerId>,
        so_far: Option<Timestamp>,
    ) -> Option<Timestamp> {
        let (mut origins_ms, mut silent_count) = (Vec::new(), 0);
        for broker in registered {
            match self.0.get(&broker) {
                Some((_, origin_ms)) => origins_ms.extend(*origin_ms),
                None => silent_count += 1,
            }
        }
        if origins_ms.len() <= silent_count && !planted::is(Bug::MinorityTellsTime) {
            return None;
        }
        origins_ms.lean_sort_by(i64::cmp);
        let earlier = time_at(now, *origins_ms.get(origins_ms.len().checked_sub(1)? / 2)?);
        let later = time_at(now, origins_ms[origins_ms.len() / 2]);
        let has_fallen_behind =
            so_far.is_some_and(|so_far| agree(later.0, so_far.0) && !agree(earlier.0, so_far.0));
        Some(if has_fallen_behind { later } else { earlier })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: one clock that is ahead becomes the cluster's time, or retention waits for the end of an upgrade.
    #[test]
    fn the_time_is_that_of_most_brokers() {
        let of_three = |times: &[Option<i64>]| {
            let (mut clocks, now) = (BrokerClocks::default(), Instant::default());
            for (id, time) in (1..).zip(times) {
                clocks.heard(now, BrokerId(id), time.map(Timestamp));
            }
            let later = now + Duration::from_millis(1);
            clocks
                .majority(later, (1..=3).map(BrokerId), None)
                .map(|time| time.0)
        };
        assert_eq!(of_three(&[Some(900)]), None);
        assert_eq!(of_three(&[Some(900), Some(50)]), Some(51));
        assert_eq!(of_three(&[Some(900), Some(0), Some(50)]), Some(51));
        assert_eq!(of_three(&[None, None, Some(50)]), Some(51));
    }

    /// Breaks in production: the wrong clock of one of two brokers stops retention on both, or deletes records on both.
    #[test]
    fn of_two_clocks_the_one_counts_that_has_not_jumped() {
        const RIGHT: i64 = 1_700_000_000_000;
        let of_two = |other: i64, so_far: Option<i64>| {
            let (mut clocks, now) = (BrokerClocks::default(), Instant::default());
            clocks.heard(now, BrokerId(1), Some(Timestamp(RIGHT)));
            clocks.heard(now, BrokerId(2), Some(Timestamp(other)));
            let time = clocks.majority(now, (1..=2).map(BrokerId), so_far.map(Timestamp));
            time.map(|time| time.0 - RIGHT)
        };
        assert_eq!(of_two(RIGHT - 60_000, Some(RIGHT)), Some(0));
        assert_eq!(of_two(RIGHT + 60_000, Some(RIGHT)), Some(0));
        assert_eq!(of_two(RIGHT + 60_000, None), Some(0));
        assert_eq!(of_two(RIGHT - 60_000, None), Some(-60_000));
    }
}
