//! Fetch: sends records to consumers, by fetch session, as slices of files without copying.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::cache::ReaderId;
use metadata::client_quota::QuotaKey;
use net::connection::Reply;
use net::connection::Wait;
use net::fetch::{
    AbortedTransaction, EpochEndOffset, FetchPartitionResponse, FetchRequest, FetchResponse,
    FetchTopicResponse, LeaderIdAndEpoch,
};
use node::machine::memory_plan::ENTRY_BYTES;
use node::quotas::delivery::Delivery;
use shard::Shard;
use shard::fetch::allowance::Allowance;
use shard::fetch::read::{FetchBounds, PartitionRead};
use shard::fetch::subscription::TopicRef;
use shard::replication::{self, FollowerCall};
use types::{AclOperation, BrokerId, ErrorCode, ResourceType};

use super::Api;
use crate::handling::brokers::require_broker;
use crate::handling::locate;
use crate::handling::read_partitions::{self, TOPIC_ID_SINCE, locate_topic};
use crate::request::{Call, Outcome, bytes_at_once};

pub static API: Api = Api::new(1, "Fetch", (4, 18), |shard, call| Box::pin(answer(shard, call)))
    .needs(&[(AclOperation::Read, ResourceType::Topic)])
    .waiting(Wait::ForData)
    .counting_entries();

const READ_COMMITTED: i8 = 1;
/// Versions whose clients follow the name of the current leader (KIP-951).
const CURRENT_LEADER_SINCE: i16 = 16;
/// Pause before a response that lacks its records because memory is short. The client asks again at once.
const SHORTAGE_PAUSE: Duration = Duration::from_millis(50);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let (version, correlation_id) = (call.version(), call.request.header.correlation_id);
    let (request, _requested) =
        call.parse_counting(&shard, API.conduct.order, |version, body, count_max| {
            FetchRequest::parse_counting(version, &body.freeze(), count_max)
        })?;
    if request.replica_id >= 0 {
        if let Err(code) = require_broker(&shard, &call.context) {
            tracing::debug!(replica = request.replica_id, ?code, "an unauthorized follower");
            let response = refuse_all(&request, ErrorCode::TopicAuthorizationFailed);
            return Ok(Reply::Frame(response.into_pieces(version, correlation_id)));
        }
        let (now, replica) = (reactor::now(), BrokerId(request.replica_id));
        if !shard.node.session.is_live(now) && shard.image().broker(replica).is_some() {
            shard.node.follower_contacts.note_fetch(now, replica);
        }
        let follower = FollowerCall {
            version,
            correlation_id,
            client_id: call.request.header.client_id.clone(),
            connection: call.request.connection.clone(),
        };
        // boxed: consumers must not pay for the size of this future
        return Ok(Box::pin(replication::answer(shard, follower, request)).await);
    }
    let quota = call.quota(&shard, QuotaKey::ConsumerByteRate);
    let limit = shard.node.config.fetch.answer_max_bytes;
    let limit = quota
        .as_ref()
        .map_or(limit, |quota| limit.min(bytes_at_once(quota)));
    let memory = call.context.connection.memory.clone();
    let bounds = FetchBounds {
        min_bytes: request.min_bytes,
        max_bytes: u32::try_from(request.max_bytes).unwrap_or(0).min(limit),
        at_least_one: true,
        max_wait: Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)),
        read_committed: request.isolation_level == READ_COMMITTED,
        // Consumers wait for records. The console, which only looks at some, does not.
        reader: match request.max_wait_ms {
            ..=0 => ReaderId::transient(&call.context.connection.presence),
            _ => ReaderId::of(&call.context.connection.presence),
        },
        prefer: Allowance::now(&shard.node.memory, &memory).prefer(),
        rack: (shard.node.config.replication.is_rack_aware && !request.rack_id.is_empty())
            .then(|| Arc::from(&*request.rack_id)),
    };
    let (now, connection) = (reactor::now(), call.context.connection.id);
    let sessions = &shard.fetch_sessions;
    let planned = sessions.borrow_mut().begin_fetch(
        now,
        connection,
        &request,
        version >= TOPIC_ID_SINCE,
        reactor::random_u64,
    );
    drop(request);
    let mut plan = match planned {
        Ok(plan) => plan,
        Err(error) => {
            let response = FetchResponse { error, ..empty() };
            return Ok(Reply::Frame(response.into_pieces(version, correlation_id)));
        }
    };
    // The partitions of a session were not in the request, so nobody has counted them yet.
    let entry_bytes = plan.subscription.partition_count() * ENTRY_BYTES;
    let _entries = plan
        .is_incremental
        .then(|| memory.charge(entry_bytes, API.conduct.order));
    let acl_version = call.context.acl_version();
    let mut reads = read_partitions::read(&shard, &call.context, &mut plan, &bounds, now).await?;
    if Allowance::now(&shard.node.memory, &memory).cut(&mut reads) {
        reactor::sleep(SHORTAGE_PAUSE.min(bounds.max_wait)).await;
    }
    if let Some(quota) = &quota {
        let bytes = reads.iter().map(|read| u64::from(read.bytes)).sum();
        if Box::pin(call.fetched(&shard, quota, bytes)).await == Delivery::Nothing {
            reads.iter_mut().for_each(PartitionRead::remove_records);
        }
    }
    // A permission that was revoked while the fetch waited counts at once. Kafka checks only at arrival.
    if acl_version != call.context.acl_version() {
        let image = shard.image();
        for (topic, read) in plan.subscription.selected_topics().zip(&mut reads) {
            if let Err(code @ ErrorCode::TopicAuthorizationFailed) =
                locate_topic(&call.context, &image, topic)
            {
                *read = PartitionRead::refused(code);
            }
        }
    }
    for read in &mut reads {
        read.hand_out();
        if !read.code.is_ok() {
            read.code = for_consumer(&call, read.code);
        }
    }
    let mut response = FetchResponse {
        session_id: plan.session_id,
        ..empty()
    };
    plan.subscription.respond(reads, |topic, index, read| {
        push(
            &shard,
            &mut response,
            (topic, index),
            read,
            bounds.read_committed,
            version,
        );
    });
    sessions.borrow_mut().end_fetch(connection, plan);
    if response
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .any(|partition| partition.current_leader.is_some())
    {
        response.node_endpoints = shard.cluster.node_endpoints(call.listener());
    }
    response.throttle_time_ms = call.context.throttle_time_ms();
    Ok(Reply::Frame(response.into_pieces(version, correlation_id)))
}

/// Kafka's leaders never answer a consumer with OFFSET_NOT_AVAILABLE, and many clients throw at it. They get no records, and -1 for the
/// offsets that a new leader does not know yet. ringlog's mirrors and commands wait for those offsets, and rely on the error.
fn for_consumer(call: &Call, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::OffsetNotAvailable if !call.context.connection.is_ringlog() => ErrorCode::None,
        code => call.for_client(code),
    }
}

fn empty() -> FetchResponse {
    FetchResponse {
        throttle_time_ms: 0,
        error: ErrorCode::None,
        session_id: 0,
        topics: Vec::new(),
        node_endpoints: Vec::new(),
    }
}

/// The answer to a follower that may not replicate.
fn refuse_all(request: &FetchRequest, code: ErrorCode) -> FetchResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter();
        FetchTopicResponse {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: partitions
                .map(|partition| FetchPartitionResponse::failed(partition.index, code))
                .collect(),
        }
    });
    FetchResponse {
        topics: topics.collect(),
        ..empty()
    }
}

/// Adds a partition to the response. Adjacent partitions share their topic.
fn push(
    shard: &Shard,
    response: &mut FetchResponse,
    (topic, index): (&TopicRef, i32),
    read: PartitionRead,
    read_committed: bool,
    version: i16,
) {
    if !read.code.is_ok() {
        shard.metrics.error(API.key, read.code);
    }
    let names_leader = version >= CURRENT_LEADER_SINCE
        && matches!(
            read.code,
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
        );
    let partition = FetchPartitionResponse {
        high_watermark: read.high_watermark,
        last_stable_offset: read.last_stable_offset,
        log_start_offset: read.log_start_offset,
        diverging_epoch: read
            .diverging
            .map(|(epoch, end_offset)| EpochEndOffset { epoch, end_offset }),
        current_leader: if names_leader {
            leader_of(shard, topic, index)
        } else {
            None
        },
        preferred_read_replica: read.preferred_replica.unwrap_or(-1),
        // As in Kafka: read_committed consumers get a list, even an empty one. Others get null.
        aborted_transactions: (read_committed && read.code.is_ok()).then(|| aborted(&read)),
        records: read.records,
        ..FetchPartitionResponse::failed(index, read.code)
    };
    match response.topics.last_mut() {
        Some(last) if last.name == topic.name && last.topic_id == topic.id => last.partitions.push(partition),
        _ => response.topics.push(FetchTopicResponse {
            name: topic.name.clone(),
            topic_id: topic.id,
            partitions: vec![partition],
        }),
    }
}

fn aborted(read: &PartitionRead) -> Vec<AbortedTransaction> {
    let entries = read.aborted.iter().map(|entry| AbortedTransaction {
        producer_id: entry.producer_id.0,
        first_offset: entry.first_offset.0,
    });
    entries.collect()
}

fn leader_of(shard: &Shard, topic: &TopicRef, index: i32) -> Option<LeaderIdAndEpoch> {
    let image = shard.image();
    let partition = locate::partition(image.topic(topic.id)?, index)?;
    Some(LeaderIdAndEpoch {
        leader_id: partition.leader?.0,
        leader_epoch: partition.leader_epoch.0,
    })
}
