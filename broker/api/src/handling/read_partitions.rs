//! Reads the partitions of one fetch on their shards, and waits if there are too few records.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::segment::ReadFrom;
use metadata::image::{ClusterImage, TopicImage};
use node::access::RequestContext;
use reactor::Instant;
use shard::fetch::division::{Cut, divide};
use shard::fetch::read::{FetchBounds, FetchSpec, PartitionRead, read_here};
use shard::fetch::session::Plan;
use shard::fetch::subscription::{Conditions, REFRESH_MAX, Subscription, TopicRef};
use shard::partition::{FetchWaiter, Partition};
use shard::{Shard, ShardGone, scatter};
use types::{ErrorCode, Offset, TopicIdPartition};

use super::locate;

pub const TOPIC_ID_SINCE: i16 = 13;
/// Versions whose clients can also read from followers (KIP-392).
const FROM_FOLLOWERS_SINCE: i16 = 11;
/// A fetch that finds no memory to wait in is answered at once. The next one of its client begins after this time.
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Reads the partitions that are not current. If they have less than `min_bytes` and no result is urgent, waits up to `max_wait` for more.
/// A signal may promise more bytes than there are, so only a read ends the wait. The results are for [`Subscription::respond`]. They have
/// at most `max_bytes`, unless the first batch is larger.
///
/// A fetch that would be empty while a download runs waits for it, up to `remote.fetch.max.wait.ms` after its start (KIP-1018).
/// Otherwise a client that does not want to wait for new records would poll for old ones.
pub async fn read(
    shard: &Rc<Shard>,
    context: &RequestContext,
    plan: &mut Plan,
    bounds: &FetchBounds,
    began: Instant,
) -> Result<Vec<PartitionRead>, ShardGone> {
    let (subscription, connection) = (&mut *plan.subscription, &context.connection);
    let (mut now, mut deadline) = (began, began + bounds.max_wait);
    let (mut wanted_bytes, mut may_await_download) = (bounds.wanted_bytes(), true);
    let mut reads = loop {
        // At least one byte, so that the end of a download is not missed.
        let reads = read_once(shard, context, subscription, bounds, wanted_bytes.max(1), now).await?;
        let found_bytes: u64 = reads.iter().map(|read| u64::from(read.bytes)).sum();
        if subscription.partition_count() == 0 || reads.iter().any(PartitionRead::is_urgent) {
            break reads;
        }
        if found_bytes >= wanted_bytes || now >= deadline {
            wanted_bytes = 0;
            let is_loading = found_bytes == 0 && reads.iter().any(PartitionRead::is_loading);
            if !is_loading || !std::mem::take(&mut may_await_download) {
                break reads;
            }
            deadline = began + Duration::from_millis(shard.dynamic().remote_fetch_max_wait_ms);
        }
        let uncounted_bytes = if plan.is_kept {
            0
        } else {
            subscription.memory_bytes()
        };
        let Some(idle) = connection.memory.idle(uncounted_bytes) else {
            let pause = POLL_EVERY.min(deadline.saturating_since(began));
            connection.throttle.delay(reactor::now(), pause);
            break reads;
        };
        drop(reads); // their records would stay in memory for as long as the client wants to wait
        let (signal, waiting) = (subscription.signal(), Waiting::new(shard));
        signal.count(found_bytes);
        let _woken_or_late = reactor::timeout_at(deadline, signal.wait()).await;
        drop(waiting);
        idle.end().await;
        now = reactor::now();
    };
    if let Some(cut) = divide(&mut reads, bounds.max_bytes) {
        Box::pin(read_again(shard, context, subscription, bounds, cut, &mut reads)).await?;
    }
    let withheld = reads.iter_mut().filter(|read| read.is_withheld);
    withheld.for_each(PartitionRead::withhold);
    Ok(reads)
}

/// The topic of a fetch, if the client may read it.
pub fn locate_topic<'i>(
    context: &RequestContext,
    image: &'i ClusterImage,
    topic: &TopicRef,
) -> Result<&'i Arc<TopicImage>, ErrorCode> {
    match context.api_version {
        TOPIC_ID_SINCE.. => locate::by_id(context, image, topic.id),
        _ => locate::by_name(context, image, &topic.name),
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

async fn read_once(
    shard: &Rc<Shard>,
    context: &RequestContext,
    subscription: &mut Subscription,
    bounds: &FetchBounds,
    wanted_bytes: u64,
    now: Instant,
) -> Result<Vec<PartitionRead>, ShardGone> {
    let (image, mut asks) = (shard.image(), Asks::default());
    let conditions = Conditions {
        placement_version: shard.cluster.placement_version(),
        acl_version: context.acl_version(),
        has_broker_session: shard.node.session.is_live(now),
        offline_dir_count: shard.node.log_dirs.offline_count(),
        has_actor: context.connection.has_actor.get(),
        api_version: context.api_version,
        read_committed: bounds.read_committed,
        rack: bounds.rack.clone(),
    };
    subscription.select(conditions, wanted_bytes, |topic, index, spec, waiter| {
        let located = locate_partition(shard, context, &image, topic, index);
        asks.push(located, (spec, bounds.clone(), waiter));
    });
    drop(image);
    if asks.is_empty() {
        return Ok(Vec::new());
    }
    let reads = asks.read(shard).await?;
    // A log must not close between two refreshes.
    let refresh_max = REFRESH_MAX.min(Duration::from_millis(shard.node.config.log.idle_ms / 2));
    subscription.note_reads(now, &reads, refresh_max);
    Ok(reads)
}

/// Fills the room that is left in a response with the first batches of a read that was too large for it.
async fn read_again(
    shard: &Rc<Shard>,
    context: &RequestContext,
    subscription: &Subscription,
    bounds: &FetchBounds,
    cut: Cut,
    reads: &mut [PartitionRead],
) -> Result<(), ShardGone> {
    let Some((topic, index, spec)) = subscription.selected(cut.position) else {
        return Ok(());
    };
    let bounds = FetchBounds {
        max_bytes: cut.max_bytes,
        at_least_one: false,
        ..bounds.clone()
    };
    let located = locate_partition(shard, context, &shard.image(), topic, index);
    let mut asks = Asks::default();
    asks.push(located, (spec, bounds, FetchWaiter::once().0));
    // Meanwhile, the records may have moved to the bucket, whose reads return at least one batch.
    let read = asks.read(shard).await?.pop();
    if let Some(read) = read.filter(|read| read.bytes <= cut.max_bytes) {
        reads[cut.position] = read;
    }
    Ok(())
}

fn locate_partition(
    shard: &Shard,
    context: &RequestContext,
    image: &ClusterImage,
    topic: &TopicRef,
    index: i32,
) -> Result<TopicIdPartition, ErrorCode> {
    let topic = locate_topic(context, image, topic)?;
    match context.api_version {
        FROM_FOLLOWERS_SINCE.. => locate::replicated_here(shard, topic, index),
        _ => locate::led_here(shard, topic, index),
    }
}

type Ask = (FetchSpec, FetchBounds, Arc<FetchWaiter>);

/// The partitions that are read together.
#[derive(Default)]
struct Asks {
    located: Vec<(TopicIdPartition, Ask)>,
    /// The positions and errors of the partitions that this broker cannot read.
    refused: Vec<(usize, ErrorCode)>,
}

impl Asks {
    fn push(&mut self, located: Result<TopicIdPartition, ErrorCode>, ask: Ask) {
        match located {
            Ok(key) => self.located.push((key, ask)),
            Err(code) => self.refused.push((self.located.len() + self.refused.len(), code)),
        }
    }

    fn is_empty(&self) -> bool {
        self.located.is_empty() && self.refused.is_empty()
    }

    /// Reads each partition on its shard. The results have the order of [`Asks::push`].
    async fn read(self, shard: &Rc<Shard>) -> Result<Vec<PartitionRead>, ShardGone> {
        let mut reads = scatter(shard, self.located, read_partition).await?;
        if !self.refused.is_empty() {
            let mut done = std::mem::take(&mut reads).into_iter();
            for (position, code) in self.refused {
                reads.extend(done.by_ref().take(position - reads.len()));
                reads.push(PartitionRead::refused(code));
            }
            reads.extend(done);
        }
        Ok(reads)
    }
}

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
            Err(absent) => Box::pin(partition.read_page(absent, &bounds.reader)).await,
        }
        // On another shard than its connection, this task outlives the fetch.
        if bounds.reader.is_gone() {
            return PartitionRead::refused(ErrorCode::RequestTimedOut);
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
    use shard::fetch::subscription::PARTITION_BYTES;

    /// Breaks in production: operators size a broker with wrong figures.
    #[test]
    fn the_manual_has_the_memory_of_a_waiting_fetch() {
        let manual = include_str!("../../../../docs/operate/machine-settings.md");
        let partitions = net::connection::UNCOUNTED_IDLE_BYTES_MAX / PARTITION_BYTES - 1; // and their topic
        assert!(manual.contains(&format!(": {PARTITION_BYTES} bytes for each partition")));
        assert!(manual.contains(&format!("fetches of more than {partitions} partitions")));
    }
}
