//! Replicas that lost their directory for good: the disk was replaced, or somebody removed the directory.
//!
//! Such a replica starts again with an empty log, as a follower that is neither in the ISR nor in the ELR. A
//! replica that is in one of them may not start empty. Records that this broker acknowledged would be
//! missing, and a leader with an empty log would make all others truncate theirs. Without a leader it may not
//! start empty either: an unclean election could choose the empty log.
//!
//! The only replica of a tiered partition, or of a compacted one with a backup, may start empty, because it recovers from the bucket
//! before it serves. That loses the records that were not uploaded, so the topic must allow unclean elections. The same holds if only
//! its segments are gone.

use metadata::image::{ConfigResource, PartitionImage, TopicImage};
use node::log_dirs::Assigned;
use node::log_dirs::ClosedPartition;
use types::BrokerId;

use super::image_changes::assigned;
use super::{Shard, topic_config};

/// The new place of a replica that is in none of this broker's directories; `None` if it may not start empty.
pub(super) fn new_place(
    shard: &Shard,
    topic: &TopicImage,
    partition: &PartitionImage,
) -> Option<ClosedPartition> {
    let dirs = &shard.node.log_dirs;
    // The replica may be in a directory that is offline now.
    if dirs.offline_count() > 0 || dirs.assigned(assigned(shard, partition)) != Assigned::Unknown {
        return None;
    }
    if !may_start_empty(shard.node.id, partition) && !may_start_from_bucket(shard, topic, partition) {
        return None;
    }
    dirs.least_loaded().map(ClosedPartition::new)
}

fn may_start_empty(own: BrokerId, partition: &PartitionImage) -> bool {
    let is_led_by_another = partition.leader.is_some_and(|leader| leader != own);
    is_led_by_another
        && !partition.isr.contains(&own)
        && !partition.eligible_leader_replicas.contains(&own)
        && !partition.last_known_elr.contains(&own)
}

fn may_start_from_bucket(shard: &Shard, topic: &TopicImage, partition: &PartitionImage) -> bool {
    if partition.replicas.len() > 1 || !shard.is_recovering(partition) {
        return false;
    }
    let image = shard.image();
    let overrides = topic_config::overrides(&image, &ConfigResource::topic(&topic.name));
    let config = topic_config::view(&shard.node, &image).election(overrides);
    config.is_in_bucket && config.unclean_election && !topic.is_internal()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an empty replica counts as one that has the records, and the others truncate
    /// their logs.
    #[test]
    fn only_a_replica_outside_isr_and_elr_may_start_empty() {
        let [own, other] = [BrokerId(1), BrokerId(2)];
        let led = PartitionImage {
            leader: Some(other),
            replicas: vec![own, other],
            isr: vec![other],
            ..PartitionImage::default()
        };
        assert!(may_start_empty(own, &led));
        let excluded: [fn(&mut PartitionImage, BrokerId); 5] = [
            |partition, own| partition.isr.push(own),
            |partition, own| partition.eligible_leader_replicas.push(own),
            |partition, own| partition.last_known_elr.push(own),
            |partition, own| partition.leader = Some(own),
            |partition, _| partition.leader = None,
        ];
        for change in excluded {
            let mut partition = led.clone();
            change(&mut partition, own);
            assert!(!may_start_empty(own, &partition), "{partition:?}");
        }
    }
}
