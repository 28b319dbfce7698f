//! Counts the partitions of a shard that `ringlog cluster upload` still waits for.

use metadata::controller::InternalTopic;
use metadata::image::TopicImage;
use net::tiers::{NAMES_MAX, Tail, Upload};
use shard::{ShardId, topic_config};
use tiered::rules::Mode;
use types::{PartitionId, TopicIdPartition};

use super::leadership::{Progress, mode_of};
use super::limits::Limits;
use super::roster::Roster;

/// The shard's part of the broker's answer. The first shard adds the topics that do not use the bucket.
pub(super) async fn count(limits: &Limits, roster: &Roster) -> Upload {
    let (shard, image) = (&limits.shard, limits.shard.image());
    let mut upload = Upload::default();
    for topic in image.topics() {
        reactor::yield_turn().await;
        let config = topic_config::resolve(shard, &image, &topic.name);
        let has_offsets = [InternalTopic::OFFSETS, InternalTopic::SHARE_STATE].contains(&&*topic.name);
        if mode_of(&config) == Mode::Off || config.remote.is_drill() || topic.is_internal() {
            if !topic.is_internal() && shard.id() == ShardId(0) {
                upload.local_topic_count += 1;
                if upload.local_topics.len() < NAMES_MAX {
                    upload.local_topics.push(topic.name.to_string());
                }
            }
            if !has_offsets {
                continue;
            }
        }
        for (id, partition) in &topic.partitions {
            let key = TopicIdPartition::new(topic.id, *id);
            // The coordinators back up their offsets, so those partitions count only while they have none.
            if shard.owner(&key) != shard.id() || (has_offsets && partition.leader.is_some()) {
                continue;
            }
            upload.partition_count += 1;
            let mut tail = match (partition.leader, roster.leaderships.get(&key)) {
                (None, _) => unknown_tail(topic, *id, "the partition has no leader"),
                (Some(leader), _) if leader != shard.node.id => continue,
                (Some(_), None) => unknown_tail(topic, *id, "the leader does not serve yet"),
                (Some(_), Some(leadership)) => match leadership.progress(limits) {
                    Progress::Uploaded { has_grown } => {
                        upload.uploaded_count += 1;
                        upload.grown_count += usize::from(has_grown);
                        continue;
                    }
                    Progress::Missing(tail) => tail,
                },
            };
            if config.remote.is_tiered && config.remote.is_copy_disabled {
                tail.cause = Some("the topic has remote.log.copy.disable=true".to_owned());
            }
            if upload.missing.len() < NAMES_MAX {
                upload.missing.push(tail);
            }
        }
    }
    upload
}

fn unknown_tail(topic: &TopicImage, partition: PartitionId, cause: &str) -> Tail {
    Tail {
        topic: topic.name.to_string(),
        partition: partition.0,
        cause: Some(cause.to_owned()),
        ..Tail::default()
    }
}
