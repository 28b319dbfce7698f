//! Answers the questions about tiered storage: [`net::tiers`].

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use net::tiers::{Bucket, Late, Partition, TOPICS_MAX, Upload};
use node::Node;
use node::access::RequestContext;
use node::remote::counters::PartitionStatus;
use shard::{Shard, ShardGone, topic_config};
use types::{AclOperation, LeanCollect, ResourceType, TopicIdPartition};

/// In an outage all partitions are late, for one cause.
const LATE_MAX: usize = 100;

/// `None`: the broker has no bucket.
pub fn bucket(node: &Node, context: &RequestContext) -> Option<Bucket> {
    let remote = node.remote.as_ref()?;
    let now_ms = reactor::wall_ms();
    let mut bucket = Bucket {
        problem: remote.problem().map(|problem| problem.to_string()),
        backup_problem: remote.counters.backups.problem(reactor::now()),
        ..Bucket::default()
    };
    for (key, status) in remote.counters.partitions() {
        bucket.remote_bytes += status.remote_bytes;
        bucket.lag_bytes += status.lag_bytes;
        if status.is_late(now_ms)
            && bucket.late.len() < LATE_MAX
            && context.allows(AclOperation::Describe, ResourceType::Topic, &status.topic)
        {
            bucket.late.push(Late {
                topic: status.topic.to_string(),
                partition: key.partition.0,
                cause: status.cause(),
            });
        }
    }
    Some(bucket)
}

/// Begins or prolongs a round of `ringlog cluster upload`. `None`: the broker has no bucket.
pub fn upload(shard: &Shard, context: &RequestContext, is_first: bool) -> Option<Upload> {
    let remote = shard.node.remote.as_ref()?;
    let rounds = &remote.counters.upload_rounds;
    if is_first || rounds.current(reactor::now()).is_none() {
        rounds.begin();
    }
    let mut upload = rounds.ask(reactor::now(), shard.router.shard_count());
    if let Some(problem) = remote.problem().filter(|_| !upload.has_backups) {
        upload.backup_problem = Some(problem.to_string());
    } else if remote.config.is_read_only {
        upload.backup_problem = Some("the broker has ringlog.remote.read.only=true".to_owned());
    }
    let is_allowed = |topic: &str| context.allows(AclOperation::Describe, ResourceType::Topic, topic);
    upload.missing.retain(|tail| is_allowed(&tail.topic));
    upload.local_topics.retain(|topic| is_allowed(topic));
    Some(upload)
}

/// The partitions of `topics` that this broker leads and uploads.
pub async fn partitions(
    shard: &Rc<Shard>,
    context: &RequestContext,
    topics: Vec<String>,
) -> Result<Vec<Partition>, ShardGone> {
    if shard.node.remote.is_none() {
        return Ok(Vec::new());
    }
    let is_allowed = |topic: &String| context.allows(AclOperation::Describe, ResourceType::Topic, topic);
    let topics = topics.into_iter().take(TOPICS_MAX).filter(is_allowed);
    let topics: Arc<BTreeSet<String>> = Arc::new(topics.lean_collect());
    let parts = shard.everywhere(async move |shard: Rc<Shard>| of_shard(&shard, &topics).await);
    Ok(parts.await?.into_iter().flatten().collect())
}

async fn of_shard(shard: &Rc<Shard>, topics: &BTreeSet<String>) -> Vec<Partition> {
    let (image, now_ms) = (shard.image(), reactor::wall_ms());
    let mut partitions = Vec::new();
    for measured in shard.measured_in(|topic| topics.contains(topic)).await {
        let Some(topic) = image.topic_by_name(&measured.topic) else {
            continue;
        };
        let key = TopicIdPartition::new(topic.id, measured.partition);
        let Some(status) = status(shard, &key).await else {
            continue;
        };
        partitions.push(Partition {
            topic: measured.topic.to_string(),
            partition: measured.partition.0,
            local_bytes: measured.bytes,
            remote_bytes: status.remote_bytes,
            tiered_end: status.end.map(|end| end.0),
            lag_bytes: status.lag_bytes,
            lag_ms: status.lag_ms(now_ms),
            cause: status.cause(),
        });
    }
    partitions
}

/// `None` unless this broker uploads the partition. Opens a log only if it was not open since this broker leads it.
async fn status(shard: &Rc<Shard>, key: &TopicIdPartition) -> Option<PartitionStatus> {
    if let Some(status) = shard.node.remote.as_ref()?.counters.partition(key) {
        return Some(status);
    }
    let image = shard.image();
    let name = &image.topic(key.topic_id)?.name;
    if !topic_config::resolve(shard, &image, name).remote.is_tiered {
        return None;
    }
    let part = shard.led_partition(key).await.ok()?.log.remote_part();
    Some(PartitionStatus {
        end: part.map(|part| part.end),
        remote_bytes: part.map_or(0, |part| part.size_bytes),
        ..PartitionStatus::default()
    })
}
