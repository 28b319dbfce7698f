//! ShareFetch: records for a member of a share group, and its acknowledgements of earlier ones (KIP-932).

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use engine::cache::ReaderId;
use metadata::client_quota::QuotaKey;
use net::connection::{Reply, Wait};
use net::messages::ShareFetchRequest;
use net::share_fetch::{ShareFetchPartitionResponse, ShareFetchResponse, ShareFetchTopicResponse};
use reactor::SendChunk;
use shard::Shard;
use shard::coordinators::groups;
use shard::fetch::allowance::Allowance;
use shard::shares::connections;
use shard::shares::fetch::{self, ShareFetch, ShareRead};
use shard::shares::sessions::{CLOSES, OPENS, SessionKey};
use types::{AclOperation, ErrorCode, PartitionId, ResourceType, TopicIdPartition};
use uuid::Uuid;

use super::Api;
use crate::handling::{locate, share_acknowledgements, share_version};
use crate::request::{Call, Outcome, bytes_at_once};

pub static API: Api = Api::new(78, "ShareFetch", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Read, ResourceType::Topic),
])
.waiting(Wait::ForData);

/// `ShareAcquireMode` of a client that wants no more records than it asks for (KIP-1206).
const STRICT: i8 = 1;
/// Pause before a client learns that there are too many sessions. It asks again at once.
const LIMIT_PAUSE: Duration = Duration::from_millis(500);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let correlation_id = call.request.header.correlation_id;
    let request: ShareFetchRequest = call.decode()?;
    let key = SessionKey::new(request.group_id.as_deref(), request.member_id.as_deref());
    let settings = groups::share_settings(&shard, &shard.image(), &key.group).records;
    let mut response = ShareFetchResponse {
        throttle_time_ms: 0,
        error: ErrorCode::None,
        acquisition_lock_timeout_ms: 0,
        topics: Vec::new(),
        node_endpoints: Vec::new(),
    };
    if let Err(code) = begin(&shard, &call, &request, &key).await {
        response.error = code;
        return Ok(Reply::Frame(response.into_pieces(correlation_id)));
    }
    response.acquisition_lock_timeout_ms = i32::try_from(settings.limits.lock_ms).unwrap_or(i32::MAX);
    let asked = share_acknowledgements::asked(&request.topics, request.is_renew_ack);
    let acknowledged = share_acknowledgements::apply(&shard, &call.context, &key, settings, asked).await?;

    let quota = call.quota(&shard, QuotaKey::ConsumerByteRate);
    let mut reads: BTreeMap<(Uuid, i32), ShareRead> = BTreeMap::new();
    if request.share_session_epoch == CLOSES {
        let partitions = shard.share_sessions.borrow_mut().close(&key);
        let _ended = connections::end(&shard, &key, partitions).await;
    } else {
        let partitions = wanted(&shard, &call, &request, &key, &mut reads);
        // Records are locked once they are read, so they cannot be cut afterwards.
        let allowed = Allowance::now(&shard.node.memory, &call.context.connection.memory).bytes();
        let limit = shard.node.config.fetch.answer_max_bytes;
        let limit = limit.min(u32::try_from(allowed).unwrap_or(u32::MAX));
        let limit = limit.min(quota.as_ref().map_or(u32::MAX, bytes_at_once));
        // Acknowledgements that failed are news for the client.
        let has_news = !reads.is_empty() || acknowledged.values().any(|code| !code.is_ok());
        let max_wait_ms = if has_news { 0 } else { request.max_wait_ms };
        let is_strict = request.share_acquire_mode == STRICT;
        let batch_size = usize::try_from(request.batch_size).ok();
        let fetch = ShareFetch {
            group: key.group.clone(),
            member: key.member.clone(),
            connection: ReaderId::of(&call.context.connection.presence),
            settings,
            max_bytes: u32::try_from(request.max_bytes).unwrap_or(0).min(limit),
            max_records: usize::try_from(request.max_records).unwrap_or(0),
            is_strict,
            batch_size: batch_size.filter(|size| *size > 0 && !is_strict),
            max_wait: Duration::from_millis(u64::try_from(max_wait_ms).unwrap_or(0)),
            min_bytes: request.min_bytes,
            only_loaded: false,
        };
        let acl_version = call.context.acl_version();
        let mut found = fetch::read(&shard, &partitions, &fetch).await?;
        // As for Fetch, a revoked permission counts at once. The locks of these records expire.
        if acl_version != call.context.acl_version() {
            for (key, read) in partitions.iter().zip(&mut found) {
                if let Err(code) = locate::by_id(&call.context, &shard.image(), key.topic_id) {
                    *read = ShareRead::refused(code);
                }
            }
        }
        let names = partitions.iter().map(|key| (key.topic_id, key.partition.0));
        reads.extend(names.zip(found));
    }
    if let Some(quota) = quota {
        // The records are locked for this member, so it gets them in any case.
        let chunks = reads.values().flat_map(|read| &read.records);
        let bytes = chunks.map(SendChunk::len).sum();
        Box::pin(call.transferred(&shard, &quota, bytes)).await;
    }
    respond(&shard, &call, &key, &mut response, acknowledged, reads);
    response.throttle_time_ms = call.context.throttle_time_ms();
    Ok(Reply::Frame(response.into_pieces(correlation_id)))
}

/// Opens the session, or checks the request's place in it.
async fn begin(
    shard: &Rc<Shard>,
    call: &Call,
    request: &ShareFetchRequest,
    key: &SessionKey,
) -> Result<(), ErrorCode> {
    share_version::check(shard)?;
    call.context.authorize(ResourceType::Group, &key.group)?;
    share_acknowledgements::check_ids(key)?;
    let limits = [
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.max_records,
    ];
    if request.is_renew_ack && limits != [0; 4] {
        return Err(ErrorCode::InvalidRequest);
    }
    let connection = &call.context.connection;
    if request.share_session_epoch != OPENS {
        let mut sessions = shard.share_sessions.borrow_mut();
        return sessions.advance(key, connection, request.share_session_epoch);
    }
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| !partition.acknowledgement_batches.is_empty()) {
        return Err(ErrorCode::InvalidRequest);
    }
    connections::end_former(shard, key).await;
    let opened = shard.share_sessions.borrow_mut().open(key, connection);
    match opened {
        Ok(()) => connections::watch(shard),
        Err(_) => reactor::sleep(LIMIT_PAUSE).await,
    }
    opened
}

/// The partitions to read. Those that this broker does not lead get their error in `reads`.
fn wanted(
    shard: &Shard,
    call: &Call,
    request: &ShareFetchRequest,
    key: &SessionKey,
    reads: &mut BTreeMap<(Uuid, i32), ShareRead>,
) -> Vec<TopicIdPartition> {
    let named = |topic: Uuid, index: i32| TopicIdPartition::new(topic, PartitionId(index));
    let added = request.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| named(topic.topic_id, partition.partition_index))
    });
    let forgotten = request
        .forgotten_topics_data
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|index| named(topic.topic_id, *index)));
    let image = shard.image();
    let is_known = |key: &TopicIdPartition| image.partition(key.topic_id, key.partition).is_some();
    let mut sessions = shard.share_sessions.borrow_mut();
    let partitions = sessions.update(key, added, forgotten, is_known);
    drop(sessions);
    let mut led = Vec::with_capacity(partitions.len());
    for key in partitions {
        match share_acknowledgements::locate(shard, &call.context, key.topic_id, key.partition.0) {
            Ok(key) => led.push(key),
            Err(code) => drop(reads.insert((key.topic_id, key.partition.0), ShareRead::refused(code))),
        }
    }
    led
}

/// Leaves out partitions without news.
fn respond(
    shard: &Shard,
    call: &Call,
    key: &SessionKey,
    response: &mut ShareFetchResponse,
    acknowledged: BTreeMap<(Uuid, i32), ErrorCode>,
    mut reads: BTreeMap<(Uuid, i32), ShareRead>,
) {
    for name in acknowledged.keys() {
        reads
            .entry(*name)
            .or_insert_with(|| ShareRead::refused(ErrorCode::None));
    }
    for ((topic_id, index), read) in reads {
        let acknowledge_error = acknowledged.get(&(topic_id, index)).copied();
        let read_from = TopicIdPartition::new(topic_id, PartitionId(index));
        let has_changed = shard
            .share_sessions
            .borrow_mut()
            .report(key, &read_from, read.code);
        if !has_changed && read.acquired.is_empty() && acknowledge_error.is_none() {
            continue;
        }
        let acknowledge_error = acknowledge_error.unwrap_or_default();
        let is_moved = [read.code, acknowledge_error].contains(&ErrorCode::NotLeaderOrFollower);
        let partition = ShareFetchPartitionResponse {
            index,
            error: read.code,
            acknowledge_error,
            current_leader: if is_moved {
                share_acknowledgements::leader_of(shard, topic_id, index)
            } else {
                None
            },
            records: read.records,
            acquired: read
                .acquired
                .iter()
                .map(|acquired| {
                    (
                        acquired.first_offset,
                        acquired.last_offset,
                        acquired.delivery_count,
                    )
                })
                .collect(),
        };
        if partition.current_leader.is_some() && response.node_endpoints.is_empty() {
            response.node_endpoints = shard.cluster.node_endpoints(call.listener());
        }
        match response.topics.last_mut() {
            Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
            _ => response.topics.push(ShareFetchTopicResponse {
                topic_id,
                partitions: vec![partition],
            }),
        }
    }
}
