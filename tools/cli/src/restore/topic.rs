//! The topics of the old cluster: those of its backup, and those that only have a folder because they are newer.

use std::collections::{BTreeMap, BTreeSet};

use config::{REMOTE_STORAGE_ENABLE, RESTORED, Restored};
use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::controller::InternalTopic;
use tiered::bucket::Bucket;
use tiered::format::TopicFolder;
use tiered::format::backup::{Configs, SavedRecords, SavedTopic};
use types::{LeaderEpoch, LeanCollect, LeanSort, UuidText};

use super::partition::Uploaded;
use super::source::Source;
use crate::CliError;
use crate::output::{number, time};

/// Topics that are read or restored at a time.
pub const TOPICS_AT_ONCE: usize = 8;

const CLEANUP_POLICY: &str = "cleanup.policy";
/// Topic configs that name brokers of the old cluster.
const THROTTLES: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

pub struct OldTopic {
    /// With the partitions and the kind of records that the manifests reveal.
    pub saved: SavedTopic,
    /// No backup has the topic, so its configs are guessed.
    pub is_newer: bool,
    pub is_deleted: bool,
    pub uploaded: Vec<Uploaded>,
    /// Summaries of the other topics of this name that have records, and that the operator has not chosen.
    pub namesakes: Vec<String>,
}

impl OldTopic {
    /// The topics that are wanted, by name. `chosen_ids` decide between topics of one name.
    pub async fn find(
        bucket: &Bucket,
        source: &Source,
        is_wanted: impl Fn(&str) -> bool,
        chosen_ids: &[String],
    ) -> Result<Vec<OldTopic>, CliError> {
        let metadata = &source.metadata;
        let own: BTreeSet<&str> = source.folders.iter().map(TopicFolder::as_str).lean_collect();
        let saved_folders = metadata.topics.iter().map(|topic| &topic.folder);
        let known: BTreeSet<&str> = saved_folders
            .chain(&metadata.deleted_folders)
            .map(String::as_str)
            .lean_collect();
        let newer = source
            .folders
            .iter()
            .filter(|folder| !known.contains(folder.as_str()));
        let saved = metadata.topics.iter().map(|topic| (topic.clone(), false));
        let all = saved.chain(newer.filter_map(|folder| Some((guess(folder)?, true))));
        let all = all.filter(|(topic, _)| !InternalTopic::is_one(&topic.name) && is_wanted(&topic.name));
        let loads = stream::iter(all).map(async |(saved, is_newer)| {
            let uploaded = match own.contains(saved.folder.as_str()) || saved.configs.contains_key(RESTORED) {
                true => Uploaded::all(bucket, &saved).await?,
                false => Vec::new(),
            };
            Ok::<_, CliError>(OldTopic {
                is_deleted: metadata.deleted_folders.contains(&saved.folder),
                ..OldTopic::new(saved, is_newer, uploaded)
            })
        });
        let loaded: Vec<OldTopic> = loads.buffered(TOPICS_AT_ONCE).try_collect().await?;
        if let Some(id) = chosen_ids
            .iter()
            .find(|id| loaded.iter().all(|topic| topic.id() != **id))
        {
            return Err(CliError::Restore(format!(
                "--topic-id: no topic to restore has the id {id:?}"
            )));
        }
        let mut by_name: BTreeMap<String, Vec<OldTopic>> = BTreeMap::new();
        for topic in loaded
            .into_iter()
            .filter(|topic| !(topic.is_newer && topic.uploaded.is_empty()))
        {
            by_name.entry(topic.saved.name.clone()).or_default().push(topic);
        }
        let (mut topics, mut undecided) = (Vec::new(), Vec::new());
        for (name, same) in by_name {
            match OldTopic::choose(same, chosen_ids) {
                Ok(topic) => topics.push(topic),
                Err(each) => undecided.push(format!("topic {name} has {}", each.join(" and "))),
            }
        }
        match undecided.is_empty() {
            true => Ok(topics),
            false => Err(CliError::Restore(format!(
                "several topics of one name have records; choose one for each name with --topic-id: {}",
                undecided.join("; ")
            ))),
        }
    }

    /// One of the topics of a name. The error has the summaries of those between which the operator must choose.
    ///
    /// The later one may be the right one, after a deletion. Or a deployment has created it in an empty cluster with the old id.
    fn choose(mut same: Vec<OldTopic>, chosen_ids: &[String]) -> Result<OldTopic, Vec<String>> {
        let rank = |topic: &OldTopic| (chosen_ids.contains(&topic.id()), topic.size_bytes() > 0);
        same.lean_sort_by_key(|topic| (rank(topic), topic.is_newer));
        let mut best = same.pop().ok_or_else(Vec::new)?;
        same.retain(|other| rank(other) != (false, false));
        best.namesakes = same.iter().map(OldTopic::summary).collect();
        match same.last().is_some_and(|second| rank(second).0 || !rank(&best).0) {
            true => Err(same.iter().chain([&best]).map(OldTopic::summary).collect()),
            false => Ok(best),
        }
    }

    /// The id with which the folder was created.
    fn id(&self) -> String {
        let folder = TopicFolder::at(&self.saved.folder);
        folder
            .topic()
            .map(|(_, id)| UuidText(id).to_string())
            .unwrap_or_default()
    }

    fn size_bytes(&self) -> u64 {
        self.uploaded.iter().map(|partition| partition.size_bytes).sum()
    }

    fn summary(&self) -> String {
        let spans = self
            .uploaded
            .iter()
            .map(|partition| partition.end.0 - partition.start.0);
        format!(
            "id {} ({} offsets, {}, last record {}, {})",
            self.id(),
            spans.fold(0, i64::saturating_add),
            number::bytes(self.size_bytes()),
            self.last_record_ms()
                .map_or("without a time".to_owned(), time::format),
            match (self.is_deleted, self.is_newer) {
                (true, _) => "deleted",
                (false, true) => "not in the backup",
                (false, false) => "in the backup",
            },
        )
    }

    fn new(mut saved: SavedTopic, is_newer: bool, uploaded: Vec<Uploaded>) -> OldTopic {
        let last_index = uploaded.last().map_or(0, |last| last.index);
        saved.partition_count = saved.partition_count.max(last_index + 1);
        // A rebuilt manifest only repeats what the backup says.
        let with_records = uploaded.iter().filter(|partition| partition.size_bytes > 0);
        if let Some(with_records) = with_records.min_by_key(|partition| partition.damage.is_manifest_lost) {
            saved.records = match with_records.is_compacted {
                true => SavedRecords::Compacted,
                false => SavedRecords::Tiered,
            };
        }
        OldTopic {
            saved,
            is_newer,
            is_deleted: false,
            uploaded,
            namesakes: Vec::new(),
        }
    }

    pub fn partition(&self, index: i32) -> Option<&Uploaded> {
        let position = self
            .uploaded
            .binary_search_by_key(&index, |partition| partition.index);
        self.uploaded.get(position.ok()?)
    }

    /// Set if the old cluster had itself restored the topic.
    pub fn restored(&self) -> Option<Restored> {
        Restored::parse(self.saved.configs.get(RESTORED)?).ok()
    }

    /// The highest generation that the topic or its manifests have had.
    pub fn generation(&self) -> u64 {
        let of_manifests = self.uploaded.iter().map(|uploaded| uploaded.writer.generation);
        let own = self.restored().map(|restored| restored.generation);
        of_manifests.chain(own).max().unwrap_or(0)
    }

    /// The latest leader epoch of the old cluster that these partitions of the topic reveal.
    pub fn latest_epoch(&self, partitions: &[Uploaded]) -> LeaderEpoch {
        let first = LeaderEpoch(self.restored().map_or(0, |restored| restored.leader_epoch));
        partitions
            .iter()
            .map(Uploaded::latest_epoch)
            .fold(first, Ord::max)
    }

    fn last_record_ms(&self) -> Option<i64> {
        self.uploaded
            .iter()
            .filter_map(|partition| partition.last_record_ms)
            .max()
    }

    /// The configs for a cluster with these `defaults`. A limit that the topic inherited becomes its own where they differ.
    pub fn configs(&self, defaults: &Configs) -> Configs {
        let saved = &self.saved;
        let mut configs = saved.inherited.clone();
        // Guessed limits must also hold after a later restore of the brokers' configs.
        configs.retain(|name, value| self.is_newer || defaults.get(name) != Some(value));
        configs.extend(saved.configs.clone());
        configs.retain(|name, _| name != RESTORED && !THROTTLES.contains(&name.as_str()));
        let policy = configs.get(CLEANUP_POLICY).or(defaults.get(CLEANUP_POLICY));
        let is_compacted = policy.is_some_and(|policy| policy.contains("compact"));
        let mut set = |name: &str, value: &str| configs.insert(name.to_owned(), value.to_owned());
        // The manifests are newer than the backup, so their kind of records counts.
        match saved.records {
            SavedRecords::Tiered => {
                set(REMOTE_STORAGE_ENABLE, "true");
                if is_compacted {
                    set(CLEANUP_POLICY, "delete");
                }
            }
            SavedRecords::Compacted => {
                if !is_compacted {
                    set(CLEANUP_POLICY, "compact");
                }
                configs.remove(REMOTE_STORAGE_ENABLE);
                configs.remove("ringlog.remote.backup");
            }
            SavedRecords::None => {
                configs.remove(REMOTE_STORAGE_ENABLE);
            }
        }
        configs
    }
}

/// A topic that no backup has. Its retention is unknown, so it keeps all records.
fn guess(folder: &TopicFolder) -> Option<SavedTopic> {
    let unlimited = [
        (CLEANUP_POLICY, "delete"),
        ("retention.bytes", "-1"),
        ("retention.ms", "-1"),
    ];
    let unlimited = unlimited.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let name = folder.topic()?.0.to_owned();
    // Counts only while no segment is uploaded. A schema registry refuses its topic unless it is compacted.
    let records = match name == InternalTopic::SCHEMAS {
        true => SavedRecords::Compacted,
        false => SavedRecords::Tiered,
    };
    Some(SavedTopic {
        name,
        folder: folder.to_string(),
        records,
        partition_count: 1,
        replication_factor: 3,
        configs: Configs::new(),
        inherited: unlimited.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configs(pairs: &[(&str, &str)]) -> Configs {
        pairs
            .iter()
            .map(|(name, value)| (name.to_string(), value.to_string()))
            .collect()
    }

    /// Breaks in production: the new cluster's default retention deletes the records that were just restored.
    #[test]
    fn inherited_limits_are_set_where_the_defaults_differ() {
        let mut saved = guess(&TopicFolder::new("c", "t", uuid::Uuid::from_u128(7))).unwrap();
        saved.configs = configs(&[
            ("segment.ms", "5"),
            (THROTTLES[0], "0:1"),
            (RESTORED, "1,1,1,c/topics/t"),
        ]);
        let topic = OldTopic::new(saved, false, Vec::new());
        let defaults = configs(&[
            ("retention.ms", "1000"),
            ("retention.bytes", "-1"),
            (CLEANUP_POLICY, "compact"),
        ]);
        let expected = [
            (CLEANUP_POLICY, "delete"),
            (REMOTE_STORAGE_ENABLE, "true"),
            ("retention.ms", "-1"),
            ("segment.ms", "5"),
        ];
        assert_eq!(topic.configs(&defaults), configs(&expected));
    }

    /// Breaks in production: the old cluster's log.retention.bytes comes back, and deletes records that were promised to stay.
    #[test]
    fn a_topic_without_a_backup_inherits_no_limit() {
        let saved = guess(&TopicFolder::new("c", "t", uuid::Uuid::from_u128(7))).unwrap();
        let mut expected = saved.inherited.clone();
        let found = OldTopic::new(saved, true, Vec::new()).configs(&expected);
        expected.insert(REMOTE_STORAGE_ENABLE.to_owned(), "true".to_owned());
        assert_eq!(found, expected);
    }
}
