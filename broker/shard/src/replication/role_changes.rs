//! Partitions whose role may have changed. The copier of mirrors reads them, instead of all partitions of each image.

use std::cell::RefCell;
use std::collections::BTreeSet;

use reactor::sync::Notify;
use types::TopicIdPartition;

/// Records nothing until [`RoleChanges::watch`]. Then it has at most one entry for each partition.
#[derive(Default)]
pub struct RoleChanges {
    changed: RefCell<Option<BTreeSet<TopicIdPartition>>>,
    added: Notify,
}

impl RoleChanges {
    /// Records the changes from now on. The caller must keep calling [`RoleChanges::next`].
    pub fn watch(&self) {
        self.changed.borrow_mut().get_or_insert_default();
    }

    /// The replica was added or deleted, or has another leader, epoch, replicas or ISR.
    pub(crate) fn note(&self, key: TopicIdPartition) {
        if let Some(changed) = self.changed.borrow_mut().as_mut() {
            changed.insert(key);
            self.added.notify_one();
        }
    }

    /// Waits for a change, and returns all since the last call. Dropping the future loses none.
    pub async fn next(&self) -> BTreeSet<TopicIdPartition> {
        loop {
            let changed = self.changed.borrow_mut().as_mut().map(std::mem::take);
            if let Some(changed) = changed.filter(|changed| !changed.is_empty()) {
                return changed;
            }
            self.added.notified().await;
        }
    }
}
