//! The leader's shard reads `_schemas-0` for a copy. This needs no registry on the leader's broker.

use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use engine::batch::{Batch, Batches};
use engine::format::AbortedTransaction;
use engine::log::ReadError;
use net::registry::{Chunk, Position, ReadRequest};
use registry::TOPIC;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionId, TopicIdPartition};
use uuid::Uuid;

use crate::partition::whole_log::{WholeLogError, read_chunk};
use crate::partition::{FetchWaiter, Partition, ReadableEnd};
use crate::shard::Shard;

/// How long a read waits for records at most. A broker that stops may wait for it.
pub const WAIT_MAX: Duration = Duration::from_secs(1);

pub fn key_of(topic_id: Uuid) -> TopicIdPartition {
    TopicIdPartition::new(topic_id, PartitionId(0))
}

/// Returns the committed records from the request's position on. Call it on any shard.
#[reactor::boxed(?Send)]
pub async fn read_log(shard: Rc<Shard>, request: ReadRequest) -> Result<Chunk, ErrorCode> {
    let key = key_of(request.position.next.topic_id);
    if shard.image().topic_id(TOPIC) != Some(key.topic_id) {
        return Err(ErrorCode::UnknownTopicId);
    }
    let read = shard.on(shard.owner(&key), move |shard| wait_and_read(shard, request));
    read.await.map_err(|_| ErrorCode::NotLeaderOrFollower)?
}

async fn wait_and_read(shard: Rc<Shard>, request: ReadRequest) -> Result<Chunk, ErrorCode> {
    let position = request.position;
    let key = key_of(position.next.topic_id);
    let mut partition = shard.led_partition(&key).await?;
    let has_news = position.leader_epoch.0 != partition.leader_epoch()
        || position.next.offset < partition.log.last_stable_offset();
    if !has_news && request.wait_ms > 0 {
        let (waiter, woken) = FetchWaiter::once();
        partition.watch(waiter, ReadableEnd::LastStableOffset);
        drop(partition);
        let wait = Duration::from_millis(request.wait_ms.unsigned_abs().into()).min(WAIT_MAX);
        let _woken_or_late = reactor::timeout(wait, woken).await;
        partition = shard.led_partition(&key).await?;
    }
    let chunk = read(&partition, &request).await?;
    // While the disk was read, this broker may have become a follower and truncated its log.
    match partition.leads() && partition.leader_epoch() == chunk.position.leader_epoch.0 {
        true => Ok(chunk),
        false => Err(ErrorCode::NotLeaderOrFollower),
    }
}

async fn read(partition: &Partition, request: &ReadRequest) -> Result<Chunk, ErrorCode> {
    let log = &partition.log;
    let restarts = !is_valid(partition, request);
    let mut position = match restarts {
        true => Position::start_of(partition.id.topic_id),
        false => request.position,
    };
    position.leader_epoch = LeaderEpoch(partition.leader_epoch());
    let end = log.last_stable_offset();
    // A new leader learns only from its followers' fetches what its predecessor has committed.
    let is_settled =
        partition.leading(|leader| leader.is_alone() || leader.epoch_start() <= log.high_watermark());
    let mut batches = Bytes::new();
    if request.wants_records && position.next.offset < end {
        batches = read_batches(partition, &mut position, end).await?;
    }
    Ok(Chunk {
        position,
        restarts,
        stable_end: (is_settled == Some(true)).then_some(end),
        batches,
    })
}

/// Whether this log has the records that the copy has, and still has all later ones that it needs.
fn is_valid(partition: &Partition, request: &ReadRequest) -> bool {
    let (log, position) = (&partition.log, request.position);
    let next = position.next.offset;
    if next == Offset(0) {
        return true;
    }
    // Compaction may have removed a tombstone that the copy has not seen.
    if request.is_loaded && log.cleaned_offset().is_some_and(|cleaned| next < cleaned) {
        return false;
    }
    if position.leader_epoch.0 == partition.leader_epoch() {
        return next <= log.end_offset();
    }
    let epoch = position.batch_epoch;
    let found = epoch.is_some().then(|| log.offset_for_leader_epoch(epoch));
    found
        .flatten()
        .is_some_and(|(found, end)| found == epoch && next <= end)
}

/// Reads from `position` on, below `end`, and advances `position`.
async fn read_batches(
    partition: &Partition,
    position: &mut Position,
    end: Offset,
) -> Result<Bytes, ErrorCode> {
    let log = &partition.log;
    let from = position.next.offset.max(log.local_start_offset());
    let mut kept = BytesMut::new();
    let mut last = None;
    if from < end {
        // A damaged batch is never skipped: the writer would give its ids to other schemas.
        let (bytes, next) = read_chunk(log, from, end).await.map_err(|error| failed(&error))?;
        let aborted = log.aborted_transactions(from, next.max(from));
        let aborted = aborted.map_err(|error| failed(&error.into()))?;
        // A copy of a few records, which lets markers and aborted batches stay behind.
        kept.reserve(bytes.len());
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            if is_data(&batch, &aborted) {
                kept.extend_from_slice(batch.bytes());
            }
            last = Some((batch.next_offset(), batch.leader_epoch()));
        }
    }
    // Without a batch, compaction has left a gap up to the end.
    (position.next.offset, position.batch_epoch) = last.unwrap_or((end, LeaderEpoch::NONE));
    Ok(kept.freeze())
}

fn is_data(batch: &Batch<'_>, aborted: &[AbortedTransaction]) -> bool {
    let attributes = batch.attributes();
    let producer = batch.producer().filter(|_| attributes.is_transactional());
    let covers = |transaction: &AbortedTransaction| {
        producer.is_some_and(|producer| producer.id == transaction.producer_id)
            && (transaction.first_offset..=transaction.last_offset).contains(&batch.base_offset())
    };
    !attributes.is_control() && !aborted.iter().any(covers)
}

fn failed(error: &WholeLogError) -> ErrorCode {
    tracing::debug!(topic = TOPIC, %error, "cannot read records");
    match error {
        WholeLogError::Batch { .. }
        | WholeLogError::Misplaced { .. }
        | WholeLogError::Read(ReadError::Damaged { .. }) => ErrorCode::CorruptMessage,
        WholeLogError::Read(_) | WholeLogError::Io(_) => ErrorCode::KafkaStorageError,
    }
}
