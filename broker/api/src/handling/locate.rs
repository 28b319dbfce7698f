//! Finds a topic by name or id, and checks that this broker leads or replicates a partition.

use std::sync::Arc;

use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use node::access::RequestContext;
use shard::Shard;
use types::{ErrorCode, PartitionId, ResourceType, TopicIdPartition};
use uuid::Uuid;

/// The partition `index` of `topic`, if this broker leads it.
pub fn led_here(shard: &Shard, topic: &TopicImage, index: i32) -> Result<TopicIdPartition, ErrorCode> {
    let partition = partition(topic, index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if partition.leader != Some(shard.node.id) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(TopicIdPartition::new(topic.id, PartitionId(index)))
}

/// The partition `index` of `topic`, if this broker has a replica of it.
pub fn replicated_here(shard: &Shard, topic: &TopicImage, index: i32) -> Result<TopicIdPartition, ErrorCode> {
    let partition = partition(topic, index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if !partition.replicas.contains(&shard.node.id) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(TopicIdPartition::new(topic.id, PartitionId(index)))
}

/// The partition with this index, whichever broker leads it.
pub fn partition(topic: &TopicImage, index: i32) -> Option<&Arc<PartitionImage>> {
    topic.partitions.get(&PartitionId(index))
}

/// The topic with this name. As in Kafka, invalid names get the same error as unknown ones.
pub fn by_name<'a>(
    context: &RequestContext,
    image: &'a ClusterImage,
    name: &str,
) -> Result<&'a Arc<TopicImage>, ErrorCode> {
    context.authorize(ResourceType::Topic, name)?;
    image
        .topic_by_name(name)
        .ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// The topic with this id.
pub fn by_id<'a>(
    context: &RequestContext,
    image: &'a ClusterImage,
    id: Uuid,
) -> Result<&'a Arc<TopicImage>, ErrorCode> {
    let topic = image.topic(id).ok_or(ErrorCode::UnknownTopicId)?;
    context.authorize(ResourceType::Topic, &topic.name)?;
    Ok(topic)
}
