//! A topic whose group offsets follow the source.

use std::collections::BTreeMap;

use config::{MirrorLink, MirrorPhase, MirrorTopic};
use metadata::controller::{mirror_mark, mirror_topics, promotion_ends};
use metadata::image::{ClusterImage, TopicImage};
use mirror::offsets::Commit;
use types::{LeanCollect, Offset, PartitionId};
use uuid::Uuid;

/// A mirror that copies, or a topic after a planned promotion. From the begin of a failover, only the clamp changes a topic's offsets.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    pub id: Uuid,
    pub mark: MirrorTopic,
    partition_count: usize,
    /// After the promotion, the logs of the two clusters are equal only below these offsets.
    ends: Option<Vec<Offset>>,
}

impl Target {
    pub fn all(image: &ClusterImage, link: &MirrorLink) -> BTreeMap<String, Target> {
        let targets = mirror_topics(image, &link.name).filter_map(|(topic, mark)| {
            Some((topic.name.to_string(), Target::new(image, link, topic, mark)?))
        });
        targets.lean_collect()
    }

    pub fn named(image: &ClusterImage, link: &MirrorLink, name: &str) -> Option<Target> {
        Target::new(image, link, image.topic_by_name(name)?, mirror_mark(image, name)?)
    }

    fn new(image: &ClusterImage, link: &MirrorLink, topic: &TopicImage, mark: MirrorTopic) -> Option<Target> {
        let ends = match mark.phase {
            MirrorPhase::Copying | MirrorPhase::Promoting => None,
            MirrorPhase::Promoted {
                is_failover: false, ..
            } => Some(promotion_ends(image, &link.name, topic.id)?),
            MirrorPhase::FailingOver | MirrorPhase::Promoted { .. } => return None,
        };
        (mark.link_id == link.id).then_some(Target {
            id: topic.id,
            mark,
            partition_count: topic.partition_count(),
            ends,
        })
    }

    /// Whether the source's topic is still the one that was copied. Without ids, nothing shows that it was created again.
    pub fn copies(&self, source_topic_id: Uuid) -> bool {
        let own = self.mark.source_topic_id;
        own == source_topic_id || own.is_nil() || source_topic_id.is_nil()
    }

    /// The commit that stands for the source's here. `None`: this cluster has no copy of the partition.
    pub fn commit_for(&self, partition: PartitionId, commit: Commit) -> Option<Commit> {
        let index = partition.index().filter(|index| *index < self.partition_count)?;
        let Some(ends) = &self.ends else {
            return Some(commit);
        };
        // The group has read stray writes on the source. Here, other records have those offsets.
        let end = ends.get(index).copied().filter(|end| end.is_some())?;
        Some(match commit.offset > end {
            true => Commit::at_end(end),
            false => commit,
        })
    }
}

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, ProducerId};

    use super::*;

    fn target(ends: Option<Vec<Offset>>) -> Target {
        Target {
            id: Uuid::from_u128(1),
            mark: MirrorTopic {
                link: "old".to_owned(),
                link_id: Uuid::from_u128(2),
                source_topic_id: Uuid::from_u128(3),
                phase: MirrorPhase::Copying,
                generation: 0,
                created_ms: 0,
                is_in_rollback: false,
                own_producer_ids_below: ProducerId(0),
            },
            partition_count: 3,
            ends,
        }
    }

    /// Breaks in production: a group that has read stray writes on the source skips the first records that were produced here.
    #[test]
    fn offsets_are_limited_only_after_the_promotion() {
        let commit = |offset| Commit {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(4),
            metadata: "m".to_owned(),
            copied: None,
        };
        let stored = |target: &Target, index, offset| target.commit_for(PartitionId(index), commit(offset));
        let (copying, promoted) = (target(None), target(Some(vec![Offset(10), Offset::NONE])));
        assert_eq!(stored(&copying, 0, 99), Some(commit(99)));
        assert_eq!(stored(&copying, 3, 1), None);
        assert_eq!(stored(&promoted, 0, 10), Some(commit(10)));
        assert_eq!(stored(&promoted, 0, 11), Some(Commit::at_end(Offset(10))));
        assert_eq!((stored(&promoted, 1, 1), stored(&promoted, 2, 1)), (None, None));
    }

    /// Breaks in production: groups get the offsets of a topic that only has the mirror's name.
    #[test]
    fn a_replaced_source_topic_is_not_followed() {
        let target = target(None);
        assert!(target.copies(Uuid::from_u128(3)) && target.copies(Uuid::nil()));
        assert!(!target.copies(Uuid::from_u128(4)));
    }
}
