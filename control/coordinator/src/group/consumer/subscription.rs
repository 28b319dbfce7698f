//! The topics of a group's members in the cluster's metadata.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{ClusterImage, TopicImage};
use types::Offset;
use uuid::Uuid;

use super::group::ConsumerGroup;
use crate::group::record::ConsumerMember;

/// Ids of the topics that exist.
pub(super) fn topic_ids(
    group: &ConsumerGroup,
    member: &ConsumerMember,
    image: &ClusterImage,
) -> BTreeSet<Uuid> {
    let names = group.subscribed_topics(member).into_iter();
    names.filter_map(|name| image.topic_id(name)).collect()
}

/// The topics among `topics` that exist and that the member subscribes to. A member has far fewer topics than
/// its pattern matches.
pub(in crate::group) fn subscribed_among<'a>(
    group: &ConsumerGroup,
    member: &ConsumerMember,
    image: &ClusterImage,
    topics: impl Iterator<Item = &'a Uuid>,
) -> BTreeSet<Uuid> {
    let pattern = member.subscribed_topic_regex.as_ref();
    let matched = pattern.and_then(|pattern| group.patterns().get(pattern));
    let is_subscribed = |name: &str| {
        member.subscribed_topic_names.contains(name)
            || matched.is_some_and(|matched| matched.topics.contains(name))
    };
    let existing = topics.filter_map(|id| image.topic(*id));
    existing
        .filter(|topic| is_subscribed(&topic.name))
        .map(|topic| topic.id)
        .collect()
}

/// Stays the same while neither the topics of a group nor the cluster's metadata change.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(in crate::group) struct TopicsVersion {
    revision: u64,
    metadata_offset: Offset,
}

impl TopicsVersion {
    pub(in crate::group) fn of(group: &ConsumerGroup, image: &ClusterImage) -> TopicsVersion {
        TopicsVersion {
            revision: group.revisions().topics,
            metadata_offset: image.position().offset,
        }
    }
}

pub(in crate::group) fn partition_count(topic: &TopicImage) -> i32 {
    i32::try_from(topic.partition_count()).unwrap_or(i32::MAX)
}

/// Changes if a subscribed topic is created, deleted, created again, or gets more partitions. 0: no topics.
///
/// Kafka computes another hash. So a group of a cluster that ringlog has taken over rebalances once.
pub(in crate::group) fn metadata_hash(group: &ConsumerGroup, image: &ClusterImage) -> i64 {
    let of_application = group
        .topology()
        .into_iter()
        .flat_map(|topology| topology.topics());
    let topics: BTreeMap<&Uuid, i32> = group
        .all_subscribed_topics()
        .chain(of_application)
        .filter_map(|name| image.topic_by_name(name))
        .map(|topic| (&topic.id, partition_count(topic)))
        .collect();
    if topics.is_empty() {
        return 0;
    }
    let bytes = topics
        .into_iter()
        .flat_map(|(id, count)| id.as_bytes().iter().copied().chain(count.to_be_bytes()));
    fnv1a(bytes) as i64
}

/// The 64-bit FNV-1a hash: the same on every broker.
fn fnv1a(bytes: impl Iterator<Item = u8>) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0000_0100_0000_01b3;
    bytes.fold(OFFSET_BASIS, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(PRIME)
    })
}
