//! The fetch sessions that name partitions of this shard, by the name of their fetcher.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use types::TopicIdPartition;

use super::followed_partitions::{FetcherName, FollowedPartitions, FollowerSignals, SessionFacts};
use crate::partition::{Follower, Partition};

/// Fetchers that one shard serves. A guess: 256 brokers with 128 shards, and two connections for each.
const FOLLOWERS_MAX: usize = 65_536;

/// All fetchers that fetch partitions of this shard.
#[derive(Default)]
pub struct Followers {
    by_fetcher: RefCell<HashMap<FetcherName, Rc<FollowedPartitions>>>,
}

impl Followers {
    fn all(&self) -> Vec<Rc<FollowedPartitions>> {
        self.by_fetcher.borrow().values().cloned().collect()
    }

    pub fn get(&self, name: &FetcherName, session_id: i32) -> Option<Rc<FollowedPartitions>> {
        let fetchers = self.by_fetcher.borrow();
        fetchers
            .get(name)
            .filter(|followed| followed.session_id == session_id)
            .cloned()
    }

    /// Begins a session. It replaces the fetcher's previous one.
    pub fn begin(
        &self,
        shard: usize,
        name: &FetcherName,
        session: SessionFacts,
        signals: Arc<FollowerSignals>,
        sends_watermarks_at_once: bool,
    ) {
        let followed = FollowedPartitions::new(shard, name, session, signals, sends_watermarks_at_once);
        let mut fetchers = self.by_fetcher.borrow_mut();
        if fetchers.len() >= FOLLOWERS_MAX
            && let Some(any) = fetchers.keys().find(|known| *known != name).cloned()
            && let Some(evicted) = fetchers.remove(&any)
        {
            evicted.close();
        }
        let before = fetchers.insert(name.clone(), followed);
        if let Some(before) = before {
            before.close();
        }
    }

    /// The log of a partition that this broker leads was opened: passes the known positions of its followers
    /// to it.
    pub fn attach(&self, partition: &Partition) {
        let key = partition.id;
        for followed in self.all() {
            followed.attach(&key, partition);
        }
    }

    /// Another broker leads the partition. Its followers here get their last answers: see `leader_transfer`.
    pub fn leadership_lost(&self, key: &TopicIdPartition) {
        for followed in self.by_fetcher.borrow().values() {
            followed.records_available(key);
        }
    }

    /// The cluster image has changed: the held partitions can be checked again.
    pub fn metadata_changed(&self) {
        for followed in self.all() {
            followed.metadata_changed();
        }
    }
}
