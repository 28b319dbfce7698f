//! Charges what a throttled follower has fetched, and keeps it out of the fetch session until its next turn.

use std::rc::Rc;

use node::throttles::Lane;
use types::{Offset, TopicIdPartition};

use super::fetchers::Fetcher;
use crate::partition::Partition;
use crate::shard::Shard;

/// The size of the records in a response for one partition.
#[derive(Clone, Copy, Default)]
pub(super) struct ResponseSize {
    pub(super) bytes: usize,
    /// See [`net::fetch::ReplicaFetchedPartition::growth_bytes`].
    pub(super) growth_bytes: u32,
}

/// Call it after the records are on disk. `high_watermark` is that of the response.
#[inline]
pub(super) fn charge(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    partition: &Partition,
    size: ResponseSize,
    high_watermark: Offset,
) {
    if size.bytes == 0 {
        return;
    }
    let key = partition.id;
    let Some(lane) = shard.fetching_lane(&key, Some(partition)) else {
        if !fetcher.turns.is_empty() {
            fetcher.turns.end(&key);
        }
        return;
    };
    let free_bytes = if lane == Lane::BalanceIn {
        size.growth_bytes
    } else {
        0
    };
    let bytes = (size.bytes as u64).saturating_sub(free_bytes.into());
    let is_behind = partition.log.end_offset() < high_watermark;
    // The response had no backlog, so the grant is still unused.
    if is_behind && bytes == 0 {
        return;
    }
    fetcher.turns.end(&key);
    shard.charge(lane, bytes, is_behind || lane == Lane::BalanceIn);
    if is_behind {
        await_turn(shard, fetcher, key, lane, |_| ());
    }
}

/// Lets a new replica of the balancer wait until the broker has no debt. Otherwise partitions that fit into their first response would
/// never wait. It keeps no grant, because an empty partition gets no response that would return it.
pub(super) fn admit(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, key: TopicIdPartition) {
    if let Some(lane) = shard.fetching_lane(&key, None) {
        await_turn(shard, fetcher, key, lane, move |fetcher| fetcher.turns.end(&key));
    }
}

/// If the throttle is open, the turn comes within this call, and the partition stays in the session.
fn await_turn(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    key: TopicIdPartition,
    lane: Lane,
    then: impl FnOnce(&Fetcher) + 'static,
) {
    let (shard, fetcher) = (shard.clone(), fetcher.clone());
    let Some(number) = fetcher.number_of(&key) else {
        return;
    };
    reactor::spawn_now(Box::pin(async move {
        let is_throttled = || {
            shard
                .fetching_lane(&key, shard.partitions.opened(&key).as_deref())
                .is_some()
        };
        fetcher.turns.wait(&shard, key, lane, is_throttled).await;
        if fetcher.number_of(&key) == Some(number) {
            then(&fetcher);
        }
        fetcher.mark_changed(&key);
        fetcher.wake.notify_one();
    }));
}
