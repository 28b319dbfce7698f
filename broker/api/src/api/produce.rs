//! Produce: appends records to the partitions that this broker leads.
//!
//! The ordered part runs at the first poll: decode, validate, split by shard, append. The free part waits
//! until the records are on stable storage, and answers. So requests of one connection reach each partition
//! in order.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{Batch, BatchInfo, BatchProducer};
use engine::planted::{self, Bug};
use metadata::client_quota::QuotaKey;
use metadata::controller::InternalTopic;
use metadata::image::TopicImage;
use net::connection::{ConnectionId, Reply};
use net::produce::{
    LeaderIdAndEpoch, ProducePartitionResponse, ProduceRequest, ProduceResponse, ProduceTopicResponse,
};
use node::RegistryHandle;
use node::access::RequestContext;
use shard::coordinators::confirmation::{self, Claim, Since};
use shard::partition::ProduceError;
use shard::partition::{Origin, Partition};
use shard::{Shard, on_owner, scatter};
use types::TopicIdPartition;
use types::{AclOperation, ErrorCode, Offset, ResourceType};
use uuid::Uuid;

use super::Api;
use crate::handling::locate;
use crate::request::{Call, Outcome};

/// Versions 0 to 2 are advertised because librdkafka before 2.11 checks for them (KAFKA-18659). They are
/// rejected as in Kafka.
pub static API: Api = Api {
    min_served: 3,
    ..Api::new(0, "Produce", (0, 13), |shard, mut call| {
        // Borrowed, because an async function would hold its arguments twice.
        Box::pin(async move { answer(&shard, &mut call).await })
    })
    .needs(&[
        (AclOperation::Write, ResourceType::Topic),
        (AclOperation::Write, ResourceType::TransactionalId),
    ])
    .pipelined()
    .counting_entries()
};

const ACKS_NONE: i16 = 0;
const ACKS_ALL: i16 = -1;
const TOPIC_ID_SINCE: i16 = 13;
const TRANSACTIONS_SINCE: Since = Since {
    abortable: 11,
    implicit_add: 12,
};

async fn answer(shard: &Rc<Shard>, call: &mut Call) -> Outcome {
    let (version, correlation_id) = (call.version(), call.request.header.correlation_id);
    let quota = call.quota(shard, QuotaKey::ProducerByteRate).map(Box::new);
    let request_bytes = call.request_bytes();
    let (request, _entries) =
        call.parse_counting(shard, API.conduct.order, ProduceRequest::parse_counting)?;
    let acks = request.acks;
    let (mut response, mut items) = resolve(shard, &call.context, request);
    if items.len() == 1 {
        let (key, work) = items.swap_remove(0);
        drop(items);
        let result = on_owner(shard, key, work, append).await?;
        fill(shard, call.listener(), &mut response, [result]);
    } else {
        let results = scatter(shard, items, append).await?;
        fill(shard, call.listener(), &mut response, results);
    }
    call.context
        .connection
        .produce_refusals
        .apply(call.request.received, &mut response);
    if let Some(quota) = &quota {
        Box::pin(call.transferred(shard, quota, request_bytes)).await;
    }
    response.throttle_time_ms = call.context.throttle_time_ms();
    for partition in response
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .filter(|partition| !partition.error.is_ok())
    {
        shard.metrics.error(API.key, partition.error);
    }
    if acks == ACKS_NONE {
        let failed = response
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .any(|partition| !partition.error.is_ok());
        // Without a response, only closing the connection can report the error. Kafka does the same.
        return Ok(if failed {
            Reply::refuse("a produce request with acks=0 has failed")
        } else {
            Reply::None
        });
    }
    Ok(Reply::from(response.to_frame(version, correlation_id)))
}

/// Collects the records of all partitions that this broker leads, and rejects the others. The response has the order of the
/// request. Its partitions without an error are those of the items, and wait for [`fill`].
fn resolve(
    shard: &Shard,
    context: &RequestContext,
    request: ProduceRequest,
) -> (ProduceResponse, Vec<(TopicIdPartition, Work)>) {
    let acks = request.acks;
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let claim = claim(context, request.transactional_id.as_deref());
    let client = (!context.principal.is_member()).then_some(context.connection.id);
    let image = shard.image();
    let mut items = Vec::with_capacity(request.topics.iter().map(|topic| topic.partitions.len()).sum());
    let topics = request.topics.into_iter().map(|topic| {
        let found = if context.api_version >= TOPIC_ID_SINCE {
            locate::by_id(context, &image, topic.topic_id)
        } else {
            locate::by_name(context, &image, &topic.name)
        };
        let partitions = topic.partitions.into_iter().map(|partition| {
            let admitted = claim.clone().and_then(|claim| {
                let key = admit(shard, context, found?, partition.index, acks)?;
                let records = partition.records;
                items.push((
                    key,
                    Work {
                        records,
                        acks,
                        timeout,
                        claim,
                        client,
                    },
                ));
                Ok(())
            });
            ProducePartitionResponse::refused(partition.index, admitted.err().unwrap_or(ErrorCode::None))
        });
        ProduceTopicResponse {
            partitions: partitions.collect(),
            name: topic.name,
            topic_id: topic.topic_id,
        }
    });
    let response = ProduceResponse {
        topics: topics.collect(),
        ..ProduceResponse::default()
    };
    (response, items)
}

/// Completes the response of [`resolve`] with the results of its items.
fn fill(
    shard: &Shard,
    listener: &str,
    response: &mut ProduceResponse,
    results: impl IntoIterator<Item = Result<Done, ProduceError>>,
) {
    let mut results = results.into_iter();
    let mut points_elsewhere = false;
    for topic in &mut response.topics {
        for partition in &mut topic.partitions {
            let index = partition.index;
            if partition.error == ErrorCode::None {
                *partition = match results.next() {
                    Some(Ok(done)) => ProducePartitionResponse::appended(
                        index,
                        done.base_offset.0,
                        done.log_append_time_ms,
                        done.log_start_offset.0,
                    ),
                    Some(Err(error)) => error.to_response(index),
                    None => ProducePartitionResponse::refused(index, ErrorCode::UnknownServerError),
                };
            }
            if partition.error == ErrorCode::NotLeaderOrFollower {
                points_elsewhere = true;
                partition.current_leader = leader_of(shard, topic.topic_id, &topic.name, index);
            }
        }
    }
    if points_elsewhere {
        response.node_endpoints = shard.cluster.node_endpoints(listener);
    }
}

/// Checks the request for one partition before reading its records.
fn admit(
    shard: &Shard,
    context: &RequestContext,
    topic: &Arc<TopicImage>,
    index: i32,
    acks: i16,
) -> Result<TopicIdPartition, ErrorCode> {
    if !(ACKS_ALL..=1).contains(&acks) {
        return Err(ErrorCode::InvalidRequiredAcks);
    }
    let is_audit_event = || *topic.name == *InternalTopic::AUDIT && context.principal.is_member();
    if topic.is_internal() && !is_audit_event() {
        // Kafka lets only its own coordinators write to internal topics.
        return Err(ErrorCode::InvalidTopicException);
    }
    locate::led_here(shard, topic, index)
}

fn leader_of(shard: &Shard, topic_id: Uuid, name: &str, index: i32) -> Option<LeaderIdAndEpoch> {
    let image = shard.image();
    let topic = image.topic(topic_id).or_else(|| image.topic_by_name(name))?;
    let partition = locate::partition(topic, index)?;
    Some(LeaderIdAndEpoch {
        leader_id: partition.leader?.0,
        leader_epoch: partition.leader_epoch.0,
    })
}

/// The transaction that a request names.
fn claim(context: &RequestContext, transactional_id: Option<&str>) -> Result<Option<Claim>, ErrorCode> {
    let Some(id) = transactional_id else {
        return Ok(None);
    };
    context.authorize(ResourceType::TransactionalId, id)?;
    Ok(Some(Claim::new(id, context.api_version, &TRANSACTIONS_SINCE)))
}

/// The producer of a transactional batch.
fn transactional_producer(records: &[u8]) -> Result<Option<BatchProducer>, ProduceError> {
    match Batch::split_first(records) {
        Ok((batch, _)) if batch.attributes().is_transactional() => {
            batch.producer().map(Some).ok_or(ProduceError::NoTransactionalId)
        }
        // the log rejects what is no batch
        Ok(_) | Err(_) => Ok(None),
    }
}

/// The records for one partition.
struct Work {
    records: Option<BytesMut>,
    acks: i16,
    /// How long acks=all may wait for the followers.
    timeout: Duration,
    /// The transaction to which the records belong.
    claim: Option<Claim>,
    /// `None` for a broker. Its dead letters and audit events need no schema id, as if it led the partition itself.
    client: Option<ConnectionId>,
}

struct Done {
    base_offset: Offset,
    log_append_time_ms: i64,
    log_start_offset: Offset,
}

/// Runs on the partition's shard. Appends at once, or in order after the log has opened, then waits for the
/// disk.
async fn append(shard: Rc<Shard>, key: TopicIdPartition, work: Work) -> Result<Done, ProduceError> {
    let partition = shard.partition(&key).await.map_err(ProduceError::Unavailable)?;
    if work.acks == ACKS_ALL {
        partition
            .check_in_sync()
            .map_err(ProduceError::NotEnoughReplicas)?;
    }
    if shard.node.log_dirs.get(partition.dir()).is_full() {
        return Err(ProduceError::NoRoom);
    }
    let records = work
        .records
        .filter(|records| !records.is_empty())
        .ok_or(ProduceError::NoRecords)?;
    let validated = match work.client {
        Some(client) if partition.checks_schema_ids() => {
            partition.check_writable(&records)?;
            // boxed: other topics must not pay for the size of this future
            Some(Box::pin(check_schema_ids(&shard, &partition, &records, client)).await?)
        }
        Some(_) | None => None,
    };
    let turn = match transactional_producer(&records)? {
        None => None,
        Some(producer) => {
            let claim = work.claim.as_ref().ok_or(ProduceError::NoTransactionalId)?;
            partition.check_writable(&records)?;
            // boxed: few batches are transactional
            let confirmed = Box::pin(confirmation::confirm(&shard, &partition, claim, &producer)).await;
            confirmed.map_err(ProduceError::Transaction)?
        }
    };
    let appended = partition
        .append_validated(records, validated.as_deref(), Origin::Client)
        .inspect_err(|_| shard.disk_failed(&partition))?;
    drop((turn, validated));
    let end = appended.commit_offset();
    if work.acks == ACKS_NONE {
        partition.commit_unawaited();
        if partition.log.is_over_budget() {
            let committed = partition.commit(end).await;
            committed.inspect_err(|_| shard.disk_failed(&partition))?;
        }
    } else {
        let began = reactor::now();
        let committed = partition.commit(end).await;
        if committed.is_err() && !partition.leads() {
            return Err(ProduceError::Deposed); // the records were truncated, which is no disk failure
        }
        committed.inspect_err(|_| shard.disk_failed(&partition))?;
        let now = reactor::now();
        let took = now.saturating_since(began);
        shard.metrics.sync_latency.borrow_mut().observe(took);
        if work.acks == ACKS_ALL {
            let timeout = work.timeout.saturating_sub(took);
            // boxed to keep futures that only wait for the disk small: a request can have hundreds of
            // partitions
            if !is_replicated(&partition, end) {
                Box::pin(replicate(&partition, end, timeout)).await?;
            }
            partition
                .check_in_sync()
                .map_err(ProduceError::NotEnoughReplicasAfterAppend)?;
        } else if !shard.node.session.is_live(now) {
            // Checked after the disk write: another leader may have been elected while this process was
            // suspended.
            return Err(ProduceError::Deposed);
        }
    }
    Ok(Done {
        base_offset: appended.base_offset,
        log_append_time_ms: appended.log_append_time.0,
        log_start_offset: appended.log_start_offset,
    })
}

async fn check_schema_ids(
    shard: &Rc<Shard>,
    partition: &Partition,
    records: &[u8],
    client: ConnectionId,
) -> Result<Box<BatchInfo>, ProduceError> {
    let asking = shard.clone();
    let catch_up = async move || match &asking.node.registry {
        Some(registry) => registry.catch_up().await.is_ok(),
        None => false,
    };
    let ids = shard.node.registry.as_ref().map(RegistryHandle::ids);
    let checked = partition.check_schema_ids(records, client, ids, catch_up);
    checked.await.map(Box::new)
}

fn is_replicated(partition: &Partition, end: Offset) -> bool {
    partition.log.high_watermark() >= end || planted::is(Bug::AcknowledgedByLeaderAlone)
}

/// Waits until all in-sync replicas have the records. This depends on no clock: only the metadata defines the
/// ISR.
async fn replicate(partition: &Partition, end: Offset, timeout: Duration) -> Result<(), ProduceError> {
    reactor::timeout(timeout, partition.replicated(end))
        .await
        .map_err(|_| ProduceError::TimedOut)??;
    Ok(())
}
