//! Fetch: sends records to consumers, by fetch session, as slices of files without copying.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::log::ReaderId;
use kafka_protocol::protocol::StrBytes;
use metadata::client_quota::QuotaKey;
use net::connection::Reply;
use net::connection::Wait;
use net::fetch::{
    AbortedTransaction, EpochEndOffset, FetchPartitionResponse, FetchRequest, FetchResponse,
    FetchTopicResponse, LeaderIdAndEpoch,
};
use node::access::RequestContext;
use node::machine::memory_plan::ENTRY_BYTES;
use node::quotas::delivery::Delivery;
use shard::Shard;
use shard::fetch::allowance::Allowance;
use shard::fetch::read::{FetchBounds, PartitionRead};
use shard::fetch::session::{
    FetchKey, FetchSpec, LastSent, Plan, PlanKind, SessionError, SessionRequest, TopicRef,
};
use shard::replication::{self, FollowerCall};
use types::{AclOperation, BrokerId, ErrorCode, ResourceType, TopicIdPartition};
use uuid::Uuid;

use super::Api;
use crate::handling::locate;
use crate::handling::read_partitions::{self, Target};
use crate::request::{Call, Outcome, bytes_at_once};

pub static API: Api = Api::new(1, "Fetch", (4, 18), |shard, call| Box::pin(answer(shard, call)))
    .needs(&[(AclOperation::Read, ResourceType::Topic)])
    .waiting(Wait::ForData)
    .counting_entries();

const TOPIC_ID_SINCE: i16 = 13;
const READ_COMMITTED: i8 = 1;
/// Versions whose clients can also read from followers (KIP-392).
const FROM_FOLLOWERS_SINCE: i16 = 11;
/// Versions whose clients follow the name of the current leader (KIP-951).
const CURRENT_LEADER_SINCE: i16 = 16;
/// Pause before a response that lacks its records because memory is short. The client asks again at once.
const SHORTAGE_PAUSE: Duration = Duration::from_millis(50);
/// A fetch with more partitions is searched for repeated ones: each repetition would take memory for a list of batches.
const REPEATED_PARTITIONS_MAX: usize = 256;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let (version, correlation_id) = (call.version(), call.request.header.correlation_id);
    let (request, _requested) =
        call.parse_counting(&shard, API.conduct.order, |version, body, count_max| {
            FetchRequest::parse_counting(version, &body.freeze(), count_max)
        })?;
    if request.replica_id >= 0 {
        if let Err(code) = call.context.require_on_cluster(AclOperation::ClusterAction) {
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
    let session = session_request(version, request);
    let planned = shard
        .fetch_sessions
        .borrow_mut()
        .plan(reactor::now(), session, reactor::random_u64());
    let plan = match planned {
        Ok(plan) => plan,
        Err(error) => {
            let response = FetchResponse {
                error: session_error(error),
                ..empty()
            };
            return Ok(Reply::Frame(response.into_pieces(version, correlation_id)));
        }
    };
    // The partitions of a session were not in the request, so nobody has counted them yet.
    let is_incremental = plan.kind == PlanKind::Incremental;
    let _entries =
        is_incremental.then(|| memory.charge(plan.partitions.len() * ENTRY_BYTES, API.conduct.order));
    let acl_version = call.context.acl_version();
    let targets: Vec<Target> = plan
        .partitions
        .iter()
        .map(|(key, spec)| (locate_key(&shard, &call.context, key), *spec))
        .collect();
    let (read_committed, max_wait) = (bounds.read_committed, bounds.max_wait);
    let mut reads = read_partitions::read(&shard, &call.context.connection, &targets, bounds).await?;
    if Allowance::now(&shard.node.memory, &memory).cut(&mut reads) {
        reactor::sleep(SHORTAGE_PAUSE.min(max_wait)).await;
    }
    if let Some(quota) = &quota {
        let bytes = reads.iter().map(|read| u64::from(read.bytes)).sum();
        if Box::pin(call.fetched(&shard, quota, bytes)).await == Delivery::Nothing {
            reads.iter_mut().for_each(PartitionRead::remove_records);
        }
    }
    // A permission that was revoked while the fetch waited counts at once. Kafka checks only at arrival.
    if acl_version != call.context.acl_version() {
        for ((key, _), read) in plan.partitions.iter().zip(&mut reads) {
            if let Err(code @ ErrorCode::TopicAuthorizationFailed) = locate_key(&shard, &call.context, key) {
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
    let mut response = respond(&shard, &plan, reads, read_committed, version);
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

fn session_error(error: SessionError) -> ErrorCode {
    match error {
        SessionError::NotFound => ErrorCode::FetchSessionIdNotFound,
        SessionError::InvalidEpoch => ErrorCode::InvalidFetchSessionEpoch,
        SessionError::TopicIdMix => ErrorCode::FetchSessionTopicIdError,
    }
}

fn session_request(version: i16, request: FetchRequest) -> SessionRequest {
    let topic_ref = |name: &StrBytes, id: Uuid| {
        if version >= TOPIC_ID_SINCE {
            TopicRef::Id(id)
        } else {
            TopicRef::Name(Arc::from(&**name))
        }
    };
    let count: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
    let mut named = (count > REPEATED_PARTITIONS_MAX).then(HashMap::<TopicRef, HashSet<i32>>::new);
    let mut partitions = Vec::with_capacity(count);
    for topic in &request.topics {
        let topic_ref = topic_ref(&topic.name, topic.topic_id);
        let mut named = named
            .as_mut()
            .map(|named| named.entry(topic_ref.clone()).or_default());
        let new = topic.partitions.iter();
        let new = new.filter(|partition| named.as_mut().is_none_or(|named| named.insert(partition.index)));
        partitions.extend(new.map(|partition| {
            let spec = FetchSpec {
                fetch_offset: partition.fetch_offset,
                max_bytes: partition.partition_max_bytes,
                current_leader_epoch: partition.current_leader_epoch,
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
            };
            (
                FetchKey {
                    topic: topic_ref.clone(),
                    partition: partition.index,
                },
                spec,
            )
        }));
    }
    let forgotten = request.forgotten_topics.iter().flat_map(|topic| {
        let topic_ref = topic_ref(&topic.name, topic.topic_id);
        topic.partitions.iter().map(move |index| FetchKey {
            topic: topic_ref.clone(),
            partition: *index,
        })
    });
    SessionRequest {
        session_id: request.session_id,
        epoch: request.session_epoch,
        partitions,
        forgotten: forgotten.collect(),
    }
}

fn locate_key(
    shard: &Shard,
    context: &RequestContext,
    key: &FetchKey,
) -> Result<TopicIdPartition, ErrorCode> {
    let image = shard.image();
    let topic = match &key.topic {
        TopicRef::Name(name) => locate::by_name(context, &image, name)?,
        TopicRef::Id(id) => locate::by_id(context, &image, *id)?,
    };
    if context.api_version >= FROM_FOLLOWERS_SINCE {
        locate::replicated_here(shard, topic, key.partition)
    } else {
        locate::led_here(shard, topic, key.partition)
    }
}

/// Groups the results by topic. An incremental response omits unchanged partitions.
fn respond(
    shard: &Shard,
    plan: &Plan,
    reads: Vec<PartitionRead>,
    read_committed: bool,
    version: i16,
) -> FetchResponse {
    let mut sessions = shard.fetch_sessions.borrow_mut();
    let mut response = FetchResponse {
        session_id: plan.session_id,
        ..empty()
    };
    let mut had_data = Vec::new();
    for ((key, _), read) in plan.partitions.iter().zip(reads) {
        if !read.code.is_ok() {
            shard.metrics.error(API.key, read.code);
        }
        let sent = LastSent {
            high_watermark: read.high_watermark,
            log_start_offset: read.log_start_offset,
            was_sent: true,
        };
        let news = read.bytes > 0
            || !read.code.is_ok()
            || read.diverging.is_some()
            || read.preferred_replica.is_some();
        let sent = sessions.record_sent(plan.session_id, key, sent, news);
        if read.bytes > 0 {
            had_data.push(key.clone());
        }
        if sent || plan.kind == PlanKind::Full {
            push(shard, &mut response, key, read, read_committed, version);
        }
    }
    sessions.rotate(plan.session_id, &had_data);
    response
}

fn push(
    shard: &Shard,
    response: &mut FetchResponse,
    key: &FetchKey,
    read: PartitionRead,
    read_committed: bool,
    version: i16,
) {
    let (name, topic_id) = match &key.topic {
        TopicRef::Name(name) => (&**name, Uuid::nil()),
        TopicRef::Id(id) => ("", *id),
    };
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
        current_leader: if names_leader { leader_of(shard, key) } else { None },
        preferred_read_replica: read.preferred_replica.unwrap_or(-1),
        // As in Kafka: read_committed consumers get a list, even an empty one. Others get null.
        aborted_transactions: (read_committed && read.code.is_ok()).then(|| aborted(&read)),
        records: read.records,
        ..FetchPartitionResponse::failed(key.partition, read.code)
    };
    match response.topics.last_mut() {
        Some(topic) if *topic.name == *name && topic.topic_id == topic_id => topic.partitions.push(partition),
        _ => response.topics.push(FetchTopicResponse {
            name: StrBytes::from_string(name.to_owned()),
            topic_id,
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

fn leader_of(shard: &Shard, key: &FetchKey) -> Option<LeaderIdAndEpoch> {
    let image = shard.image();
    let topic = match &key.topic {
        TopicRef::Name(name) => image.topic_by_name(name)?,
        TopicRef::Id(id) => image.topic(*id)?,
    };
    let partition = locate::partition(topic, key.partition)?;
    Some(LeaderIdAndEpoch {
        leader_id: partition.leader?.0,
        leader_epoch: partition.leader_epoch.0,
    })
}
