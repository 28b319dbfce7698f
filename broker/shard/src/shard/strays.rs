//! Deletes former replicas, which a start has renamed to `*-stray`. A broker that returns after its replicas were replaced would
//! otherwise have no room for new ones.
//!
//! | stray | decision | why it may be the only copy |
//! |---|---|---|
//! | its topic is unknown, or has another id | it stays | the metadata store may be the wrong one |
//! | an original replica is not in sync, or no other broker has one | it waits | the others may be lost |
//! | the leader lacks its last committed batch | it stays | old metadata, an unclean election, or a leader that began empty |
//! | none of these | it is deleted | |
//!
//! The same holds if the partition has returned to this broker: the new replica has its own folder, and nothing reads the stray.

use std::rc::Rc;
use std::time::Duration;

use engine::directory::{Stray, find_strays};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use metadata::image::{ClusterImage, LeaderRecovery, PartitionImage};
use node::cluster::connection_pool::Purpose;
use node::log_dirs::DirIndex;
use types::{BrokerId, TopicIdPartition};

use super::{RemoteLeader, Shard, topic_config};

/// Pause after each look at the strays. Images may come much more often.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Keep,
    Delete,
    /// A later image may allow the deletion.
    AwaitImage,
    /// The leader has not answered.
    AskAgain,
}

/// Runs on one shard, until no stray is left that it could delete.
pub(super) async fn delete_former_replicas(shard: Rc<Shard>) {
    let mut strays = Vec::new();
    for (index, dir) in shard.node.log_dirs.online() {
        let path = dir.path().to_owned();
        // The strays of an unreadable directory stay until the next start.
        let found = reactor::background(move || find_strays(&path))
            .await
            .unwrap_or_default();
        strays.extend(found.into_iter().map(|stray| (index, stray)));
    }
    while !strays.is_empty() && !shard.partitions.is_stopping() {
        let image_changed = shard.image_changed.notified();
        let mut asks_again = false;
        for (dir, stray) in std::mem::take(&mut strays) {
            match judge(&shard, dir, &stray).await {
                Verdict::Keep => {}
                Verdict::Delete => delete(stray).await,
                verdict @ (Verdict::AwaitImage | Verdict::AskAgain) => {
                    asks_again |= verdict == Verdict::AskAgain;
                    strays.push((dir, stray));
                }
            }
            reactor::yield_turn().await;
        }
        reactor::sleep(PAUSE).await;
        if !asks_again && !strays.is_empty() {
            image_changed.await;
        }
    }
}

async fn judge(shard: &Shard, dir: DirIndex, stray: &Stray) -> Verdict {
    let (image, own) = (shard.image(), shard.node.id);
    if !has_current_image(shard) {
        return Verdict::AwaitImage;
    }
    let topic = image
        .topic(stray.topic_id)
        .filter(|topic| *topic.name == *stray.partition.topic);
    let Some(partition) = topic.and_then(|topic| topic.partitions.get(&stray.partition.partition)) else {
        return Verdict::Keep;
    };
    if !shard.node.log_dirs.get(dir).is_online() {
        return Verdict::Keep;
    }
    if !is_replaced(own, partition) {
        return Verdict::AwaitImage;
    }
    match leader_has_records(shard, &image, partition, stray).await {
        Some(true) => Verdict::Delete,
        Some(false) => {
            tracing::warn!(stray = %stray.path.display(), "keeping a former replica: it has records that the partition's leader lacks");
            Verdict::Keep
        }
        None => Verdict::AskAgain,
    }
}

/// Before this process is active, the image may be an old one.
pub(super) fn has_current_image(shard: &Shard) -> bool {
    let (image, epoch) = (shard.image(), shard.node.session.broker_epoch());
    let own = image.broker(shard.node.id);
    own.is_some_and(|broker| Some(broker.epoch) == epoch && broker.is_active())
}

/// Whether the partition is complete without the stray of broker `own`. A replica that is being added does not count: it may need the
/// stray's space.
pub(super) fn is_replaced(own: BrokerId, partition: &PartitionImage) -> bool {
    let replicas = partition.replicas.iter();
    let mut original = replicas.filter(|replica| !partition.adding_replicas.contains(replica));
    partition.leader.is_some()
        && partition.leader_recovery != LeaderRecovery::Recovering
        && original.clone().all(|replica| partition.isr.contains(replica))
        && original.any(|replica| *replica != own)
}

/// Whether the leader's log has had the stray's late batch. `None`: the leader has not answered.
async fn leader_has_records(
    shard: &Shard,
    image: &ClusterImage,
    partition: &PartitionImage,
    stray: &Stray,
) -> Option<bool> {
    let Some((epoch, offset)) = stray.late_batch else {
        return Some(true);
    };
    let name = &stray.partition.topic;
    let asked = OffsetForLeaderPartition::default()
        .with_partition(stray.partition.partition.0)
        .with_current_leader_epoch(partition.leader_epoch.0)
        .with_leader_epoch(epoch.0);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(TopicName(StrBytes::from_string(name.clone())))
        .with_partitions(vec![asked]);
    let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
    let keys = [TopicIdPartition::new(stray.topic_id, stray.partition.partition)];
    let leader = RemoteLeader::new(partition.leader?, &keys);
    let response = leader.ask(shard, Purpose::Lag, &request).await?;
    let end = response
        .topics
        .first()?
        .partitions
        .first()
        .filter(|end| end.error_code == 0)?;
    // A replica that has copied a compacted log lacks the epochs whose records were all removed.
    let has_epoch =
        end.leader_epoch == epoch.0 || topic_config::resolve(shard, image, name).cleanup_policy.compact;
    Some(has_epoch && end.end_offset > offset.0)
}

/// Removes the segments first. So the next start still recognises a stray that a crash has left half deleted.
async fn delete(stray: Stray) {
    let path = stray.path.display();
    match reactor::remove_dir_gently(stray.path.clone(), ".log").await {
        Ok(()) => {
            tracing::info!(stray = %path, "deleted a former replica: its partition is in sync without it")
        }
        Err(error) => tracing::warn!(stray = %path, %error, "cannot delete a former replica"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the last copy of a partition is deleted, or a returning broker never frees its disk.
    #[test]
    fn a_stray_is_replaced_only_by_a_complete_partition_on_other_brokers() {
        let is_replaced = |replicas: &[i32], isr: &[i32], adding: &[i32]| {
            let partition = PartitionImage {
                leader: isr.first().copied().map(BrokerId),
                replicas: replicas.iter().copied().map(BrokerId).collect(),
                isr: isr.iter().copied().map(BrokerId).collect(),
                adding_replicas: adding.iter().copied().map(BrokerId).collect(),
                ..PartitionImage::default()
            };
            is_replaced(BrokerId(1), &partition)
        };
        assert!(is_replaced(&[2, 3], &[3, 2], &[]) && is_replaced(&[2], &[2], &[]));
        assert!(!is_replaced(&[2, 3], &[2], &[]) && !is_replaced(&[2], &[], &[]));
        // The partition has returned to this broker, or is returning.
        assert!(is_replaced(&[1, 2], &[2, 1], &[]) && is_replaced(&[1, 2], &[2], &[1]));
        assert!(!is_replaced(&[1, 2], &[2], &[]));
        // The only original replica may have begun empty.
        assert!(!is_replaced(&[1], &[1], &[]) && !is_replaced(&[2, 1], &[1], &[2]));
    }
}
