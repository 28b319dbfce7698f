//! Answers the question about the topics that a client may not describe: [`net::hidden_topics`].

use net::hidden_topics::HiddenTopics;
use node::access::RequestContext;
use shard::{Shard, topic_config};
use types::{AclOperation, ErrorCode, ResourceType};

use super::setup::TOPICS_PER_TURN;

pub async fn count(shard: &Shard, context: &RequestContext) -> Result<HiddenTopics, ErrorCode> {
    context.require_on_cluster(AclOperation::Describe)?;
    let (image, mut hidden) = (shard.image(), HiddenTopics::default());
    for (index, topic) in image.topics().enumerate() {
        if index.is_multiple_of(TOPICS_PER_TURN) {
            reactor::yield_turn().await;
        }
        if context.allows(AclOperation::Describe, ResourceType::Topic, &topic.name) {
            continue;
        }
        hidden.topic_count += 1;
        for partition in topic.partitions.values() {
            if partition.leader.is_none() {
                hidden.unavailable_partition_count += 1;
            } else if partition
                .original_replicas()
                .any(|id| !partition.isr.contains(&id))
            {
                let minimum = topic_config::resolve(shard, &image, &topic.name).min_insync_replicas;
                let required = minimum.required(partition.original_replicas().count());
                hidden.unavailable_partition_count += usize::from(partition.isr.len() < required);
                hidden.under_replicated_partition_count += 1;
            }
        }
    }
    Ok(hidden)
}
