//! The ISR changes that the leaders of a shard have requested.
//!
//! The shard keeps them, because a log can close, move or fail before the controller's decision arrives. Its leader must still count the
//! requested members afterwards: see [`engine::replica::Leader`].

use std::cell::RefCell;
use std::collections::BTreeMap;

use engine::replica::AlterIsr;
use reactor::sync::Notify;
use types::TopicIdPartition;

/// A change that has to be sent.
#[derive(Debug, PartialEq, Eq)]
pub struct UnsentIsr {
    pub key: TopicIdPartition,
    pub change: AlterIsr,
    pub is_repeated: bool,
}

/// At most one change per partition: a leader waits for the result before the next one.
#[derive(Default)]
pub struct IsrChanges {
    /// The changes that the controller may have made, or may still make.
    requested: RefCell<BTreeMap<TopicIdPartition, AlterIsr>>,
    /// With [`UnsentIsr::is_repeated`].
    unsent: RefCell<BTreeMap<TopicIdPartition, bool>>,
    added: Notify,
}

impl IsrChanges {
    pub fn want(&self, key: TopicIdPartition, change: AlterIsr) {
        self.requested.borrow_mut().insert(key, change);
        self.send(key, false);
    }

    pub fn requested(&self, key: &TopicIdPartition) -> Option<AlterIsr> {
        self.requested.borrow().get(key).cloned()
    }

    /// Waits until a change has to be sent.
    pub async fn wanted(&self) {
        self.added.notified().await;
    }

    /// Takes up to `max` changes to send.
    pub fn take_unsent(&self, max: usize) -> Vec<UnsentIsr> {
        let mut unsent = self.unsent.borrow_mut();
        let keys = std::iter::from_fn(|| unsent.pop_first());
        let changes = keys.filter_map(|(key, is_repeated)| {
            let change = self.requested(&key)?;
            Some(UnsentIsr {
                key,
                change,
                is_repeated,
            })
        });
        changes.take(max).collect()
    }

    /// The controller gave no decision. The change stays as it is: with a later broker epoch, it would admit a follower that has restarted
    /// without its records.
    pub fn send_again(&self, key: TopicIdPartition) {
        self.send(key, true);
    }

    fn send(&self, key: TopicIdPartition, is_repeated: bool) {
        self.unsent.borrow_mut().insert(key, is_repeated);
        self.added.notify_one();
    }

    /// The controller has not made this change, and will not make it.
    pub fn withdraw(&self, key: &TopicIdPartition, change: &AlterIsr) {
        let mut requested = self.requested.borrow_mut();
        if requested.get(key) == Some(change) {
            requested.remove(key);
        }
    }

    /// Forgets the changes whose outcome the metadata shows.
    pub fn retain(&self, is_undecided: impl Fn(&TopicIdPartition, &AlterIsr) -> bool) {
        let mut requested = self.requested.borrow_mut();
        requested.retain(|key, change| is_undecided(key, change));
    }
}

#[cfg(test)]
mod tests {
    use types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionId};
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: a leader stops waiting for a follower that the controller has added to the ISR.
    #[test]
    fn a_change_is_kept_until_its_own_refusal() {
        let (changes, key) = (
            IsrChanges::default(),
            TopicIdPartition::new(Uuid::from_u128(1), PartitionId(0)),
        );
        let [first, second] = [0, 1].map(|epoch| AlterIsr {
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(epoch),
            isr: vec![(BrokerId(1), BrokerEpoch(7))],
        });
        let unsent = |is_repeated| UnsentIsr {
            key,
            change: first.clone(),
            is_repeated,
        };
        changes.want(key, first.clone());
        assert_eq!(changes.take_unsent(9), [unsent(false)]);
        assert_eq!(changes.take_unsent(9), []);
        changes.send_again(key);
        assert_eq!(changes.take_unsent(9), [unsent(true)]);

        changes.want(key, second.clone());
        changes.withdraw(&key, &first);
        assert_eq!(changes.requested(&key), Some(second.clone()));
        changes.withdraw(&key, &second);
        assert_eq!(changes.take_unsent(9), []);
    }
}
