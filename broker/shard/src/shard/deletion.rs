//! Deletes replicas. They leave the shard at once, and one task renames their folders in batches. So no image waits for the disk.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use engine::directory::closed_log;
use metadata::image::{ClusterImage, TopicImage};
use node::log_dirs::{ClosedPartition, DeletedFolders, DirIndex};
use reactor::sync::Notify;
use types::{PartitionId, TopicIdPartition};

use super::partitions::Slot;
use super::{Shard, TimeSlice, topic_config};
use crate::partition::batch_rules::ms;

/// The deletions that wait for the shard's task. They hold only replicas that the shard has had.
#[derive(Default)]
pub(super) struct DeletionQueue {
    waiting: RefCell<Vec<Deletion>>,
    is_running: Cell<bool>,
    ended: Notify,
}

struct Deletion {
    folders: DeletedFolders,
    /// `file.delete.delay.ms`
    delay_ms: i64,
    slots: Vec<(TopicIdPartition, Slot)>,
}

impl DeletionQueue {
    /// Waits until all folders are renamed.
    pub(super) async fn finished(&self) {
        while self.is_running.get() {
            self.ended.notified().await;
        }
    }
}

/// `before` still has the topic's configs.
pub(super) fn delete_topic(shard: &Rc<Shard>, before: &ClusterImage, topic: &TopicImage) {
    enqueue(shard, before, topic, None);
    shard.partitions.forget_metrics(topic.id);
}

pub(super) fn delete_replica(shard: &Rc<Shard>, topic: &TopicImage, index: PartitionId) {
    enqueue(shard, &shard.image(), topic, Some(index));
}

fn enqueue(shard: &Rc<Shard>, image: &ClusterImage, topic: &TopicImage, only: Option<PartitionId>) {
    let folders = DeletedFolders {
        topic: topic.name.clone(),
        partition: only,
        topic_id: topic.id,
    };
    let deletions = &shard.node.log_dirs.deletions;
    deletions.begin(folders.clone(), shard.router.shard_count());
    let indexes = only.map_or_else(
        || Vec::from_iter(topic.partitions.keys().copied()),
        |only| vec![only],
    );
    let keys = indexes
        .into_iter()
        .map(|index| TopicIdPartition::new(topic.id, index));
    let slots = Vec::from_iter(keys.filter_map(|key| Some((key, take_slot(shard, topic, key)?))));
    if slots.is_empty() {
        return deletions.end(&folders);
    }
    shard.deletions.waiting.borrow_mut().push(Deletion {
        folders,
        delay_ms: ms(topic_config::resolve(shard, image, &topic.name).file_delete_delay_ms),
        slots,
    });
    if !shard.deletions.is_running.replace(true) {
        reactor::spawn(run(shard.clone())).detach();
    }
}

/// Takes a replica out of service. Its waiting requests fail.
fn take_slot(shard: &Shard, topic: &TopicImage, key: TopicIdPartition) -> Option<Slot> {
    shard.replication.fetchers.unfollow(&key);
    shard.replication.damaged.forget(&key);
    shard.replication.compactable.forget(&key);
    shard.moves.cancel(&key);
    let slot = shard.partitions.slots.borrow_mut().remove(&key)?;
    shard.coordinators.unload(&topic.name, key.partition);
    shard.replication.role_changes.note(key);
    if let Slot::Queued(queue) = &slot {
        queue.delete();
    }
    if let Some(partition) = slot.opened() {
        partition.retire();
    }
    shard.share_partitions.leave(&key);
    Some(slot)
}

async fn run(shard: Rc<Shard>) {
    loop {
        let batch = shard.deletions.waiting.take();
        if batch.is_empty() {
            break;
        }
        let (mut ended, mut keys) = (Vec::new(), Vec::new());
        let mut by_delay = BTreeMap::<i64, Vec<PathBuf>>::new();
        let mut time_slice = TimeSlice::begin();
        for deletion in batch {
            for (key, slot) in deletion.slots {
                let folder = release(&shard, slot).await;
                let path =
                    folder.map(|dir| shard.partition_path(dir, &deletion.folders.topic, key.partition));
                by_delay.entry(deletion.delay_ms).or_default().extend(path);
                keys.push(key);
                time_slice.pause_if_over().await;
            }
            ended.push(deletion.folders);
        }
        forget_replay(&shard, &keys).await;
        for (delay_ms, paths) in by_delay {
            if let Err(error) = closed_log::delete(paths, delay_ms).await {
                tracing::warn!(%error, "cannot delete a log: the next start sets its folder aside");
            }
        }
        ended
            .iter()
            .for_each(|folders| shard.node.log_dirs.deletions.end(folders));
    }
    shard.deletions.is_running.set(false);
    shard.deletions.ended.notify_waiters();
}

/// Waits until nothing uses the replica's files. Returns the log directory that has its folder, unless that is offline.
async fn release(shard: &Shard, slot: Slot) -> Option<DirIndex> {
    let (partition, closed) = match slot {
        Slot::Open(partition) => (Some(partition), None),
        Slot::Queued(queue) => {
            queue.finished().await;
            let closed = queue
                .closed
                .replace_with(|closed| ClosedPartition::new(closed.dir));
            (queue.opened(), Some(closed))
        }
        Slot::Closed(closed) | Slot::Offline { closed, .. } => (None, Some(closed)),
        Slot::Lost => return None,
    };
    let (index, has_folder) = match partition {
        Some(partition) => {
            partition.retire();
            partition.log.clone().abandon().await;
            (partition.dir(), true)
        }
        None => closed.map(|closed| (closed.dir, closed.last_state.is_some()))?,
    };
    let dir = shard.node.log_dirs.get(index);
    dir.partition_removed();
    (has_folder && dir.is_online()).then_some(index)
}

/// Keeps a replay that waits for space away from partitions whose folders are renamed next.
async fn forget_replay(shard: &Shard, keys: &[TopicIdPartition]) {
    for (index, dir) in shard.node.log_dirs.iter() {
        let waiting = Vec::from_iter(keys.iter().copied().filter(|key| dir.replay().has(key)));
        if !waiting.is_empty() {
            let dirs = shard.node.log_dirs.clone();
            reactor::background(move || dirs.get(index).replay().forget(&waiting)).await;
        }
    }
}
