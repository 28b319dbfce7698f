//! ListOffsets: the earliest and latest offsets, and offsets by timestamp.

use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use kafka_protocol::messages::list_offsets_request::ListOffsetsPartition;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use net::messages::{ListOffsetsRequest, ListOffsetsResponse};
use reactor::Instant;
use shard::Shard;
use shard::partition::{Partition, check_leader_epoch};
use types::{AclOperation, Offset, ResourceType, Timestamp};
use types::{ErrorCode, TopicIdPartition};

use super::Api;
use crate::handling::by_partition::{self, AnsweredBy};
use crate::request::{Call, Outcome};

/// Version 11 only adds one special timestamp to version 10.
pub static API: Api = Api::new(2, "ListOffsets", (1, 11), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Topic)]);

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
/// The first offset on local disks; older data may be in tiered storage (KIP-405).
const EARLIEST_LOCAL: i64 = -4;
/// The last offset in tiered storage (KIP-1005), and the first that waits for upload (KIP-1023).
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;
const READ_COMMITTED: i8 = 1;
const LEADER_EPOCH_SINCE: i16 = 4;

/// Rejects a special timestamp that this version of the request does not have.
fn check_timestamp(timestamp: i64, version: i16) -> Result<(), ErrorCode> {
    let is_supported = match timestamp {
        0.. | LATEST | EARLIEST => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => false,
    };
    is_supported.then_some(()).ok_or(ErrorCode::UnsupportedVersion)
}

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let version = call.version();
    let request: ListOffsetsRequest = call.decode()?;
    let committed = request.isolation_level == READ_COMMITTED;
    // As in Kafka, it limits only searches in the bucket (KIP-1075).
    let timeout_ms = match u64::try_from(request.0.timeout_ms) {
        Ok(timeout_ms @ 1..) => timeout_ms,
        _ => shard.dynamic().remote_list_offsets_timeout_ms,
    };
    let deadline = reactor::now() + Duration::from_millis(timeout_ms);
    // A search in the bucket would use up the time of all later steps.
    let mut partitions = request.0.topics.iter().flat_map(|topic| &topic.partitions);
    let may_wait =
        shard.node.remote.is_some() && partitions.any(|asked| matches!(asked.timestamp, MAX_TIMESTAMP | 0..));
    let topics = request
        .0
        .topics
        .into_iter()
        .map(|topic| (topic.name, topic.partitions))
        .collect();
    let ask = |asked: &ListOffsetsPartition| {
        let ask = Ask {
            timestamp: asked.timestamp,
            known_epoch: asked.current_leader_epoch,
            committed,
            deadline,
        };
        let checked = check_timestamp(asked.timestamp, version);
        (asked.partition_index, checked.map(|()| ask))
    };
    let results = match may_wait {
        true => by_partition::run(&shard, &call.context, AnsweredBy::Leader, topics, ask, find).await?,
        false => {
            by_partition::run_in_steps(&shard, &call.context, AnsweredBy::Leader, topics, ask, find).await?
        }
    };
    let topics = results.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|(index, result)| {
            let answer = ListOffsetsPartitionResponse::default().with_partition_index(index);
            match result {
                Ok(found) => {
                    let epoch = if version >= LEADER_EPOCH_SINCE {
                        found.epoch
                    } else {
                        -1
                    };
                    answer
                        .with_timestamp(found.timestamp)
                        .with_offset(found.offset)
                        .with_leader_epoch(epoch)
                }
                Err(code) => answer
                    .with_error_code(call.for_client(code).code())
                    .with_timestamp(-1)
                    .with_offset(-1)
                    .with_leader_epoch(-1),
            }
        });
        ListOffsetsTopicResponse::default()
            .with_name(name)
            .with_partitions(partitions.collect())
    });
    let response = kafka_protocol::messages::ListOffsetsResponse::default().with_topics(topics.collect());
    call.reply(&ListOffsetsResponse(response))
}

struct Ask {
    timestamp: i64,
    known_epoch: i32,
    committed: bool,
    deadline: Instant,
}

struct Found {
    timestamp: i64,
    offset: i64,
    epoch: i32,
}

impl Found {
    /// No such record: as in Kafka, -1 without an error.
    const NOTHING: Found = Found {
        timestamp: -1,
        offset: -1,
        epoch: -1,
    };
}

async fn find(shard: Rc<Shard>, key: TopicIdPartition, ask: Ask) -> Result<Found, ErrorCode> {
    // Monitors of lag ask for the end of every partition, again and again. That must not keep idle logs open.
    if ask.timestamp == LATEST
        && !ask.committed
        && let Some((end, epoch)) = shard.led_closed_end(&key)
    {
        check_leader_epoch(ask.known_epoch, epoch.0)?;
        return Ok(Found {
            timestamp: -1,
            offset: end.0,
            epoch: epoch.0,
        });
    }
    let partition = shard.led_partition(&key).await?;
    let ours = partition.leader_epoch();
    check_leader_epoch(ask.known_epoch, ours)?;
    let log = &partition.log;
    let position = |offset: i64| Found {
        timestamp: -1,
        offset,
        epoch: ours,
    };
    let limit = if ask.committed {
        log.last_stable_offset()
    } else {
        log.high_watermark()
    };
    // A new leader's high watermark may still be below the previous leader's. Returning it would look as if
    // the log had become shorter (KIP-207).
    let is_settled = partition
        .leading(|leader| leader.is_alone() || leader.epoch_start() <= log.high_watermark())
        .unwrap_or(false);
    let with_epoch = |offset: Offset| Found {
        timestamp: -1,
        offset: offset.0,
        epoch: log.epoch_of(offset).map_or(-1, |epoch| epoch.0),
    };
    match ask.timestamp {
        LATEST if !is_settled => return Err(ErrorCode::OffsetNotAvailable),
        LATEST => return Ok(position(limit.0)),
        EARLIEST => return Ok(with_epoch(log.start_offset())),
        EARLIEST_LOCAL => return Ok(with_epoch(log.local_start_offset())),
        LATEST_TIERED => {
            let last = tiered_end(&partition).map(|end| end.saturating_add(-1));
            return Ok(last.map_or(Found::NOTHING, with_epoch));
        }
        EARLIEST_PENDING_UPLOAD => return Ok(pending_upload(&partition).map_or(Found::NOTHING, with_epoch)),
        _ => {}
    }
    // boxed: large, and rare beside the other questions
    let mut search = Box::pin(async {
        match ask.timestamp {
            MAX_TIMESTAMP => shard.offset_of_max_timestamp(&partition).await,
            timestamp => shard.offset_for_timestamp(&partition, Timestamp(timestamp)).await,
        }
    });
    let found = match search.as_mut().now_or_never() {
        Some(found) => found?,
        None => {
            let left = ask.deadline.saturating_since(reactor::now());
            let found = reactor::timeout(left, search).await;
            // This broker may have lost the partition or its session during the wait.
            let current = shard.led_partition(&key).await?;
            if current.leader_epoch() != ours {
                return Err(ErrorCode::NotLeaderOrFollower);
            }
            found.map_err(|_| ErrorCode::RequestTimedOut)??
        }
    };
    Ok(match found {
        Some(found) if found.offset >= limit && !is_settled => return Err(ErrorCode::OffsetNotAvailable),
        Some(found) if found.offset < limit => Found {
            timestamp: found.timestamp.0,
            offset: found.offset.0,
            epoch: found.leader_epoch.0,
        },
        _ => Found::NOTHING,
    })
}

/// `None` until a segment has been uploaded.
fn tiered_end(partition: &Partition) -> Option<Offset> {
    let part = partition
        .log
        .remote_part()
        .filter(|part| part.segment_count > 0)?;
    partition.config().remote.is_tiered.then_some(part.end)
}

/// `None` without tiered storage, for an empty log, and while the tiered end is unknown.
fn pending_upload(partition: &Partition) -> Option<Offset> {
    let (log, start) = (&partition.log, partition.log.start_offset());
    if !partition.config().remote.is_tiered {
        return None;
    }
    match tiered_end(partition) {
        Some(end) => Some(end.max(start)),
        None => (start == log.local_start_offset() && start < log.end_offset()).then_some(start),
    }
}
