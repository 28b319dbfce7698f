//! Writes events to the audit topic, `__ringlog_audit`. Each shard has a task for its own ones. Clients never wait for it.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use metadata::controller::{ApiError, AutoCreateTopics, InternalTopic, Request, Response, all_know_audit};
use metadata::image::{ClusterImage, TopicImage};
use types::{BrokerId, ErrorCode, TopicIdPartition};

use super::batch::{self, Built};
use super::events::{AUDIT, Audit};

/// Events that arrive within this time share a batch.
const LINGER: Duration = Duration::from_millis(100);
/// Pause after a failed attempt. There are always some while the topic gets its first leaders.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Pause after a failed attempt while the broker stops.
const RETRY_SOON: Duration = Duration::from_millis(50);
/// Failed attempts before the log says so, and between its lines.
const ATTEMPTS_PER_LINE: usize = 30;
/// How long a broker that stops waits for the topic.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// The writer's interface to its broker. A shard provides it: shards own the events, so this crate cannot name them.
#[allow(async_fn_in_trait)] // why: the futures stay on their shard, so they need not be `Send`
pub trait Broker: 'static {
    fn id(&self) -> BrokerId;
    fn audit(&self) -> &Audit;
    fn image(&self) -> Arc<ClusterImage>;
    /// `max.message.bytes` of the audit topic.
    fn max_message_bytes(&self, image: &ClusterImage) -> usize;
    async fn call_controller(&self, request: Request) -> Result<Response, ApiError>;
    /// Appends a batch to the audit topic. Resolves when all in-sync replicas have it.
    async fn append(
        self: &Rc<Self>,
        partition: TopicIdPartition,
        leader: BrokerId,
        records: BytesMut,
    ) -> Result<(), ErrorCode>;
}

#[derive(Debug, thiserror::Error)]
enum WriteError {
    #[error("a broker of an earlier version does not know the topic")]
    Upgrading,
    #[error("the topic cannot be created: {0}")]
    NotCreated(ApiError),
    #[error("no partition has a leader")]
    NoLeader,
    #[error("partition {partition} does not take them: {code}")]
    Refused { partition: i32, code: ErrorCode },
    #[error("the events do not fit a batch: {0}")]
    Build(#[from] engine::batch::BuildError),
}

/// Starts to write the events of this shard. Ends with it.
pub async fn start(shard: Rc<impl Broker>) {
    reactor::spawn(write(shard)).detach();
}

/// Writes what waits. A broker that stops does it before it gives up its partitions.
pub async fn flush(shard: Rc<impl Broker>) {
    let audit = shard.audit();
    audit.end_windows();
    let _others_may_take_them = reactor::timeout(STOP_TIMEOUT, audit.trail().end()).await;
}

/// Writes the last events, after the last request. Other brokers may lead the topic now.
pub async fn finish(shard: Rc<impl Broker>) {
    flush(shard.clone()).await;
    let events = shard.audit().trail().waiting_count();
    if events > 0 {
        let topic = InternalTopic::AUDIT;
        tracing::error!(target: AUDIT, events, topic, "events are lost: the topic does not take them");
    }
}

async fn write(shard: Rc<impl Broker>) {
    let trail = shard.audit().trail().clone();
    let mut failures = 0;
    loop {
        trail.arrival().await;
        trail.pause(LINGER).await;
        let Err(error) = write_batch(&shard, failures).await else {
            failures = 0;
            continue;
        };
        failures += 1;
        if failures % ATTEMPTS_PER_LINE == 0 {
            let events = trail.waiting_count();
            tracing::warn!(target: AUDIT, reason = %error, events, "events for the audit topic wait");
        }
        reactor::sleep(RETRY_SOON).await;
        trail.pause(RETRY_AFTER).await;
    }
}

/// Writes the oldest events. After `failures`, it tries another partition.
async fn write_batch(shard: &Rc<impl Broker>, failures: usize) -> Result<(), WriteError> {
    let image = match shard.image().topic_by_name(InternalTopic::AUDIT) {
        Some(_) => shard.image(),
        None if !all_know_audit(&shard.image()) => return Err(WriteError::Upgrading),
        None => {
            create(shard).await?;
            shard.image()
        }
    };
    let topic = image.topic_by_name(InternalTopic::AUDIT);
    let to = topic.and_then(|topic| destination(shard.id(), topic, failures));
    let (partition, leader) = to.ok_or(WriteError::NoLeader)?;
    let max_bytes = shard.max_message_bytes(&image);
    let trail = shard.audit().trail();
    let Built { records, count } = trail.peek(|events| batch::build(events, max_bytes))?;
    shard
        .append(partition, leader, records)
        .await
        .map_err(|code| WriteError::Refused {
            partition: partition.partition.0,
            code,
        })?;
    trail.written(count);
    Ok(())
}

/// Prefers partitions that this broker leads: it does not need the others for them.
fn destination(
    broker: BrokerId,
    topic: &TopicImage,
    failures: usize,
) -> Option<(TopicIdPartition, BrokerId)> {
    let led = topic.partitions.iter();
    let led = led.filter_map(|(index, partition)| Some((partition.leader?, *index)));
    let (mut here, elsewhere): (Vec<_>, Vec<_>) = led.partition(|(leader, _)| *leader == broker);
    here.extend(elsewhere);
    let (leader, index) = *here.get(failures % here.len().max(1))?;
    Some((TopicIdPartition::new(topic.id, index), leader))
}

async fn create(shard: &Rc<impl Broker>) -> Result<(), WriteError> {
    let names = vec![InternalTopic::AUDIT.to_owned()];
    let create = Request::AutoCreateTopics(AutoCreateTopics { names });
    let answer = shard.call_controller(create).await;
    let refused = match answer.map_err(WriteError::NotCreated)? {
        Response::AutoCreateTopics(results) => results.into_iter().find_map(|topic| topic.result.err()),
        _ => None,
    };
    refused.map_or(Ok(()), |error| Err(WriteError::NotCreated(error)))
}
