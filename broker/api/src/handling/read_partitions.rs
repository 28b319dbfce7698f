//! Reads the partitions of one fetch on their shards, and waits if there are too few records.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::log::ReadFrom;
use futures_util::future::{Either, select};
use net::connection::ConnectionContext;
use reactor::{Instant, oneshot};
use shard::fetch::division::divide;
use shard::fetch::read::{EmptyRead, FetchBounds, PartitionRead, read_here};
use shard::fetch::session::{FetchKey, FetchSpec};
use shard::partition::{FetchWaiter, Partition};
use shard::{Shard, ShardGone, on_owner, scatter};
use types::{ErrorCode, Offset, TopicIdPartition};

/// A partition to read, or the error for it.
pub type Target = (Result<TopicIdPartition, ErrorCode>, FetchSpec);

/// Memory that a waiting fetch keeps for a partition: its entries in the plan and in the targets, its first result, and an entry in the
/// partition's list of waiters. That list grows by doubling, and up to half of it are fetches that have ended.
const IDLE_ENTRY_BYTES: usize = size_of::<(FetchKey, FetchSpec)>()
    + size_of::<Target>()
    + size_of::<Option<EmptyRead>>()
    + 4 * size_of::<Arc<FetchWaiter>>();
/// A fetch with more partitions waits on the shard of its connection, which accounts for the memory of its reads.
const MOVED_PARTITIONS_MAX: usize = 4;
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

async fn read_or_wait(
    shard: &Rc<Shard>,
    connection: &ConnectionContext,
    targets: &[Target],
    bounds: &FetchBounds,
) -> Result<Vec<PartitionRead>, ShardGone> {
    if bounds.wanted_bytes() == 0 || bounds.max_wait.is_zero() || targets.is_empty() {
        return read_once(shard, targets, bounds, None, &[]).await;
    }
    if let Some(key) = of_one_other_shard(shard, targets) {
        // So few partitions count as a part of the connection.
        let _idle = connection.memory.idle(0);
        // boxed: its future contains that of the lines below
        return Box::pin(wait_on_owner(shard, key, targets, bounds)).await;
    }
    let (mut reads, wait) = read_first(shard, targets, bounds).await?;
    let Some(wait) = wait else { return Ok(reads) };
    let Some(idle) = connection.memory.idle(targets.len() * IDLE_ENTRY_BYTES) else {
        connection.throttle.delay(POLL_EVERY.min(bounds.max_wait));
        withhold(&mut reads);
        return Ok(reads);
    };
    let unchanged = wait.for_changes(shard, targets, reads).await;
    idle.end().await;
    read_once(shard, targets, bounds, None, &unchanged).await
}

/// One of the partitions, if they are few, and another shard owns them all.
fn of_one_other_shard(shard: &Shard, targets: &[Target]) -> Option<TopicIdPartition> {
    if targets.len() > MOVED_PARTITIONS_MAX {
        return None;
    }
    let first = targets.first()?.0.ok()?;
    let owner = shard.owner(&first);
    let has_owner = |(key, _): &Target| key.is_ok_and(|key| shard.owner(&key) == owner);
    (owner != shard.id() && targets.iter().all(has_owner)).then_some(first)
}

/// Reads and waits on the shard that owns `key`. One shard then wakes the other twice for a fetch, instead of four times.
async fn wait_on_owner(
    shard: &Rc<Shard>,
    key: TopicIdPartition,
    targets: &[Target],
    bounds: &FetchBounds,
) -> Result<Vec<PartitionRead>, ShardGone> {
    // A client may ask for a wait of weeks, and then disconnect.
    let (_wanted, abandoned) = reactor::oneshot::<()>();
    let fetch = (targets.to_vec(), bounds.clone());
    let work = |shard, _, (targets, bounds): (Vec<Target>, FetchBounds)| async move {
        let (reads, wait) = read_first(&shard, &targets, &bounds).await?;
        let Some(wait) = wait else { return Ok(reads) };
        let unchanged = match select(pin!(wait.for_changes(&shard, &targets, reads)), abandoned).await {
            Either::Left((unchanged, _)) => unchanged,
            Either::Right(_) => return Ok(Vec::new()),
        };
        read_once(&shard, &targets, &bounds, None, &unchanged).await
    };
    on_owner(shard, key, fetch, work).await?
}

/// Without a wait, the results are the response.
async fn read_first(
    shard: &Rc<Shard>,
    targets: &[Target],
    bounds: &FetchBounds,
) -> Result<(Vec<PartitionRead>, Option<Wait>), ShardGone> {
    let deadline = reactor::now() + bounds.max_wait;
    let (waiter, woken) = FetchWaiter::new(bounds.wanted_bytes());
    let mut reads = read_once(shard, targets, bounds, Some(waiter.clone()), &[]).await?;
    let found: i64 = reads.iter().map(|read| i64::from(read.bytes)).sum();
    if found >= bounds.wanted_bytes() || reads.iter().any(PartitionRead::is_urgent) {
        withhold(&mut reads);
        return Ok((reads, None));
    }
    let wait = Wait {
        waiter,
        woken,
        deadline,
    };
    Ok((reads, Some(wait)))
}

fn withhold(reads: &mut [PartitionRead]) {
    let withheld = reads.iter_mut().filter(|read| read.is_withheld);
    withheld.for_each(PartitionRead::withhold);
}

/// The read after it is the response, however small. Two partitions may have enough together while only one fits into `max_bytes`.
/// Repeating until there were enough would then never end, and block other tasks.
struct Wait {
    waiter: Arc<FetchWaiter>,
    woken: oneshot::Receiver<()>,
    deadline: Instant,
}

impl Wait {
    /// Returns those of the first results that still hold. One record then causes no second read of a consumer's other partitions,
    /// and wakes none of their shards.
    async fn for_changes(
        self,
        shard: &Shard,
        targets: &[Target],
        first: Vec<PartitionRead>,
    ) -> Vec<Option<EmptyRead>> {
        let mut unchanged = Vec::from_iter(first.iter().map(PartitionRead::as_empty));
        drop(first); // their records would stay in memory for as long as the client wants to wait
        let _waiting = Waiting::new(shard);
        let timeout = self.deadline.saturating_since(reactor::now());
        let is_woken = reactor::timeout(timeout, self.woken).await.is_ok();
        // Without a session, another broker may lead these partitions by now.
        if !is_woken || !shard.node.session.is_live(reactor::now()) {
            return Vec::new();
        }
        for (read, (key, _)) in unchanged.iter_mut().zip(targets) {
            read.take_if(|_| key.is_ok_and(|key| self.waiter.may_have_changed(&key)));
        }
        unchanged
    }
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

/// Reads the targets for which `known` has no result.
async fn read_once(
    shard: &Rc<Shard>,
    targets: &[Target],
    bounds: &FetchBounds,
    waiter: Option<Arc<FetchWaiter>>,
    known: &[Option<EmptyRead>],
) -> Result<Vec<PartitionRead>, ShardGone> {
    let known_at = |at: usize| known.get(at).copied().flatten();
    let mut items = Vec::with_capacity(targets.len() - known.iter().flatten().count());
    for (at, (key, spec)) in targets.iter().enumerate() {
        if let (Ok(key), None) = (key, known_at(at)) {
            items.push((*key, (*spec, bounds.clone(), waiter.clone())));
        }
    }
    let mut done = scatter(shard, items, read_partition).await?.into_iter();
    let mut reads = Vec::with_capacity(targets.len());
    for (at, (key, _)) in targets.iter().enumerate() {
        reads.push(match (key, known_at(at)) {
            (Ok(_), None) => done.next().ok_or(ShardGone)?,
            (Ok(_), Some(read)) => read.into(),
            (Err(code), _) => PartitionRead::refused(*code),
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
    if bounds.rack.is_some()
        && let Some(leader) = leader_of_stale_follower(&shard, &key)
    {
        // An error would not do: librdkafka stays with its replica as long as the metadata names the same leader.
        return PartitionRead {
            preferred_replica: Some(leader),
            ..PartitionRead::refused(ErrorCode::None)
        };
    }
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

/// The partition's leader, if this broker follows it and is out of sync. Without a session, it cannot know that it is in sync.
fn leader_of_stale_follower(shard: &Shard, key: &TopicIdPartition) -> Option<i32> {
    let (image, own) = (shard.image(), shard.node.id);
    let partition = image.partition(key.topic_id, key.partition)?;
    let leader = partition.leader.filter(|leader| *leader != own)?;
    let is_in_sync = partition.isr.contains(&own) && shard.node.session.is_live(reactor::now());
    (!is_in_sync).then_some(leader.0)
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: operators size a broker with wrong figures.
    #[test]
    fn the_manual_has_the_memory_of_a_waiting_fetch() {
        let manual = include_str!("../../../../docs/operate/machine-settings.md");
        let partitions = net::connection::UNCOUNTED_IDLE_BYTES_MAX / IDLE_ENTRY_BYTES;
        assert!(manual.contains(&format!(": {IDLE_ENTRY_BYTES} bytes for each partition")));
        assert!(manual.contains(&format!("fetches of more than {partitions} partitions")));
        assert!(
            2 * MOVED_PARTITIONS_MAX <= partitions,
            "a moved fetch has its targets twice"
        );
    }
}
