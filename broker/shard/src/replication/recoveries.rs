//! Partitions whose leader must consult the bucket before it serves. `tiering::recovery` does that work.

use std::cell::RefCell;
use std::collections::VecDeque;

use reactor::sync::Notify;
use types::{LeaderEpoch, TopicIdPartition};

/// The queue has an entry for each change of a recovering partition. Its reader empties it without waiting for anything else.
#[derive(Default)]
pub struct Recoveries {
    wanted: RefCell<VecDeque<(TopicIdPartition, LeaderEpoch)>>,
    added: Notify,
}

impl Recoveries {
    pub fn want(&self, key: TopicIdPartition, epoch: LeaderEpoch) {
        self.wanted.borrow_mut().push_back((key, epoch));
        self.added.notify_one();
    }

    pub async fn next(&self) -> (TopicIdPartition, LeaderEpoch) {
        loop {
            if let Some(wanted) = self.wanted.borrow_mut().pop_front() {
                return wanted;
            }
            self.added.notified().await;
        }
    }
}
