//! Answers the question about damaged replicas: [`net::damage`].

use std::rc::Rc;

use net::damage::MissingOffsets;
use node::access::RequestContext;
use shard::{Shard, ShardGone};
use types::{AclOperation, ResourceType};

/// A disk that comes back from an old backup has damaged all of its partitions.
const LISTED_MAX: usize = 1_000;

pub async fn missing_offsets(
    shard: &Rc<Shard>,
    context: &RequestContext,
) -> Result<Vec<MissingOffsets>, ShardGone> {
    let of_shards = shard.everywhere(async |shard: Rc<Shard>| shard.replication.damaged.missing_offsets());
    let (all, image) = (of_shards.await?, shard.image());
    let listed = all.into_iter().flatten().filter_map(|missing| {
        let topic = &image.topic(missing.key.topic_id)?.name;
        let is_allowed = context.allows(AclOperation::Describe, ResourceType::Topic, topic);
        is_allowed.then(|| MissingOffsets {
            topic: topic.to_string(),
            partition: missing.key.partition.0,
            first_offset: missing.offsets.start.0,
            last_offset: missing.offsets.end.0 - 1,
            is_lost: missing.is_lost,
        })
    });
    Ok(listed.take(LISTED_MAX).collect())
}
