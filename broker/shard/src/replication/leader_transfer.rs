//! A change of leader while the old one lives loses no acknowledged record, also with `acks=1` (invariant 26).
//!
//! Timeline of the loss otherwise: the old leader acknowledges records after its own fsync. The controller elects a follower before that
//! has fetched them. The old leader follows it, and truncates them.
//!
//! | replica | after the election | until |
//! |---|---|---|
//! | old leader | serves its *tail*, the records that only it may have, and then answers FENCED_LEADER_EPOCH | the new leader has fsynced the tail |
//! | new leader | keeps following in the old epoch | it gets that error, its fetches fail, or the old leader is fenced |
//!
//! For all other rules, this is the same as an image that reaches the new leader late.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use engine::planted::{self, Bug};
use metadata::controller::{mirror_mark, transfers_leadership};
use metadata::image::{ClusterImage, TopicImage};
use reactor::Instant;
use reactor::sync::Notify;
use types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicIdPartition};

use super::fetchers::FetchProgress;
use super::follower_position::Position;
use crate::shard::{Shard, apply_newest_image};

/// Writes win after this time. With the seconds that it takes to find an impaired leader, it stays within the 15 s of invariant 25.
const TIMEOUT: Duration = Duration::from_secs(8);
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// The transfers of one shard's partitions. Ordered, so that a seed of the simulation repeats.
#[derive(Default)]
pub struct LeaderTransfers {
    incoming: RefCell<BTreeMap<TopicIdPartition, Incoming>>,
    tails: RefCell<BTreeMap<TopicIdPartition, Tail>>,
    changed: Notify,
}

/// This replica was elected, and still follows the old leader.
#[derive(Clone, Copy)]
struct Incoming {
    from: BrokerId,
    registration: BrokerEpoch,
    followed_epoch: LeaderEpoch,
    deadline: Instant,
}

/// This replica has led, and its successor may lack acknowledged records below `end`.
#[derive(Clone, Copy)]
struct Tail {
    end: Offset,
    deadline: Instant,
    is_fetched: bool,
}

/// The answer to a fetch that names the epoch of a former leadership.
pub(super) enum FormerLeader {
    ServesUpTo(Offset),
    Fenced,
}

impl LeaderTransfers {
    /// The epoch in which an elected replica still follows the old leader.
    pub(crate) fn followed_epoch(&self, key: &TopicIdPartition) -> Option<LeaderEpoch> {
        Some(self.incoming.borrow().get(key)?.followed_epoch)
    }

    /// Whether the log must stay for the new leader, although a reassignment may have removed the replica.
    pub(crate) fn has_tail(&self, key: &TopicIdPartition) -> bool {
        self.tails.borrow().contains_key(key)
    }

    /// The log is truncated, so it no longer has the records of its last leadership.
    pub(super) fn drop_tail(&self, key: &TopicIdPartition) {
        if let Some(tail) = self.tails.borrow_mut().get_mut(key) {
            tail.is_fetched = true;
        }
    }

    /// Checks the running transfers soon.
    pub(crate) fn wake(&self) {
        if !self.is_idle() {
            self.changed.notify_one();
        }
    }

    /// Waits until the new leaders have all tails, also those that this shard has yet to fetch and pass on.
    pub(crate) async fn tails_fetched(&self) {
        while !self.is_idle() {
            reactor::sleep(CHECK_EVERY).await;
        }
    }

    fn is_idle(&self) -> bool {
        self.incoming.borrow().is_empty() && self.tails.borrow().is_empty()
    }
}

/// Starts this broker's part of a transfer, if the image has changed the partition's leader. Call it before the replica changes its role.
pub(crate) fn begin(shard: &Shard, before: &ClusterImage, topic: &TopicImage, key: TopicIdPartition) {
    let (image, own) = (shard.image(), shard.node.id);
    let (Some(old), Some(new)) = (
        before.partition(key.topic_id, key.partition),
        topic.partitions.get(&key.partition),
    ) else {
        return;
    };
    let (Some(from), Some(to)) = (old.leader, new.leader) else {
        return;
    };
    let Some(registration) = before.broker(from).map(|broker| broker.epoch) else {
        return;
    };
    let is_transfer = from != to
        && (own == from || own == to)
        && is_serving(&image, from, registration)
        && [from, to].iter().all(|id| transfers_leadership(&image, *id))
        && takes_producers(&image, topic);
    if !is_transfer || planted::is(Bug::TailNotTransferred) {
        return;
    }
    let transfers = &shard.replication.transfers;
    if own == from {
        if let Some(end) = shard.partitions.unreplicated_end(&key) {
            keep_tail(transfers, key, end);
        }
    } else if shard.replication.fetchers.progress(&key, from) != FetchProgress::Ended {
        let incoming = Incoming {
            from,
            registration,
            followed_epoch: old.leader_epoch,
            deadline: reactor::now() + TIMEOUT,
        };
        transfers.incoming.borrow_mut().entry(key).or_insert(incoming);
    }
}

fn keep_tail(transfers: &LeaderTransfers, key: TopicIdPartition, end: Offset) {
    let tail = Tail {
        end,
        deadline: reactor::now() + TIMEOUT,
        is_fetched: false,
    };
    transfers.tails.borrow_mut().insert(key, tail);
}

/// Coordinators and mirrors wait for all in-sync replicas, so they leave no tail.
fn takes_producers(image: &ClusterImage, topic: &TopicImage) -> bool {
    !topic.is_internal() && mirror_mark(image, &topic.name).is_none_or(|mark| !mark.phase.is_read_only())
}

/// A controlled shutdown ends with a fence, and the process then still serves its tails.
fn is_serving(image: &ClusterImage, id: BrokerId, registration: BrokerEpoch) -> bool {
    image.broker(id).is_some_and(|broker| {
        broker.epoch == registration && (!broker.fenced || broker.in_controlled_shutdown)
    })
}

/// `None`: the fetch waits until both brokers have the same metadata.
pub(super) fn answer(
    shard: &Shard,
    key: &TopicIdPartition,
    follower: BrokerId,
    position: &Position,
) -> Option<FormerLeader> {
    let (image, transfers) = (shard.image(), &shard.replication.transfers);
    let partition = image.partition(key.topic_id, key.partition)?;
    let epoch = LeaderEpoch(position.leader_epoch);
    // An earlier release would open a closed log for the error.
    let is_former = partition.leader != Some(shard.node.id)
        && epoch < partition.leader_epoch
        && transfers_leadership(&image, follower);
    // This replica was elected and deposed, and is still fetching the tail that it has to pass on.
    let lacks_tail = transfers
        .followed_epoch(key)
        .is_some_and(|followed| followed < epoch);
    if !is_former || lacks_tail {
        return None;
    }
    // Brokers of release 0.6.0 skip leaders when they merge images, so the follower may name any former epoch.
    let mut tails = transfers.tails.borrow_mut();
    match tails.get_mut(key).filter(|tail| !tail.is_fetched) {
        Some(tail) if position.offset < tail.end.0 => return Some(FormerLeader::ServesUpTo(tail.end)),
        Some(tail) if partition.leader == Some(follower) => {
            tail.is_fetched = true;
            transfers.changed.notify_one();
        }
        Some(_) | None => {}
    }
    Some(FormerLeader::Fenced)
}

/// Ends transfers. Runs as long as the shard.
pub(super) async fn run(shard: Rc<Shard>) {
    let transfers = &shard.replication.transfers;
    loop {
        match transfers.is_idle() {
            true => transfers.changed.notified().await,
            false => drop(reactor::timeout(CHECK_EVERY, transfers.changed.notified()).await),
        }
        let ended = [end_incoming(&shard), end_tails(&shard)].concat();
        apply_newest_image(&shard, &ended);
    }
}

fn end_incoming(shard: &Shard) -> Vec<TopicIdPartition> {
    let (image, now, transfers) = (shard.image(), reactor::now(), &shard.replication.transfers);
    let (mut ended, mut given_up) = (Vec::new(), BTreeMap::<BrokerId, usize>::new());
    transfers.incoming.borrow_mut().retain(|key, incoming| {
        let partition = image.partition(key.topic_id, key.partition);
        let leader = partition.and_then(|partition| partition.leader);
        let is_wanted = leader.is_some_and(|leader| leader != incoming.from);
        let may_wait = now < incoming.deadline && is_serving(&image, incoming.from, incoming.registration);
        match shard.replication.fetchers.progress(key, incoming.from) {
            FetchProgress::Fetching if is_wanted && may_wait => return true,
            FetchProgress::Fetching | FetchProgress::Failed if is_wanted => {
                *given_up.entry(incoming.from).or_default() += 1;
            }
            FetchProgress::Fetching | FetchProgress::Failed | FetchProgress::Ended => {}
        }
        if is_wanted
            && leader != Some(shard.node.id)
            && let Some(opened) = shard.partitions.opened(key)
        {
            keep_tail(transfers, *key, opened.log.end_offset());
        }
        ended.push(*key);
        false
    });
    for (old_leader, partitions) in given_up {
        tracing::warn!(%old_leader, partitions, "cannot fetch from the old leader: recent records of acks=1 may be lost");
    }
    ended
}

fn end_tails(shard: &Shard) -> Vec<TopicIdPartition> {
    let (image, now) = (shard.image(), reactor::now());
    let mut ended = Vec::new();
    shard
        .replication
        .transfers
        .tails
        .borrow_mut()
        .retain(|key, tail| {
            let partition = image.partition(key.topic_id, key.partition);
            let leader = partition.and_then(|partition| partition.leader);
            let opened = shard.partitions.opened(key);
            let is_needed = !tail.is_fetched
                && now < tail.deadline
                && leader.is_some_and(|leader| leader != shard.node.id)
                && opened.is_none_or(|opened| opened.log.high_watermark() < tail.end);
            if !is_needed {
                ended.push(*key);
            }
            is_needed
        });
    ended
}
