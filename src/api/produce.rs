//! Produce: appends records to the partitions that this broker leads.
//!
//! The ordered part runs at the first poll: decode, validate, split by shard, append. The free part waits
//! until the records are on stable storage, and answers. So requests of one connection reach each partition
//! in order.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{Batch, BatchProducer};
use engine::planted::{self, Bug};
use metadata::client_quota::QuotaKey;
use metadata::controller::InternalTopic;
use metadata::image::TopicImage;
use net::connection::Reply;
use net::produce::{
    LeaderIdAndEpoch, ProducePartitionResponse, ProduceRequest, ProduceResponse, ProduceTopic,
    ProduceTopicResponse,
};
use types::{AclOperation, ErrorCode, Offset, ResourceType};

use super::Api;
use crate::access::RequestContext;
use crate::coordinators::confirmation::{self, Claim, Since};
use crate::handling::locate;
use crate::partition::ProduceError;
use crate::partition::{Origin, Partition};
use crate::request::{Call, Outcome};
use crate::shard::{Shard, scatter};
use types::TopicIdPartition;

/// Versions 0 to 2 are advertised because librdkafka before 2.11 checks for them (KAFKA-18659). They are
/// rejected as in Kafka.
pub static API: Api = Api {
    min_served: 3,
    ..Api::new(0, "Produce", (0, 13), |shard, call| Box::pin(answer(shard, call)))
        .needs(&[
            (AclOperation::Write, ResourceType::Topic),
            (AclOperation::Write, ResourceType::TransactionalId),
        ])
        .pipelined()
};

const ACKS_NONE: i16 = 0;
const ACKS_ALL: i16 = -1;
const TOPIC_ID_SINCE: i16 = 13;
const TRANSACTIONS_SINCE: Since = Since {
    abortable: 11,
    implicit_add: 12,
};

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let (version, correlation_id) = (call.version(), call.request.header.correlation_id);
    let quota = call.quota(&shard, QuotaKey::ProducerByteRate);
    let request_bytes = call.request_bytes();
    let request = ProduceRequest::parse(version, call.take_body())?;
    let acks = request.acks;
    let patience = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let claim = claim(&call.context, request.transactional_id.as_deref());
    let mut slots = Slots::new(request.topics);
    let items = slots.resolve(&shard, &call.context, acks, patience, &claim);
    let results = scatter(&shard, items, append).await?;
    let mut response = slots.fill(&shard, call.listener(), results);
    call.context
        .connection
        .produce_refusals
        .apply(call.request.received, &mut response);
    if let Some(quota) = &quota {
        Box::pin(call.transferred(&shard, quota, request_bytes)).await;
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

/// The response in the order of the request, filled in as the partitions answer.
struct Slots {
    topics: Vec<(ProduceTopicResponse, Vec<(i32, Slot)>)>,
}

enum Slot {
    Records(Option<BytesMut>),
    /// Sent to its shard. The number is the position of the result.
    Asked(usize),
    Refused(ErrorCode),
}

impl Slots {
    fn new(topics: Vec<ProduceTopic>) -> Slots {
        let slots = topics.into_iter().map(|topic| {
            let partitions = topic
                .partitions
                .into_iter()
                .map(|partition| (partition.index, Slot::Records(partition.records)));
            let partitions = partitions.collect();
            (
                ProduceTopicResponse {
                    name: topic.name,
                    topic_id: topic.topic_id,
                    partitions: Vec::new(),
                },
                partitions,
            )
        });
        Slots {
            topics: slots.collect(),
        }
    }

    /// Collects the records of all partitions that this broker leads, and rejects the others.
    fn resolve(
        &mut self,
        shard: &Shard,
        context: &RequestContext,
        acks: i16,
        patience: Duration,
        claim: &Result<Option<Claim>, ErrorCode>,
    ) -> Vec<(TopicIdPartition, Work)> {
        let image = shard.image();
        let mut items = Vec::new();
        for (topic, slots) in &mut self.topics {
            let found = if context.api_version >= TOPIC_ID_SINCE {
                locate::by_id(context, &image, topic.topic_id)
            } else {
                locate::by_name(context, &image, &topic.name)
            };
            for (index, slot) in slots {
                let Slot::Records(records) = slot else { continue };
                let checked = claim.clone().and_then(|claim| {
                    let key = found.and_then(|topic| admit(shard, context, topic, *index, acks))?;
                    Ok((key, claim))
                });
                *slot = match checked {
                    Ok((key, claim)) => {
                        items.push((
                            key,
                            Work {
                                records: records.take(),
                                acks,
                                patience,
                                claim,
                            },
                        ));
                        Slot::Asked(items.len() - 1)
                    }
                    Err(code) => Slot::Refused(code),
                };
            }
        }
        items
    }

    fn fill(
        self,
        shard: &Shard,
        listener: &str,
        results: Vec<Result<Done, ProduceError>>,
    ) -> ProduceResponse {
        let mut results: Vec<Option<Result<Done, ProduceError>>> = results.into_iter().map(Some).collect();
        let mut response = ProduceResponse::default();
        let mut points_elsewhere = false;
        for (mut topic, slots) in self.topics {
            for (index, slot) in slots {
                let answer = match slot {
                    Slot::Asked(position) => match results.get_mut(position).and_then(Option::take) {
                        Some(Ok(done)) => ProducePartitionResponse::appended(
                            index,
                            done.base_offset.0,
                            done.log_append_time_ms,
                            done.log_start_offset.0,
                        ),
                        Some(Err(error)) => error.to_response(index),
                        None => ProducePartitionResponse::refused(index, ErrorCode::UnknownServerError),
                    },
                    Slot::Refused(code) => ProducePartitionResponse::refused(index, code),
                    Slot::Records(_) => {
                        ProducePartitionResponse::refused(index, ErrorCode::UnknownServerError)
                    }
                };
                topic.partitions.push(match answer.error {
                    ErrorCode::NotLeaderOrFollower => {
                        points_elsewhere = true;
                        ProducePartitionResponse {
                            current_leader: leader_of(shard, &topic, index),
                            ..answer
                        }
                    }
                    _ => answer,
                });
            }
            response.topics.push(topic);
        }
        if points_elsewhere {
            response.node_endpoints = shard.cluster.node_endpoints(listener);
        }
        response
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

fn leader_of(shard: &Shard, topic: &ProduceTopicResponse, index: i32) -> Option<LeaderIdAndEpoch> {
    let image = shard.image();
    let topic = image
        .topic(topic.topic_id)
        .or_else(|| image.topic_by_name(&topic.name))?;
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
    patience: Duration,
    /// The transaction to which the records belong.
    claim: Option<Claim>,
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
    let turn = match transactional_producer(&records)? {
        None => None,
        Some(producer) => {
            let claim = work.claim.as_ref().ok_or(ProduceError::NoTransactionalId)?;
            // boxed: few batches are transactional
            let confirmed = Box::pin(confirmation::confirm(&shard, &partition, claim, &producer)).await;
            confirmed.map_err(ProduceError::Transaction)?
        }
    };
    let appended = partition
        .append(records, Origin::Client)
        .inspect_err(|_| shard.disk_failed(&partition))?;
    drop(turn);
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
            let patience = work.patience.saturating_sub(took);
            // boxed to keep futures that only wait for the disk small: a request can have hundreds of
            // partitions
            if !is_replicated(&partition, end) {
                Box::pin(replicate(&partition, end, patience)).await?;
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

fn is_replicated(partition: &Partition, end: Offset) -> bool {
    partition.log.high_watermark() >= end || planted::is(Bug::AcknowledgedByLeaderAlone)
}

/// Waits until all in-sync replicas have the records. This depends on no clock: only the metadata defines the
/// ISR.
async fn replicate(partition: &Partition, end: Offset, patience: Duration) -> Result<(), ProduceError> {
    reactor::timeout(patience, partition.replicated(end))
        .await
        .map_err(|_| ProduceError::TimedOut)??;
    Ok(())
}
