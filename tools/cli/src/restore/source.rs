//! The old cluster: its folder in the bucket, and its newest backups.

use std::collections::BTreeMap;

use bytes::Bytes;
use config::KEPT_PREFIX;
use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::{Bucket, BucketError};
use tiered::format::TopicFolder;
use tiered::format::backup::{
    self, BackupError, EndsBackup, MetadataBackup, OffsetsBackup, SavedTopic, UploadsBackup,
};
use types::{LeanCollect, UuidText};

use super::deleted;
use super::destination::Destination;
use super::plan::Order;
use crate::CliError;
use crate::output::time;

/// Requests to the bucket at a time. A guess: ten thousand manifests take half a minute.
pub const REQUESTS_AT_ONCE: usize = 32;

/// A backup of each coordinator, with its time.
pub type CoordinatorBackups = BTreeMap<String, (i64, OffsetsBackup)>;

pub struct Source {
    pub cluster_id: String,
    /// The cluster restores a topic that it has deleted.
    pub is_destination: bool,
    /// Empty if the cluster has written none.
    pub metadata: MetadataBackup,
    pub saved_ms: Option<i64>,
    /// The folders of the topics that this cluster has created.
    pub folders: Vec<TopicFolder>,
    /// Backups that cannot be read.
    pub damaged: Vec<String>,
}

impl Source {
    /// The cluster with the id `wanted`, or the only one that has something to restore. For a single topic, only clusters that had it
    /// count, and the destination may be one of them.
    pub async fn choose(
        bucket: &Bucket,
        wanted: Option<&str>,
        destination: &Destination,
        order: &Order<'_>,
    ) -> Result<Source, CliError> {
        let (url, own_id, topic) = (bucket.url(), destination.cluster_id.as_str(), order.scope.topic());
        if wanted == Some(own_id) && topic.is_none() {
            return Err(CliError::Restore(format!(
                "{own_id} is the id of the new cluster: a cluster can only be restored into one with another id"
            )));
        }
        let is_wanted = |cluster_id: &str| wanted.is_none_or(|wanted| wanted == cluster_id);
        let mut found = Vec::new();
        for cluster_id in folders(bucket, "").await? {
            if cluster_id != own_id && is_wanted(&cluster_id) {
                found.push(Source::load(bucket, cluster_id).await?);
            }
        }
        match topic {
            None => found.retain(|source| source.saved_ms.is_some() || !source.folders.is_empty()),
            Some(topic) => {
                for source in &mut found {
                    source.add_kept(topic, order.topic_ids);
                }
                found.retain(|source| source.has(topic));
                if is_wanted(own_id)
                    && let Some(own) = deleted::source(bucket, destination).await?
                {
                    // The cluster from which the topic once came still names its folder.
                    found.retain(|other| other.folders_of(topic).any(|folder| !own.is_deleted(folder)));
                    found.push(own);
                }
            }
        }
        if found.len() > 1 {
            let each: Vec<String> = found.iter().map(Source::summary).collect();
            let each = each.join(", ");
            return Err(CliError::Restore(format!(
                "{url} has several clusters; choose one with --from-cluster: {each}"
            )));
        }
        found.pop().ok_or_else(|| {
            let cluster = wanted.map_or("other cluster".to_owned(), |id| format!("cluster {id}"));
            let own = deleted::why_none(&destination.deleted);
            CliError::Restore(match topic {
                Some(topic) if is_wanted(own_id) => format!(
                    "nothing to restore for topic {topic}: this cluster, {own_id}, {own}, and {url} has no {cluster} with it"
                ),
                Some(topic) => format!("nothing to restore: {url} has no {cluster} with a topic {topic}"),
                None => format!(
                    "nothing to restore: {url} has no {cluster} with a backup or a topic. The new cluster is {own_id}, and needs another \
                     id than the old one"
                ),
            })
        })
    }

    async fn load(bucket: &Bucket, cluster_id: String) -> Result<Source, CliError> {
        let mut damaged = Vec::new();
        let keys = keys(bucket, &backup::metadata_folder(&cluster_id)).await?;
        let newest = newest(bucket, &keys, backup::parse::<MetadataBackup>, &mut damaged).await?;
        let (saved_ms, metadata) = newest.unzip();
        let parent = TopicFolder::parent(&cluster_id);
        let names = folders(bucket, &parent).await?.into_iter();
        let folders = names.map(|name| TopicFolder::at(&format!("{parent}{name}")));
        let mut source = Source {
            cluster_id,
            is_destination: false,
            metadata: metadata.unwrap_or_default(),
            saved_ms,
            folders: folders.filter(|folder| folder.topic().is_some()).collect(),
            damaged,
        };
        source.find_kept_after_rollback();
        Ok(source)
    }

    /// After a rollback, 0.7.0 saves the kept topics as unknown configs. Their folders would pass for those of topics that are newer than
    /// the backup.
    fn find_kept_after_rollback(&mut self) {
        for configs in &mut self.metadata.configs {
            for name in configs
                .omitted
                .extract_if(.., |name| name.starts_with(KEPT_PREFIX))
            {
                let id = name.strip_prefix(KEPT_PREFIX).and_then(UuidText::parse);
                let mut folders = self.folders.iter();
                let folder = folders.find(|folder| folder.topic().map(|(_, id)| id) == id);
                self.metadata
                    .deleted_folders
                    .extend(folder.map(ToString::to_string));
            }
        }
    }

    /// A deleted topic comes back only if the operator names it: by its id, or by a name that no later topic has.
    fn add_kept(&mut self, topic: &str, ids: &[String]) {
        let has_later = self.has(topic);
        let is_named = |saved: &SavedTopic| {
            saved.name == topic && (!has_later || ids.iter().any(|id| saved.folder.ends_with(id)))
        };
        let named = self.metadata.kept_topics.extract_if(.., |saved| is_named(saved));
        self.metadata.topics.extend(named);
    }

    /// The newest backups that `is_wanted` accepts by their coordinator and their time.
    pub async fn offsets(
        &mut self,
        bucket: &Bucket,
        is_wanted: &dyn Fn(&str, i64) -> bool,
    ) -> Result<CoordinatorBackups, CliError> {
        let mut by_coordinator: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for key in keys(bucket, &backup::offsets_folder(&self.cluster_id)).await? {
            if let Some((coordinator, saved_ms)) = backup::parse_offsets_key(&key)
                && is_wanted(coordinator, saved_ms)
            {
                by_coordinator
                    .entry(coordinator.to_owned())
                    .or_default()
                    .push(key);
            }
        }
        let loads = stream::iter(by_coordinator.values()).map(async |keys| {
            let mut damaged = Vec::new();
            let newest = newest(bucket, keys, backup::parse::<OffsetsBackup>, &mut damaged).await?;
            Ok::<_, CliError>((newest, damaged))
        });
        let loaded: Vec<_> = loads.buffered(REQUESTS_AT_ONCE).try_collect().await?;
        let mut offsets = CoordinatorBackups::new();
        for (coordinator, (newest, mut damaged)) in by_coordinator.into_keys().zip(loaded) {
            offsets.extend(newest.map(|newest| (coordinator, newest)));
            damaged.retain(|why| !self.damaged.contains(why));
            self.damaged.extend(damaged);
        }
        self.add_folders(bucket, &mut offsets).await?;
        Ok(offsets)
    }

    /// Earlier releases saved only the names of the topics. The backup of the metadata from that time has their folders.
    async fn add_folders(&self, bucket: &Bucket, offsets: &mut CoordinatorBackups) -> Result<(), CliError> {
        let lacks_folders = |backup: &OffsetsBackup| backup.folders.is_empty() && !backup.groups.is_empty();
        if !offsets.values().any(|(_, backup)| lacks_folders(backup)) {
            return Ok(());
        }
        let folder = backup::metadata_folder(&self.cluster_id);
        let mut history: Vec<(i64, MetadataBackup)> = Vec::new();
        for_each_readable(bucket, &folder, backup::parse, |at_ms, one| {
            history.push((at_ms, one))
        })
        .await?;
        for (saved_ms, backup) in offsets.values_mut().filter(|(_, backup)| lacks_folders(backup)) {
            let then = history
                .iter()
                .rfind(|(at_ms, _)| at_ms <= saved_ms)
                .or(history.first());
            let topics = then.into_iter().flat_map(|(_, metadata)| &metadata.topics);
            backup.folders = topics
                .map(|topic| (topic.name.clone(), topic.folder.clone()))
                .lean_collect();
        }
        Ok(())
    }

    /// The partitions that are known to have had uploads.
    pub async fn uploads(&self, bucket: &Bucket) -> Result<UploadsBackup, CliError> {
        let mut all = UploadsBackup::default();
        let folder = backup::uploads_folder(&self.cluster_id);
        for_each_readable(bucket, &folder, backup::parse, |_, one| all.merge(one)).await?;
        Ok(all)
    }

    /// Visits the log ends that the brokers have saved.
    pub async fn ends(&self, bucket: &Bucket, mut visit: impl FnMut(EndsBackup)) -> Result<(), CliError> {
        let folder = backup::ends_folder(&self.cluster_id);
        for_each_readable(bucket, &folder, backup::parse, |_, one| visit(one)).await
    }

    pub fn has(&self, topic: &str) -> bool {
        self.folders_of(topic).next().is_some()
    }

    /// The folders of the topics of this name that the backup has, or that are newer.
    fn folders_of(&self, topic: &str) -> impl Iterator<Item = &str> {
        let saved = self
            .metadata
            .topics
            .iter()
            .filter(move |saved| saved.name == topic);
        let named = self
            .folders
            .iter()
            .filter(move |folder| folder.topic().is_some_and(|(name, _)| name == topic));
        let existing = named
            .map(TopicFolder::as_str)
            .filter(|folder| !self.is_deleted(folder));
        saved.map(|saved| saved.folder.as_str()).chain(existing)
    }

    fn is_deleted(&self, folder: &str) -> bool {
        self.metadata
            .deleted_folders
            .iter()
            .any(|deleted| deleted == folder)
    }

    fn summary(&self) -> String {
        let (id, topic_count) = (&self.cluster_id, self.metadata.topics.len());
        match self.saved_ms {
            _ if self.is_destination => format!("{id} (this cluster, which has deleted the topic)"),
            Some(saved_ms) => format!(
                "{id} ({topic_count} topics in its backup of {})",
                time::format(saved_ms)
            ),
            None => format!("{id} (no backup)"),
        }
    }
}

/// The newest of the backups that can be read, with its time. `keys` are sorted.
async fn newest<T>(
    bucket: &Bucket,
    keys: &[String],
    parse: impl Fn(&[u8]) -> Result<T, BackupError>,
    damaged: &mut Vec<String>,
) -> Result<Option<(i64, T)>, CliError> {
    for key in keys.iter().rev() {
        let Some((_, saved_ms)) = backup::parse_key(key) else {
            continue;
        };
        // A cluster that still runs deletes its old backups.
        let Some(bytes) = get(bucket, key).await? else {
            continue;
        };
        match parse(&bytes) {
            Ok(content) => return Ok(Some((saved_ms, content))),
            Err(error @ BackupError::Version(_)) => return Err(CliError::Restore(format!("{key}: {error}"))),
            Err(error) => damaged.push(format!("{key}: {error}")),
        }
    }
    Ok(None)
}

/// Visits all backups below a folder that can be read, with their times, in the order of their keys.
async fn for_each_readable<T>(
    bucket: &Bucket,
    folder: &str,
    parse: impl Fn(&[u8]) -> Result<T, BackupError>,
    mut visit: impl FnMut(i64, T),
) -> Result<(), CliError> {
    let loads = stream::iter(keys(bucket, folder).await?).map(async |key| {
        let content = get(bucket, &key).await?.and_then(|bytes| parse(&bytes).ok());
        Ok::<_, CliError>(backup::parse_key(&key).map(|(_, saved_ms)| saved_ms).zip(content))
    });
    let mut loads = std::pin::pin!(loads.buffered(REQUESTS_AT_ONCE));
    while let Some(loaded) = loads.next().await {
        if let Some((saved_ms, content)) = loaded? {
            visit(saved_ms, content);
        }
    }
    Ok(())
}

/// `None` if the object does not exist.
pub async fn get(bucket: &Bucket, key: &str) -> Result<Option<Bytes>, CliError> {
    match bucket.get(key).await {
        Ok(object) => Ok(Some(object.bytes)),
        Err(BucketError::NotFound) => Ok(None),
        Err(error) => Err(failed(bucket, "read", key, &error)),
    }
}

pub async fn folders(bucket: &Bucket, prefix: &str) -> Result<Vec<String>, CliError> {
    let listed = bucket.list_folders(prefix).await;
    listed.map_err(|error| failed(bucket, "list", prefix, &error))
}

async fn keys(bucket: &Bucket, prefix: &str) -> Result<Vec<String>, CliError> {
    let listed = bucket.list(prefix).await;
    let listed = listed.map_err(|error| failed(bucket, "list", prefix, &error))?;
    Ok(listed.into_iter().map(|object| object.key).collect())
}

fn failed(bucket: &Bucket, verb: &str, key: &str, error: &BucketError) -> CliError {
    CliError::Restore(format!("cannot {verb} {}/{key}: {error}", bucket.url()))
}

#[cfg(test)]
mod tests {
    use tiered::format::backup::{Configs, SavedConfigs, SavedRecords};
    use uuid::Uuid;

    use super::*;

    fn topic(number: u128) -> SavedTopic {
        SavedTopic {
            name: "t".to_owned(),
            folder: TopicFolder::new("c", "t", Uuid::from_u128(number)).to_string(),
            records: SavedRecords::Tiered,
            partition_count: 1,
            replication_factor: 1,
            configs: Configs::new(),
            inherited: Configs::new(),
        }
    }

    /// The bucket has the folder of topic 1.
    fn source(metadata: MetadataBackup) -> Source {
        Source {
            cluster_id: "c".to_owned(),
            is_destination: false,
            metadata,
            saved_ms: Some(0),
            folders: vec![TopicFolder::at(&topic(1).folder)],
            damaged: Vec::new(),
        }
    }

    /// Breaks in production: the operator asks for a topic, and gets the deleted one of that name.
    #[test]
    fn a_kept_topic_yields_to_a_later_one_unless_its_id_is_named() {
        let offered = |topics, ids: &[String]| {
            let mut source = source(MetadataBackup {
                topics,
                deleted_folders: vec![topic(1).folder],
                kept_topics: vec![topic(1)],
                ..MetadataBackup::default()
            });
            source.add_kept("t", ids);
            source.metadata.topics
        };
        assert_eq!(offered(vec![], &[]), [topic(1)]);
        assert_eq!(offered(vec![topic(2)], &[]), [topic(2)]);
        let id = UuidText(Uuid::from_u128(1)).to_string();
        assert_eq!(offered(vec![topic(2)], &[id]), [topic(2), topic(1)]);
    }

    /// Breaks in production: the restore of a cluster that was rolled back brings back its deleted topics.
    #[test]
    fn a_backup_of_0_7_0_reveals_the_kept_topics() {
        let configs = SavedConfigs {
            resource_type: 4,
            resource_name: String::new(),
            values: Configs::new(),
            omitted: vec![
                format!("{KEPT_PREFIX}{}", UuidText(Uuid::from_u128(1))),
                "secret".to_owned(),
            ],
        };
        let mut source = source(MetadataBackup {
            configs: vec![configs],
            ..MetadataBackup::default()
        });
        assert!(source.has("t"));
        source.find_kept_after_rollback();
        assert!(!source.has("t"));
        assert_eq!(source.metadata.configs[0].omitted, ["secret"]);
    }
}
