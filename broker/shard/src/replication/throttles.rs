//! Lets the moves of a shard wait for the broker's throttles, and decides which throttle applies to a replica.
//!
//! The moves of one shard wait in a line, and only the first one asks the broker's queue. So shards take turns, and so do the
//! partitions of each shard.
//!
//! As in Kafka, the bytes of in-sync replicas count for Kafka's throttles, although these replicas never wait. The balancer's rate
//! charges only a backlog.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use engine::replica::Growth;
use node::throttles::{Grant, Lane};
use reactor::Instant;
use reactor::sync::Budget;
use types::{BrokerId, TopicIdPartition};

use crate::partition::Partition;
use crate::shard::Shard;

/// The state of one shard for the broker's throttles.
#[derive(Default)]
pub struct Throttles {
    lines: [Line; Lane::COUNT],
    /// For each replica that the balancer adds to a partition which this shard leads.
    pub(super) growth: RefCell<BTreeMap<(TopicIdPartition, BrokerId), Growth>>,
}

/// The moves that wait for one lane.
struct Line {
    first: Budget,
    /// When the first move in the line asks again.
    asks_at: Cell<Instant>,
}

impl Default for Line {
    fn default() -> Line {
        Line {
            first: Budget::new(1),
            asks_at: Cell::default(),
        }
    }
}

/// How often a waiting move checks whether its throttle still applies, and at which rate.
const CHECK_EVERY: Duration = Duration::from_millis(250);

impl Throttles {
    /// Forgets the replicas that the balancer no longer adds.
    pub(crate) fn retain_growth(&self, is_copying: impl Fn(&TopicIdPartition, BrokerId) -> bool) {
        self.growth
            .borrow_mut()
            .retain(|(key, replica), _| is_copying(key, *replica));
    }
}

impl Shard {
    /// Waits for the permission to copy a piece. Returns `None` if `is_throttled` becomes false meanwhile.
    pub(crate) async fn await_grant(&self, lane: Lane, is_throttled: impl Fn() -> bool) -> Option<Grant> {
        let mut grant = pin!(self.grant(lane));
        loop {
            let granted = reactor::timeout(CHECK_EVERY, grant.as_mut()).await.ok();
            if granted.is_some() || !is_throttled() {
                return granted;
            }
        }
    }

    async fn grant(&self, lane: Lane) -> Grant {
        let line = &self.replication.throttles.lines[lane as usize];
        let _first = line.first.reserve(1).await;
        let ticket = self.node.throttles.ticket(lane, self.id().0);
        loop {
            let now = reactor::now();
            match ticket.ask(now, self.rate_of(lane)) {
                Ok(grant) => return grant,
                Err(at) => line.asks_at.set(at.min(now + CHECK_EVERY)),
            }
            reactor::sleep_until(line.asks_at.get()).await;
        }
    }

    /// Charges bytes that have passed. Drop their [`Grant`] first. `is_bound` is false for bytes that did not have to wait.
    pub(crate) fn charge(&self, lane: Lane, bytes: u64, is_bound: bool) {
        self.node
            .throttles
            .charge(lane, self.rate_of(lane), bytes, is_bound);
    }

    /// The throttle for records that this leader sends to a follower.
    pub(super) fn sending_lane(&self, partition: &Partition, follower: BrokerId) -> Option<Lane> {
        let is_listed = partition.is_leader_throttled(self.node.id);
        let is_marked = self.marks.is_copying(&partition.id, follower);
        self.slower_lane(
            is_listed.then_some(Lane::Leader),
            is_marked.then_some(Lane::BalanceOut),
        )
    }

    /// The throttle for records that this follower fetches. `partition` is `None` while the log is closed.
    pub(super) fn fetching_lane(
        &self,
        key: &TopicIdPartition,
        partition: Option<&Partition>,
    ) -> Option<Lane> {
        let is_listed = partition.is_some_and(|partition| partition.is_follower_throttled(self.node.id));
        let is_marked = self.marks.is_copying(key, self.node.id);
        self.slower_lane(
            is_listed.then_some(Lane::Follower),
            is_marked.then_some(Lane::BalanceIn),
        )
    }

    /// An operator's throttle also binds a move of the balancer, if its rate is lower.
    #[inline]
    fn slower_lane(&self, listed: Option<Lane>, marked: Option<Lane>) -> Option<Lane> {
        let limit = || marked.map_or(Lane::UNLIMITED, |marked| self.rate_of(marked));
        listed.filter(|listed| self.rate_of(*listed) < limit()).or(marked)
    }
}

/// The partitions of one fetch session that wait for a throttle, or have a grant for their next piece.
#[derive(Default)]
pub(super) struct Turns(RefCell<BTreeMap<TopicIdPartition, Turn>>);

enum Turn {
    Waiting(Lane),
    Granted(Grant),
}

impl Turns {
    /// The partition waits from the first poll on. Afterwards it has a grant, unless its turn has ended or `is_throttled` is false.
    pub(super) async fn wait(
        &self,
        shard: &Shard,
        key: TopicIdPartition,
        lane: Lane,
        is_throttled: impl Fn() -> bool,
    ) {
        self.0.borrow_mut().insert(key, Turn::Waiting(lane));
        let granted = shard
            .await_grant(lane, || self.is_waiting(&key) && is_throttled())
            .await;
        if self.is_waiting(&key) {
            match granted {
                Some(grant) => drop(self.0.borrow_mut().insert(key, Turn::Granted(grant))),
                None => self.end(&key),
            }
        }
    }

    pub(super) fn is_waiting(&self, key: &TopicIdPartition) -> bool {
        matches!(self.0.borrow().get(key), Some(Turn::Waiting(_)))
    }

    pub(super) fn granted_bytes(&self, key: &TopicIdPartition) -> Option<u32> {
        match self.0.borrow().get(key)? {
            Turn::Waiting(_) => None,
            Turn::Granted(grant) => Some(grant.bytes()),
        }
    }

    /// Ends the partition's wait, or returns its grant to the throttle.
    pub(super) fn end(&self, key: &TopicIdPartition) {
        self.0.borrow_mut().remove(key);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// The earliest time at which a waiting partition may get its grant.
    pub(super) fn next_grant_at(&self, shard: &Shard) -> Option<Instant> {
        let asks_at = |turn: &Turn| match turn {
            Turn::Waiting(lane) => Some(shard.replication.throttles.lines[*lane as usize].asks_at.get()),
            Turn::Granted(_) => None,
        };
        self.0.borrow().values().filter_map(asks_at).min()
    }
}
