//! Throttles the replication of partitions that move to other brokers, so that bandwidth is left for clients.
//! The rates are this broker's `leader.replication.throttled.rate` and `follower.replication.throttled.rate`.
//! Each shard gets an equal share. They apply to the replicas that the topics name.
//!
//! As in Kafka, only replicas outside the ISR wait. Bytes of in-sync replicas count too, so in-sync replicas
//! have priority.

use std::cell::RefCell;
use std::time::Duration;

use engine::replica::Throttle;
use reactor::Instant;
use types::{BrokerId, Offset, TopicIdPartition};

use crate::partition::Partition;
use crate::shard::Shard;

/// The throttles of one shard.
#[derive(Default)]
pub struct Throttles {
    /// For bytes sent to followers.
    leader: Lane,
    /// For bytes fetched from leaders.
    follower: Lane,
}

/// The throttle of one direction. Created at the first use: usually nothing is throttled.
#[derive(Default)]
struct Lane(RefCell<Option<Throttle>>);

/// Longest wait before a throttle is checked again: its rate may have changed or been removed.
const CHECK_AFTER: Duration = Duration::from_secs(1);

impl Lane {
    fn with<T>(&self, now: Instant, rate: u64, ask: impl FnOnce(&mut Throttle) -> T) -> T {
        let mut throttle = self.0.borrow_mut();
        let throttle = throttle.get_or_insert_with(|| Throttle::new(now, rate));
        if throttle.bytes_per_second() != rate {
            throttle.set_rate(now, rate);
        }
        ask(throttle)
    }

    /// `None`: not throttled now.
    fn throttled_until(&self, now: Instant, rate: u64) -> Option<Instant> {
        self.with(now, rate, |throttle| {
            let latest = now + CHECK_AFTER;
            let opens = throttle.opens_at(now).map_or(latest, |opens| opens.min(latest));
            (opens > now).then_some(opens)
        })
    }
}

impl Shard {
    /// How long a follower must wait for records of a partition that this broker leads. `None`: it need not
    /// wait.
    pub(super) fn sends_not_before(&self, partition: &Partition, follower: BrokerId) -> Option<Instant> {
        if !self.is_leader_throttled(partition) {
            return None;
        }
        if is_in_sync(partition, follower) {
            return None;
        }
        let throttles = &self.replication.throttles;
        throttles
            .leader
            .throttled_until(reactor::now(), self.leader_rate())
    }

    /// Counts bytes sent to a follower.
    pub(super) fn sent(&self, partition: &Partition, follower: BrokerId, bytes: u32) {
        if bytes == 0 || !self.is_leader_throttled(partition) {
            return;
        }
        let now = reactor::now();
        let is_bound = !is_in_sync(partition, follower);
        self.replication
            .throttles
            .leader
            .with(now, self.leader_rate(), |throttle| {
                throttle.charge(now, bytes.into(), is_bound)
            });
    }

    /// Counts bytes that this shard fetched from a leader. Returns until when it must not fetch more; `None`:
    /// it may.
    pub(super) fn copies_not_before(
        &self,
        partition: &Partition,
        bytes: usize,
        high_watermark: Offset,
    ) -> Option<Instant> {
        if bytes == 0 || !self.is_follower_throttled(partition) {
            return None;
        }
        let (now, rate) = (reactor::now(), self.follower_rate());
        let lane = &self.replication.throttles.follower;
        let is_behind = partition.log.end_offset() < high_watermark;
        lane.with(now, rate, |throttle| {
            throttle.charge(now, bytes as u64, is_behind)
        });
        if is_behind {
            lane.throttled_until(now, rate)
        } else {
            None
        }
    }

    /// The same for a replica that has waited.
    pub(super) fn copying_throttled_until(&self, key: &TopicIdPartition) -> Option<Instant> {
        let partition = self.partitions.opened(key)?;
        if !self.is_follower_throttled(&partition) {
            return None;
        }
        let lane = &self.replication.throttles.follower;
        lane.throttled_until(reactor::now(), self.follower_rate())
    }

    fn is_follower_throttled(&self, partition: &Partition) -> bool {
        let index = partition.id.partition;
        let config = partition.config();
        config.follower_throttled.contains(index, self.node.id)
    }

    fn is_leader_throttled(&self, partition: &Partition) -> bool {
        let index = partition.id.partition;
        partition.config().leader_throttled.contains(index, self.node.id)
    }

    fn leader_rate(&self) -> u64 {
        self.share_of(self.dynamic().leader_throttled_bytes_per_second)
    }

    fn follower_rate(&self) -> u64 {
        self.share_of(self.dynamic().follower_throttled_bytes_per_second)
    }

    /// This shard's share of the broker's rate, rounded up so that it is never 0.
    fn share_of(&self, bytes_per_second: u64) -> u64 {
        bytes_per_second.div_ceil(self.router.shard_count().max(1) as u64)
    }
}

fn is_in_sync(partition: &Partition, follower: BrokerId) -> bool {
    let found = partition.leading(|leader| {
        let mut followers = leader.followers();
        followers.any(|view| view.id == follower && view.is_in_sync)
    });
    found == Some(true)
}
