//! ISR changes that the leaders of a shard want to make.

use std::cell::RefCell;
use std::collections::HashMap;

use engine::replica::AlterIsr;
use reactor::sync::Notify;
use types::TopicIdPartition;

/// At most one change per partition: a leader waits for the result before the next one.
#[derive(Default)]
pub struct IsrChanges {
    wanted: RefCell<HashMap<TopicIdPartition, AlterIsr>>,
    added: Notify,
}

impl IsrChanges {
    pub fn want(&self, key: TopicIdPartition, change: AlterIsr) {
        self.wanted.borrow_mut().insert(key, change);
        self.added.notify_one();
    }

    /// Waits until a leader wants a change.
    pub async fn wanted(&self) {
        self.added.notified().await;
    }

    /// Takes up to `max` changes.
    pub fn take(&self, max: usize) -> Vec<(TopicIdPartition, AlterIsr)> {
        let mut wanted = self.wanted.borrow_mut();
        let keys: Vec<TopicIdPartition> = wanted.keys().take(max).copied().collect();
        let taken = keys.into_iter().filter_map(|key| wanted.remove_entry(&key));
        taken.collect()
    }
}
