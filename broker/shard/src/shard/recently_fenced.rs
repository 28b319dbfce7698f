//! Brokers that were fenced a few seconds ago. Metadata responses still include their addresses.
//!
//! Timeline of the delay otherwise. A leader dies. One Metadata response tells librdkafka the new leaders,
//! and omits the dead broker. Since 2.10 (confluentinc/librdkafka#4557), librdkafka then first ends that
//! broker's thread, and moves its partitions to their new leaders second. The ending thread leaves its
//! remaining partitions without a broker and forgets their new leaders. Only a timer looks at them again,
//! once a second. If the old broker stays in the response a little longer, the partitions move first. A later
//! response then ends a thread that has no partitions.
//!
//! A client sees the same as if it had asked before the broker was fenced. Only Metadata does this:
//! DescribeCluster lists live brokers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use metadata::image::{ClusterImage, Delta};
use reactor::Instant;
use types::BrokerId;

/// A client asks within milliseconds after its connection ends, and again until it finds a leader. This time
/// plus the second before a silent broker is fenced is less than 9 s. For so long Kafka lists a dead broker
/// (`broker.session.timeout.ms`), so ringlog misleads no client for longer.
const LISTED_FOR: Duration = Duration::from_secs(5);

/// When each broker was fenced. At most one entry per registered broker.
#[derive(Debug, Default)]
pub struct RecentlyFenced {
    since: RefCell<BTreeMap<BrokerId, Instant>>,
}

impl RecentlyFenced {
    /// Records which brokers were fenced or unfenced between two images, for any reason.
    pub fn update(&self, now: Instant, before: &ClusterImage, after: &ClusterImage, delta: &Delta) {
        let is_live = |image: &ClusterImage, id| image.broker(id).is_some_and(|broker| !broker.fenced);
        let mut since = self.since.borrow_mut();
        for id in &delta.brokers {
            if is_live(after, *id) || after.broker(*id).is_none() {
                since.remove(id);
            } else if is_live(before, *id) {
                since.insert(*id, now);
            }
        }
    }

    pub fn is_recent(&self, now: Instant, broker: BrokerId) -> bool {
        let since = self.since.borrow();
        since
            .get(&broker)
            .is_some_and(|since| now.saturating_since(*since) < LISTED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use metadata::record::{Record, RegisterBrokerRecord, UnregisterBrokerRecord};
    use types::BrokerEpoch;

    use super::*;

    const BROKER: BrokerId = BrokerId(2);

    struct Following {
        recently_fenced: RecentlyFenced,
        image: ClusterImage,
    }

    impl Following {
        fn begin() -> Following {
            Following {
                recently_fenced: RecentlyFenced::default(),
                image: ClusterImage::empty("cluster"),
            }
        }

        fn apply(&mut self, now: Instant, record: impl Into<Record>) {
            let (image, delta) = self.image.apply(&[record.into()]).unwrap();
            self.recently_fenced.update(now, &self.image, &image, &delta);
            self.image = image;
        }
    }

    fn registered(epoch: i64, fenced: bool) -> RegisterBrokerRecord {
        RegisterBrokerRecord {
            broker_id: BROKER,
            broker_epoch: BrokerEpoch(epoch),
            fenced,
            ..RegisterBrokerRecord::default()
        }
    }

    /// Breaks in production: librdkafka's producers stop for up to a second when a broker dies, or clients
    /// get the address of a broker that died long ago.
    #[test]
    fn a_fenced_broker_is_recent_for_a_while() {
        let start = Instant::default();
        let mut following = Following::begin();
        following.apply(start, registered(1, true));
        assert!(
            !following.recently_fenced.is_recent(start, BROKER),
            "it was never there"
        );
        following.apply(start, registered(2, false));
        assert!(!following.recently_fenced.is_recent(start, BROKER));
        following.apply(start, registered(3, true));
        assert!(following.recently_fenced.is_recent(start, BROKER));
        // it registers again and is still fenced: that is not a second departure
        let later = start + LISTED_FOR / 2;
        following.apply(later, registered(4, true));
        assert!(following.recently_fenced.is_recent(later, BROKER));
        assert!(!following.recently_fenced.is_recent(start + LISTED_FOR, BROKER));
    }

    /// Breaks in production: a broker that was unregistered, or is back, counts as one that has just died.
    #[test]
    fn an_unfenced_or_unregistered_broker_is_not_recent() {
        let now = Instant::default();
        let mut following = Following::begin();
        following.apply(now, registered(1, false));
        following.apply(now, registered(2, true));
        following.apply(now, registered(3, false));
        assert!(!following.recently_fenced.is_recent(now, BROKER));
        following.apply(now, registered(4, true));
        let gone = UnregisterBrokerRecord {
            broker_id: BROKER,
            broker_epoch: BrokerEpoch(4),
            ..UnregisterBrokerRecord::default()
        };
        following.apply(now, gone);
        assert!(!following.recently_fenced.is_recent(now, BROKER));
    }
}
