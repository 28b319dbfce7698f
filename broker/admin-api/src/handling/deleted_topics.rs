//! Authorizes, answers and audits the requests of [`net::deleted_topics`].

use std::collections::BTreeMap;

use audit::Change;
use bytes::Bytes;
use metadata::controller::{self, DeletedFolder, KeptTopic, PurgeTopic};
use metadata::image::ConfigResource;
use net::activity::encode;
use net::deleted_topics::{DeletedTopic, Kept, Request};
use net::tiers::TOPICS_MAX;
use node::access::RequestContext;
use node::remote::deleted_folder;
use shard::Shard;
use shard::topic_config::{overrides, view};
use types::{AclOperation, ErrorCode, LeanCollect, Refusal, ResourceType, UuidText};

use super::service_access::{audit, authorize};

pub async fn answer(shard: &Shard, context: &mut RequestContext, request: Request) -> Bytes {
    context.audit_as("DeletedTopicsAdmin");
    match request {
        Request::Preview { topics } => encode(&Ok::<_, Refusal>(preview(shard, context, topics))),
        Request::List { topic } => encode(&Ok::<_, Refusal>(list(shard, context, topic.as_deref()))),
        Request::Purge {
            topic,
            id,
            deleted_ms,
        } => encode(&purge(shard, context, topic, id, deleted_ms).await),
    }
}

fn preview(shard: &Shard, context: &RequestContext, topics: Vec<String>) -> BTreeMap<String, u64> {
    let config = shard.node.remote.as_ref().map(|remote| &remote.config);
    let Some(config) = config.filter(|config| !config.is_read_only && config.keep_deleted_ms > 0) else {
        return BTreeMap::new();
    };
    let image = shard.image();
    let is_kept = |name: &String| {
        let deletion = || view(&shard.node, &image).deletion(overrides(&image, &ConfigResource::topic(name)));
        let topic = image.topic_by_name(name);
        context.allows(AclOperation::Describe, ResourceType::Topic, name)
            && topic.is_some_and(|topic| KeptTopic::would_keep(topic, &deletion(), &image))
    };
    let kept = topics.into_iter().take(TOPICS_MAX).filter(is_kept);
    kept.map(|name| (name, config.keep_deleted_ms)).lean_collect()
}

fn list(shard: &Shard, context: &RequestContext, wanted: Option<&str>) -> Vec<DeletedTopic> {
    let (node, image) = (&shard.node, shard.image());
    // Without a bucket, nothing purges a topic.
    let keep_ms = node
        .remote
        .as_ref()
        .map_or(u64::MAX, |remote| remote.config.keep_deleted_ms);
    let allows = |operation, name: &str| context.allows(operation, ResourceType::Topic, name);
    let kept = KeptTopic::all(&image).map(|topic| {
        let has_configs = wanted == Some(&topic.name) && allows(AclOperation::DescribeConfigs, &topic.name);
        let folder = topic.folder();
        let kept = Kept {
            deleted_ms: topic.deleted_ms,
            until_ms: topic.until_ms(keep_ms),
            partition_count: topic.partition_count,
            replication_factor: topic.replication_factor,
            is_compacted: topic.is_compacted,
            next_producer_id: topic.next_producer_id,
            configs: has_configs.then_some(topic.configs),
        };
        (folder, Some(kept))
    });
    let all = kept.chain(DeletedFolder::all(&image).map(|folder| (folder, None)));
    let shown = all.filter(|(folder, _)| {
        wanted.is_none_or(|wanted| wanted == folder.topic) && allows(AclOperation::Describe, &folder.topic)
    });
    let topics = shown.map(|(folder, kept)| DeletedTopic {
        id: UuidText(folder.topic_id).to_string(),
        folder: deleted_folder(&node.cluster_id, &folder).to_string(),
        name: folder.topic,
        kept,
    });
    topics.collect()
}

/// The right to delete the topic is not enough: the kept objects protect against the mistakes of the users that have it.
async fn purge(
    shard: &Shard,
    context: &RequestContext,
    topic: String,
    id: String,
    deleted_ms: i64,
) -> Result<(), Refusal> {
    authorize(context, AclOperation::Alter, &[])?;
    let may_delete = context.require(AclOperation::Delete, ResourceType::Topic, &topic);
    may_delete.map_err(|code| Refusal::new(code, format!("The request needs DELETE on topic {topic}.")))?;
    let request = PurgeTopic {
        name: topic.clone(),
        id: UuidText::parse(&id)
            .ok_or_else(|| Refusal::new(ErrorCode::InvalidRequest, "The topic id is invalid."))?,
        deleted_ms,
    };
    let decided = shard
        .call_controller(controller::Request::PurgeTopic(request))
        .await;
    let result = decided
        .map(drop)
        .map_err(|error| Refusal::new(error.code, error.to_string()));
    audit(context, Some(&Change::TopicPurged { topic, id }), &result);
    result
}
