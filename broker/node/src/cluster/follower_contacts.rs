//! Tells a leader that is cut off from one whose cluster merely has no controller.
//!
//! Neither has a session, so both serve only `acks=all` (invariant 14), which needs every in-sync follower. If one of those does not
//! fetch, the leader can serve nothing and cannot shrink the ISR. Its clients lose nothing by looking for another leader.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use metadata::image::PartitionImage;
use reactor::Instant;
use reactor::sync::lock;
use types::BrokerId;

use crate::Node;

/// A follower is silent after `replica.fetch.wait.max.ms` and this time. It is twice the longest pause before a follower connects again.
const SILENCE_MARGIN: Duration = Duration::from_secs(2);

/// The time of each follower's last fetch while this broker had no session.
#[derive(Debug, Default)]
pub struct FollowerContacts(Mutex<BTreeMap<BrokerId, Instant>>);

impl FollowerContacts {
    /// Call it only for registered brokers, which bounds the map.
    pub fn note_fetch(&self, now: Instant, follower: BrokerId) {
        lock(&self.0).insert(follower, now);
    }
}

/// The state of a broker whose session has expired some seconds ago.
#[derive(Debug)]
pub struct SessionLapse {
    own: BrokerId,
    fetching: Vec<BrokerId>,
}

impl SessionLapse {
    pub fn of(node: &Node) -> Option<SessionLapse> {
        let silence =
            Duration::from_millis(node.config.replication.fetch_wait_max_ms.into()) + SILENCE_MARGIN;
        let silence_ns = u64::try_from(silence.as_nanos()).unwrap_or(u64::MAX);
        let since = Instant::from_nanos(reactor::now().as_nanos().saturating_sub(silence_ns));
        if node.session.is_live(since) {
            return None;
        }
        let contacts = lock(&node.follower_contacts.0);
        let fetching = contacts.iter().filter(|(_, at)| **at >= since);
        Some(SessionLapse {
            own: node.id,
            fetching: fetching.map(|(follower, _)| *follower).collect(),
        })
    }

    /// Whether the image names this broker as the leader, although it cannot serve the partition.
    pub fn cuts_off(&self, partition: &PartitionImage) -> bool {
        let is_silent = |replica: &BrokerId| *replica != self.own && !self.fetching.contains(replica);
        partition.leader == Some(self.own) && partition.isr.iter().any(is_silent)
    }
}
