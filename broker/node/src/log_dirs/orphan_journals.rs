//! Journals in `ringlog.journal.dir` that none of this broker's log directories uses. They keep deleted records until they are erased.
//!
//! | created by | decision | why it may have the only copy of a record |
//! |---|---|---|
//! | another broker of the cluster | ignore it | that broker shares the directory |
//! | another cluster, or an unknown directory | keep it, warn | our metadata says nothing about its partitions |
//! | one of our directories, which has not left it | keep it, warn | ours may be a copy, or restored from a backup |
//! | one of our directories, which has left it | erase it when no partition needs it | |
//! | another directory of this broker | erase it when no partition needs it | |

use std::collections::BTreeSet;
use std::path::Path;

use engine::directory::MetaProperties;
use engine::journal::Orphan;
use metadata::image::{ClusterImage, PartitionImage};
use types::{BrokerId, DirectoryId, TopicIdPartition};

use super::found::assigned;
use super::set::{Assigned, LogDirs};

/// A journal that this broker may erase.
pub struct OrphanJournal {
    orphan: Orphan,
    partitions: BTreeSet<TopicIdPartition>,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Ignore,
    Keep,
    EraseWhenUnneeded,
}

impl OrphanJournal {
    /// Finds and reads the journals in `root`. Blocking.
    pub fn find(root: &Path, set: &LogDirs, cluster_id: &str, own: BrokerId) -> Vec<OrphanJournal> {
        let log_dirs: Vec<&Path> = set.online().map(|(_, dir)| dir.path()).collect();
        let orphans = Orphan::list(root, &log_dirs).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot look for unused journals");
            Vec::new()
        });
        let mut found = Vec::new();
        for orphan in orphans {
            let partitions = match judge(&orphan, set, cluster_id, own) {
                Verdict::Ignore => continue,
                Verdict::Keep => Err("another log directory may need it".to_owned()),
                Verdict::EraseWhenUnneeded => orphan.partitions().map_err(|error| error.to_string()),
            };
            let dir = orphan.dir.display();
            match partitions {
                Ok(partitions) => {
                    tracing::warn!(%dir, partitions = partitions.len(),
                        "found an unused journal: it stays until its partitions are deleted, or in sync without it");
                    found.push(OrphanJournal { orphan, partitions });
                }
                Err(why) => {
                    tracing::warn!(%dir, why, "keeping an unused journal: it may have acknowledged records, and deleted ones");
                }
            }
        }
        found
    }

    /// Whether the journal's log directory would replay an entry if it returned. `image` must be current. `is_replaced` says whether a
    /// partition is complete without a former replica of this broker.
    pub fn is_needed(
        &self,
        set: &LogDirs,
        (image, own): (&ClusterImage, BrokerId),
        is_replaced: fn(BrokerId, &PartitionImage) -> bool,
    ) -> bool {
        self.partitions.iter().any(|key| {
            let Some((topic, partition)) = image
                .topic(key.topic_id)
                .zip(image.partition(key.topic_id, key.partition))
            else {
                return false;
            };
            let place = set.assigned(assigned(topic, key.partition, own));
            let is_rebuilt = matches!(place, Assigned::To(dir) if set.get(dir).is_online());
            !is_replaced(own, partition) || partition.replicas.contains(&own) && !is_rebuilt
        })
    }

    /// Blocking.
    pub fn erase(self) {
        let dir = self.orphan.dir.display();
        match self.orphan.erase() {
            Ok(true) => tracing::info!(%dir, "erased an unused journal: no partition needs its records"),
            Ok(false) => {
                tracing::warn!(%dir, "keeping an unused journal: its log directory still links to it")
            }
            Err(error) => tracing::warn!(%dir, %error, "cannot erase an unused journal"),
        }
    }
}

fn judge(orphan: &Orphan, set: &LogDirs, cluster_id: &str, own: BrokerId) -> Verdict {
    let creator = MetaProperties::parse(&orphan.creator).ok();
    let is_here = |id| set.iter().any(|(_, dir)| dir.id() == Some(DirectoryId(id)));
    match creator.filter(|creator| creator.cluster_id == cluster_id) {
        _ if orphan.is_left => Verdict::EraseWhenUnneeded,
        None => Verdict::Keep,
        Some(creator) if creator.node_id != own.0 => Verdict::Ignore,
        Some(creator) if creator.directory_id.is_none_or(is_here) => Verdict::Keep,
        Some(_) => Verdict::EraseWhenUnneeded,
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::super::set::LogDir;
    use super::*;

    /// Breaks in production: a broker erases the journal of its neighbour or of its original, or keeps that of a replaced disk.
    #[test]
    fn only_the_journals_of_former_directories_may_be_erased() {
        let set = LogDirs::new(vec![LogDir::online(
            "/a".into(),
            DirectoryId(Uuid::from_u128(1000)),
            None,
        )]);
        let verdict = |creator: &str, is_left| {
            let (dir, creator) = ("/journals/one".into(), creator.into());
            judge(
                &Orphan {
                    dir,
                    creator,
                    is_left,
                },
                &set,
                "ours",
                BrokerId(1),
            )
        };
        let of = |cluster: &str, node: i32, directory: u128| {
            let directory = engine::format::partition_metadata::to_base64(Uuid::from_u128(directory));
            format!("version=1\ncluster.id={cluster}\nnode.id={node}\ndirectory.id={directory}\n")
        };
        assert_eq!(verdict(&of("ours", 1, 1001), false), Verdict::EraseWhenUnneeded);
        assert_eq!(verdict(&of("ours", 1, 1000), true), Verdict::EraseWhenUnneeded);
        assert_eq!(verdict(&of("ours", 1, 1000), false), Verdict::Keep);
        assert_eq!(verdict(&of("ours", 2, 1001), false), Verdict::Ignore);
        assert_eq!(verdict(&of("other", 1, 1001), false), Verdict::Keep);
        assert_eq!(verdict("", false), Verdict::Keep);
    }
}
