//! The folders of deleted replicas that still have their names.
//!
//! Shards rename them in the background. A new log with the same name waits for that, whichever shard owns it. Otherwise it would take
//! the old folder, or the deletion would take the new one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use reactor::sync::lock;
use types::PartitionId;
use uuid::Uuid;

/// The folders of one deletion.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeletedFolders {
    pub topic: Arc<str>,
    /// `None`: all partitions of the topic.
    pub partition: Option<PartitionId>,
    pub topic_id: Uuid,
}

/// Shared by all shards. Counts for each deletion how many calls of [`Deletions::end`] are still to come.
#[derive(Debug, Default)]
pub struct Deletions(Mutex<BTreeMap<DeletedFolders, usize>>);

impl Deletions {
    /// Every shard begins and ends the deletion of a topic. The first one reserves the name for all, because it may open a log of the
    /// next topic with that name before the others have seen the image.
    pub fn begin(&self, folders: DeletedFolders, shard_count: usize) {
        let mut pending = lock(&self.0);
        match folders.partition {
            None => drop(pending.entry(folders).or_insert(shard_count)),
            Some(_) => *pending.entry(folders).or_default() += 1,
        }
    }

    pub fn end(&self, folders: &DeletedFolders) {
        let mut pending = lock(&self.0);
        match pending.get_mut(folders) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(pending.remove(folders)),
        }
    }

    /// Whether a deleted replica may still have the folder of this partition.
    pub fn is_pending(&self, topic: &Arc<str>, partition: PartitionId) -> bool {
        let pending = lock(&self.0);
        [None, Some(partition)].into_iter().any(|partition| {
            let of = |topic_id| DeletedFolders {
                topic: topic.clone(),
                partition,
                topic_id,
            };
            pending.range(of(Uuid::nil())..=of(Uuid::max())).next().is_some()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folders(partition: Option<i32>) -> DeletedFolders {
        DeletedFolders {
            topic: "t".into(),
            partition: partition.map(PartitionId),
            topic_id: Uuid::from_u128(7),
        }
    }

    /// Breaks in production: a topic is created again, and a slow shard deletes the folder that a quick one has just opened.
    #[test]
    fn a_topic_keeps_its_folders_until_the_last_shard_has_renamed_them() {
        let deletions = Deletions::default();
        let is_pending = |topic: &str| deletions.is_pending(&topic.into(), PartitionId(3));
        deletions.begin(folders(None), 2);
        deletions.end(&folders(None));
        assert!(is_pending("t") && !is_pending("t2"));
        deletions.begin(folders(None), 2);
        deletions.end(&folders(None));
        assert!(!is_pending("t"));
    }

    /// Breaks in production: a replica that leaves delays the other partitions of its topic.
    #[test]
    fn a_replica_reserves_only_its_own_folder() {
        let deletions = Deletions::default();
        let is_pending = |index| deletions.is_pending(&"t".into(), PartitionId(index));
        deletions.begin(folders(Some(1)), 16);
        deletions.begin(folders(Some(1)), 16);
        deletions.end(&folders(Some(1)));
        assert!(is_pending(1) && !is_pending(0));
        deletions.end(&folders(Some(1)));
        assert!(!is_pending(1));
    }
}
