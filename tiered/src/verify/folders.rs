//! Finds the topics and partitions that the backups name, and whose folders are gone.

use std::collections::{BTreeMap, BTreeSet};

use config::RESTORED;
use types::LeanCollect;

use super::{Fault, Report};
use crate::format::PartitionFolder;
use crate::format::backup::{MetadataBackup, SavedRecords, SavedTopic, UploadsBackup};
use crate::owner::Owner;

/// Clusters are known by the prefix of their keys. That is empty if the URL names the cluster's folder.
#[derive(Default)]
pub(super) struct Expected {
    /// The topics of each cluster's newest backup.
    topics: BTreeMap<String, Vec<SavedTopic>>,
    /// Clusters that were restored. Their successors may have deleted their topics.
    superseded: BTreeSet<String>,
    uploads: UploadsBackup,
}

impl Expected {
    pub(super) fn add_owner(&mut self, key: &str, owner: &Owner) {
        let prefix = key.strip_suffix(Owner::FILE).filter(|_| owner.generation > 0);
        self.superseded.extend(prefix.map(str::to_owned));
    }

    /// Call it in the order of the keys.
    pub(super) fn add_metadata(&mut self, key: &str, backup: MetadataBackup) {
        if let Some((prefix, _)) = key.rsplit_once("cluster/metadata/") {
            self.topics.insert(prefix.to_owned(), backup.topics);
        }
    }

    pub(super) fn add_uploads(&mut self, backup: UploadsBackup) {
        self.uploads.merge(backup);
    }

    /// `present` are the partitions that have objects.
    pub(super) fn compare<'a>(
        &self,
        present: impl Iterator<Item = &'a PartitionFolder>,
        report: &mut Report,
    ) {
        let partitions: BTreeSet<&str> = present.map(PartitionFolder::as_str).lean_collect();
        let folders: BTreeSet<&str> = partitions
            .iter()
            .filter_map(|path| Some(path.rsplit_once('/')?.0))
            .lean_collect();
        for (prefix, topics) in self
            .topics
            .iter()
            .filter(|(prefix, _)| !self.superseded.contains(*prefix))
        {
            for topic in topics.iter().filter(|topic| topic.records != SavedRecords::None) {
                let Some(folder) = path_of(prefix, topic) else {
                    continue;
                };
                let why = format!(
                    "it has no objects, but topic {} had uploaded records there",
                    topic.name
                );
                let mut uploaded = self
                    .uploads
                    .of(&topic.folder)
                    .map(|index| format!("{folder}/{index}"));
                if folders.contains(folder.as_str()) {
                    let gone = uploaded.filter(|path| !partitions.contains(path.as_str()));
                    report
                        .faults
                        .extend(gone.map(|path| Fault::new(&path, "folder", &why)));
                } else if uploaded.next().is_some() {
                    report.faults.push(Fault::new(&folder, "folder", why));
                } else {
                    report.empty_folders.push(folder);
                }
            }
        }
    }
}

/// The topic's folder below the URL. `None` if it is outside.
fn path_of(cluster_prefix: &str, topic: &SavedTopic) -> Option<String> {
    let Some(cluster) = cluster_prefix.strip_suffix('/') else {
        let own = topic
            .folder
            .split_once('/')
            .filter(|_| !topic.configs.contains_key(RESTORED));
        return own.map(|(_, path)| path.to_owned());
    };
    Some(match cluster.rsplit_once('/') {
        Some((root, _)) => format!("{root}/{}", topic.folder),
        None => topic.folder.clone(),
    })
}
