//! Produce: appends records to the partitions that this broker leads.
//!
//! The ordered part runs at the first poll: decode, validate, split by shard, append. The free part waits
//! until the records are on stable storage, and answers. So requests of one connection reach each partition
//! in order. An append that must wait, for example for a busy disk, joins a queue that keeps this order.
//!
//! A request for one partition takes a shorter way through the same steps, without lists. Its ordered part runs before the first poll.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::log::Appended;
use futures_util::future::join;
use kafka_protocol::protocol::StrBytes;
use metadata::client_quota::QuotaKey;
use metadata::controller::InternalTopic;
use metadata::image::{ClusterImage, TopicImage};
use net::connection::{ConnectionContext, ConnectionId, Reply};
use net::produce::{
    LeaderIdAndEpoch, ProducePartitionResponse, ProduceRequest, ProduceResponse, ProduceTopicResponse,
    SingleProduce, SingleResponse,
};
use node::access::RequestContext;
use reactor::Instant;
use shard::coordinators::confirmation::Claim;
use shard::partition::Rejection;
use shard::{Shard, on_owner, scatter};
use types::TopicIdPartition;
use types::{AclOperation, ErrorCode, Offset, ResourceType};
use uuid::Uuid;

use super::{Answer, Api};
use crate::handling::append::{ACKS_ALL, ACKS_NONE, Work, append, append_now, ready_partition};
use crate::handling::{locate, older_clients};
use crate::request::{Call, Outcome};

/// Versions 0 to 2 are advertised because librdkafka before 2.11 checks for them (KAFKA-18659). They are
/// rejected as in Kafka.
pub static API: Api = Api {
    min_served: 3,
    ..Api::new(0, "Produce", (0, 13), begin)
        .needs(&[
            (AclOperation::Write, ResourceType::Topic),
            (AclOperation::Write, ResourceType::TransactionalId),
        ])
        .pipelined()
        .counting_entries()
};

const TOPIC_ID_SINCE: i16 = 13;
const IMPLICIT_ADD_SINCE: i16 = 12;

fn begin(shard: Rc<Shard>, mut call: Call) -> Answer {
    let (header, context) = (&call.request.header, &call.context);
    let has_quota = context.work.is_some() || shard.quotas.limits(QuotaKey::ProducerByteRate);
    let request = (!has_quota).then(|| SingleProduce::parse(header.api_version, &call.request.body));
    let Some(request) = request.flatten() else {
        // Borrowed, because an async function would hold its arguments twice.
        return Box::pin(async move { answer(&shard, &mut call).await });
    };
    let admitted = find_topic(context, &shard.image(), request.name, request.topic_id)
        .and_then(|topic| admit(&shard, context, topic, request.index, request.acks));
    let single = Single {
        response: request.begin_response(header.api_version, header.correlation_id),
        topic_id: request.topic_id,
        index: request.index,
        to: ReplyTo::of(&call, request.acks),
    };
    let (records, timeout, client) = (
        request.records,
        timeout_of(request.timeout_ms),
        client_of(context),
    );
    let key = match admitted {
        Ok(key) => key,
        Err(code) => return Box::pin(std::future::ready(Ok(single.refuse(&shard, code, None)))),
    };
    let work = Work {
        records: SingleProduce::take_records(call.take_body(), records),
        acks: single.to.acks,
        timeout,
        claim: None,
        client,
    };
    let Some(partition) = ready_partition(&shard, &key, &work) else {
        return Box::pin(async move {
            let result = on_owner(&shard, key, work, append).await?;
            Ok(single.reply(&shard, result))
        });
    };
    match append_now(&shard, &partition, work) {
        Ok(pending) => Box::pin(async move {
            let result = pending.acknowledged(&shard).await;
            Ok(single.reply(&shard, result.map_err(|error| pending.rejection(error))))
        }),
        Err(error) => Box::pin(std::future::ready(Ok(single.reply(&shard, Err(error))))),
    }
}

/// The parts of any request that its reply needs.
struct ReplyTo {
    connection: Rc<ConnectionContext>,
    received: Instant,
    version: i16,
    correlation_id: i32,
    acks: i16,
}

impl ReplyTo {
    fn of(call: &Call, acks: i16) -> ReplyTo {
        ReplyTo {
            connection: call.request.connection.clone(),
            received: call.request.received,
            version: call.version(),
            correlation_id: call.request.header.correlation_id,
            acks,
        }
    }
}

/// The parts of a [`SingleProduce`] that its reply needs.
struct Single {
    response: SingleResponse,
    topic_id: Uuid,
    index: i32,
    to: ReplyTo,
}

impl Single {
    #[inline]
    fn reply(self, shard: &Shard, result: Result<Appended, Rejection>) -> Reply {
        match result {
            Ok(_) if self.to.acks == ACKS_NONE => Reply::None,
            Ok(appended) => self
                .response
                .finish(&acknowledgement(self.index, &appended))
                .into(),
            Err(error) => self.refuse(shard, ErrorCode::None, Some(error)),
        }
    }

    /// Answers like a request for many partitions: with the `code` of [`admit`], or else with the `error` of the append.
    #[cold]
    fn refuse(self, shard: &Shard, code: ErrorCode, error: Option<Rejection>) -> Reply {
        let topic = ProduceTopicResponse {
            name: StrBytes::from_string(self.response.name()),
            topic_id: self.topic_id,
            partitions: vec![ProducePartitionResponse::refused(self.index, code)],
        };
        let mut response = ProduceResponse {
            topics: vec![topic],
            ..ProduceResponse::default()
        };
        fill(
            shard,
            &self.to,
            &mut response,
            error.map(Err).into_iter().collect(),
        );
        reply(shard, &self.to, &response)
    }
}

async fn answer(shard: &Rc<Shard>, call: &mut Call) -> Outcome {
    let quota = call.quota(shard, QuotaKey::ProducerByteRate).map(Box::new);
    let request_bytes = call.request_bytes();
    let (mut request, _entries) =
        call.parse_counting(shard, API.conduct.order, ProduceRequest::parse_counting)?;
    let to = ReplyTo::of(call, request.acks);
    let (mut response, items) = resolve(shard, &call.context, &mut request);
    drop(request);
    let results = match &quota {
        None => scatter(shard, items, append).await?,
        // The charge begins in the first poll, so it holds back the connection's next request.
        Some(quota) => {
            let charged = call.transferred(shard, quota, request_bytes);
            Box::pin(join(charged, scatter(shard, items, append))).await.1?
        }
    };
    fill(shard, &to, &mut response, results);
    response.throttle_time_ms = call.context.throttle_time_ms();
    Ok(reply(shard, &to, &response))
}

fn reply(shard: &Shard, to: &ReplyTo, response: &ProduceResponse) -> Reply {
    let mut failed = false;
    for topic in &response.topics {
        for partition in topic
            .partitions
            .iter()
            .filter(|partition| !partition.error.is_ok())
        {
            shard.metrics.error(API.key, partition.error);
            failed = true;
        }
    }
    if to.acks == ACKS_NONE {
        // Without a response, only closing the connection can report the error. Kafka does the same.
        return if failed {
            Reply::refuse("a produce request with acks=0 has failed")
        } else {
            Reply::None
        };
    }
    Reply::from(response.to_frame(to.version, to.correlation_id))
}

/// Moves the records of all partitions that this broker leads to items, and rejects the others. The response has the order of the
/// request. Its partitions without an error are those of the items, and wait for [`fill`].
fn resolve(
    shard: &Shard,
    context: &RequestContext,
    request: &mut ProduceRequest,
) -> (ProduceResponse, Vec<(TopicIdPartition, Work)>) {
    let mut items = Vec::with_capacity(request.topics.iter().map(|topic| topic.partitions.len()).sum());
    let acks = request.acks;
    let timeout = timeout_of(request.timeout_ms);
    let claim = claim(context, request.transactional_id.as_deref());
    let client = client_of(context);
    let image = shard.image();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &mut request.topics {
        let found = find_topic(context, &image, &topic.name, topic.topic_id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &mut topic.partitions {
            let admitted = claim.clone().and_then(|claim| {
                let key = admit(shard, context, found?, partition.index, acks)?;
                let records = partition.records.take().unwrap_or_default();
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
            let error = admitted.err().unwrap_or(ErrorCode::None);
            partitions.push(ProducePartitionResponse::refused(partition.index, error));
        }
        topics.push(ProduceTopicResponse {
            partitions,
            name: std::mem::take(&mut topic.name),
            topic_id: topic.topic_id,
        });
    }
    let response = ProduceResponse {
        topics,
        throttle_time_ms: 0,
        node_endpoints: Vec::new(),
    };
    (response, items)
}

/// Completes the response of [`resolve`] with the results of its items.
fn fill(
    shard: &Shard,
    to: &ReplyTo,
    response: &mut ProduceResponse,
    results: Vec<Result<Appended, Rejection>>,
) {
    let mut results = results.into_iter();
    let mut points_elsewhere = false;
    for topic in &mut response.topics {
        for partition in &mut topic.partitions {
            let index = partition.index;
            if partition.error == ErrorCode::None {
                match results.next() {
                    Some(Ok(appended)) => *partition = acknowledgement(index, &appended),
                    Some(Err(error)) => *partition = error.to_response(index),
                    None => partition.error = ErrorCode::UnknownServerError,
                }
            }
            partition.error = older_clients::translate(API.key, to.version, partition.error);
            if partition.error == ErrorCode::NotLeaderOrFollower {
                points_elsewhere = true;
                partition.current_leader = leader_of(shard, topic.topic_id, &topic.name, index);
            }
        }
    }
    if points_elsewhere {
        response.node_endpoints = shard.cluster.node_endpoints(&to.connection.listener);
    }
    to.connection.produce_refusals.apply(to.received, response);
}

fn acknowledgement(index: i32, appended: &Appended) -> ProducePartitionResponse {
    if appended.base_offset == Offset::NONE {
        // Clients take this for a success without an offset.
        return ProducePartitionResponse::refused(index, ErrorCode::DuplicateSequenceNumber);
    }
    ProducePartitionResponse::appended(
        index,
        appended.base_offset.0,
        appended.log_append_time.0,
        appended.log_start_offset.0,
    )
}

fn timeout_of(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}

fn client_of(context: &RequestContext) -> Option<ConnectionId> {
    (!context.principal.is_member()).then_some(context.connection.id)
}

/// The topic that a request names, if its client may write there.
fn find_topic<'a>(
    context: &RequestContext,
    image: &'a ClusterImage,
    name: &str,
    id: Uuid,
) -> Result<&'a Arc<TopicImage>, ErrorCode> {
    if context.api_version >= TOPIC_ID_SINCE {
        locate::by_id(context, image, id)
    } else {
        locate::by_name(context, image, name)
    }
}

/// Checks the request for one partition before reading its records, in the order of Kafka's checks.
fn admit(
    shard: &Shard,
    context: &RequestContext,
    topic: &Arc<TopicImage>,
    index: i32,
    acks: i16,
) -> Result<TopicIdPartition, ErrorCode> {
    let led = locate::led_here(shard, topic, index);
    if matches!(led, Err(ErrorCode::UnknownTopicOrPartition)) {
        return led;
    }
    if !(ACKS_ALL..=1).contains(&acks) {
        return Err(ErrorCode::InvalidRequiredAcks);
    }
    let is_audit_event = || *topic.name == *InternalTopic::AUDIT && context.principal.is_member();
    if topic.is_internal() && !is_audit_event() {
        // Kafka lets only its own coordinators write to internal topics.
        return Err(ErrorCode::InvalidTopicException);
    }
    led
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
    Ok(Some(Claim::new(id, context.api_version, IMPLICIT_ADD_SINCE)))
}
