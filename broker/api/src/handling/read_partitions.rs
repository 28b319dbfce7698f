//! Reads the partitions of one fetch on their shards, and waits if there are too few records.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::log::ReadFrom;
use net::connection::ConnectionContext;
use reactor::Instant;
use shard::fetch::division::divide;
use shard::fetch::read::{FetchBounds, PartitionRead, read_here};
use shard::fetch::session::{FetchKey, FetchSpec};
use shard::partition::{FetchWaiter, Partition};
use shard::{Shard, ShardGone, scatter};
use types::{ErrorCode, Offset, TopicIdPartition};

/// A partition to read, or the error for it.
pub type Target = (Result<TopicIdPartition, ErrorCode>, FetchSpec);

/// Memory that a waiting fetch keeps for a partition: its entries in the plan and in the targets, and one in the partition's list of
/// waiters. That list grows by doubling, and up to half of it are fetches that have ended.
const IDLE_ENTRY_BYTES: usize =
    size_of::<(FetchKey, FetchSpec)>() + size_of::<Target>() + 4 * size_of::<Arc<FetchWaiter>>();
/// A fetch that finds no memory to wait in is answered at once. The next one of its client begins after this time.
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Reads all `targets`. If they have less than `min_bytes` and no result is urgent, waits up to `max_wait`
/// for more and reads again. Results are in the order of `targets`. They have at most `max_bytes`, unless the
/// first batch is larger.
///
/// A fetch that would be empty while a download runs waits for it, up to `remote.fetch.max.wait.ms` after its start (KIP-1018).
/// Otherwise a client that does not want to wait for new records would poll for old ones.
pub async fn read(
    shard: &Rc<Shard>,
    connection: &ConnectionContext,
    targets: &[Target],
    bounds: FetchBounds,
) -> Result<Vec<PartitionRead>, ShardGone> {
    let began = shard.node.remote.is_some().then(reactor::now);
    let reads = read_or_wait(shard, connection, targets, &bounds).await?;
    let has_news = |read: &PartitionRead| read.bytes > 0 || read.is_urgent();
    let is_due = |_: &Instant| reads.iter().any(PartitionRead::is_loading) && !reads.iter().any(has_news);
    let Some(began) = began.filter(is_due) else {
        return Ok(reads);
    };
    let deadline = began + Duration::from_millis(shard.dynamic().remote_fetch_max_wait_ms);
    let bounds = FetchBounds {
        min_bytes: 1,
        max_wait: deadline.saturating_since(reactor::now()),
        ..bounds
    };
    if bounds.max_wait.is_zero() {
        return Ok(reads);
    }
    // boxed: rare, and it would double the size of every fetch's future
    Box::pin(read_or_wait(shard, connection, targets, &bounds)).await
}

/// The second read is the answer, however small. Two partitions may have enough together while only one fits
/// into `max_bytes`. Repeating until there were enough would then never end, and block other tasks.
async fn read_or_wait(
    shard: &Rc<Shard>,
    connection: &ConnectionContext,
    targets: &[Target],
    bounds: &FetchBounds,
) -> Result<Vec<PartitionRead>, ShardGone> {
    let wanted_bytes = bounds.wanted_bytes();
    if wanted_bytes == 0 || bounds.max_wait.is_zero() || targets.is_empty() {
        return read_once(shard, targets, bounds, None).await;
    }
    let deadline = reactor::now() + bounds.max_wait;
    let (waiter, woken) = FetchWaiter::new(wanted_bytes);
    let mut reads = read_once(shard, targets, bounds, Some(waiter.clone())).await?;
    let found: i64 = reads.iter().map(|read| i64::from(read.bytes)).sum();
    let mut idle = None;
    if found < wanted_bytes && !reads.iter().any(PartitionRead::is_urgent) {
        idle = connection.memory.idle(targets.len() * IDLE_ENTRY_BYTES);
        if idle.is_none() {
            connection.throttle.delay(POLL_EVERY.min(bounds.max_wait));
        }
    }
    let Some(idle) = idle else {
        let withheld = reads.iter_mut().filter(|read| read.is_withheld);
        withheld.for_each(PartitionRead::withhold);
        return Ok(reads);
    };
    drop(reads); // their records would stay in memory for as long as the client wants to wait
    {
        let _waiting = Waiting::new(shard);
        let _woken_or_late = reactor::timeout(deadline.saturating_since(reactor::now()), woken).await;
    }
    idle.end().await;
    read_once(shard, targets, bounds, None).await
}

/// Counts a waiting fetch until it ends, or is dropped because the client disconnected.
struct Waiting<'a>(&'a Cell<u64>);

impl Waiting<'_> {
    fn new(shard: &Shard) -> Waiting<'_> {
        let count = &shard.metrics.fetches_waiting;
        count.set(count.get() + 1);
        Waiting(count)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

async fn read_once(
    shard: &Rc<Shard>,
    targets: &[Target],
    bounds: &FetchBounds,
    waiter: Option<Arc<FetchWaiter>>,
) -> Result<Vec<PartitionRead>, ShardGone> {
    let asked = targets
        .iter()
        .filter_map(|(key, spec)| key.as_ref().ok().map(|key| (*key, *spec)));
    let items = asked
        .map(|(key, spec)| (key, (spec, bounds.clone(), waiter.clone())))
        .collect();
    let mut done = scatter(shard, items, read_partition).await?.into_iter();
    let mut reads = Vec::with_capacity(targets.len());
    for (key, _) in targets {
        reads.push(match key {
            Ok(_) => done.next().ok_or(ShardGone)?,
            Err(code) => PartitionRead::refused(*code),
        });
    }
    divide(&mut reads, bounds.max_bytes);
    Ok(reads)
}

type Ask = (FetchSpec, FetchBounds, Option<Arc<FetchWaiter>>);

/// Pages fetched for one read before the shard itself waits for the disk. An index and a header need a few.
/// More are needed only if the page cache is too small to keep them.
const ABSENT_MAX: u32 = 32;

async fn read_partition(
    shard: Rc<Shard>,
    key: TopicIdPartition,
    (spec, bounds, waiter): Ask,
) -> PartitionRead {
    let mut tries = 0;
    loop {
        let partition = match shard.replica_to_read(&key).await {
            Ok(partition) => partition,
            Err(code) => return PartitionRead::refused(code),
        };
        let closer = bounds
            .rack
            .as_deref()
            .and_then(|rack| closest_replica(&shard, &partition, rack, Offset(spec.fetch_offset)));
        let read_from = if tries < ABSENT_MAX {
            ReadFrom::Memory
        } else {
            ReadFrom::Disk
        };
        let tier = shard.remote_tier_for(&bounds.reader, &partition, Offset(spec.fetch_offset));
        match read_here(
            &partition,
            &spec,
            &bounds,
            waiter.clone(),
            closer,
            read_from,
            tier,
        ) {
            Ok(read) => return read,
            // boxed: rare, and large if hundreds of partitions are read at once
            Err(absent) => Box::pin(absent.fetch()).await,
        }
        tries += 1;
    }
}

/// The replica from which a client in `rack` should read, if not the leader: an in-sync replica in that rack
/// that has the offset. Of several, the one with the highest offset. Like Kafka's RackAwareReplicaSelector.
fn closest_replica(shard: &Shard, partition: &Partition, rack: &str, offset: Offset) -> Option<i32> {
    if shard.node.config.rack.as_deref() == Some(rack) {
        return None;
    }
    let image = shard.image();
    let is_near = |id: i32| {
        let broker = image.broker(types::BrokerId(id));
        broker.is_some_and(|broker| broker.is_active() && broker.rack.as_deref() == Some(rack))
    };
    let furthest = partition.leading(|leader| {
        let near = leader.followers().filter(|follower| {
            follower.is_in_sync
                && follower.offset.is_some_and(|end| end >= offset)
                && follower.log_start.is_some_and(|start| start <= offset)
                && is_near(follower.id.0)
        });
        near.max_by_key(|follower| follower.offset)
            .map(|follower| follower.id.0)
    });
    furthest.flatten()
}
