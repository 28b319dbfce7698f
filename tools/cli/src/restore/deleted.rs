//! Restores a topic that the destination itself has deleted. Its brokers have the topic's configs, and the bucket has the records.

use client::{Cluster, DeletedTopic};
use config::RESTORED;
use tiered::bucket::Bucket;
use tiered::format::TopicFolder;
use tiered::format::backup::{Configs, MetadataBackup, SavedRecords, SavedTopic};
use tiered::owner::Owner;

use super::destination::Destination;
use super::partition::Uploaded;
use super::source::Source;
use super::topic::OldTopic;
use crate::CliError;

/// The destination's kept topics of one name, as if a backup had them. `None` unless one of them has uploads.
pub async fn source(bucket: &Bucket, destination: &Destination) -> Result<Option<Source>, CliError> {
    let mut metadata = MetadataBackup::default();
    for topic in &destination.deleted {
        let Some(kept) = &topic.kept else {
            continue;
        };
        let Some(configs) = kept.configs.clone() else {
            return Err(CliError::Restore(format!(
                "the restore needs DESCRIBE_CONFIGS on topic {}, to give it its configs again",
                topic.name
            )));
        };
        let saved = SavedTopic {
            name: topic.name.clone(),
            folder: topic.folder.clone(),
            records: match kept.is_compacted {
                true => SavedRecords::Compacted,
                false => SavedRecords::Tiered,
            },
            partition_count: i32::try_from(kept.partition_count).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(kept.replication_factor).unwrap_or(i16::MAX),
            configs,
            inherited: Configs::new(),
        };
        // An empty topic that a client has created by accident must not compete with the one that the operator means.
        let partitions = Uploaded::all(bucket, &saved).await?;
        if saved.configs.contains_key(RESTORED) || partitions.iter().any(|partition| partition.end.0 > 0) {
            metadata.next_producer_id = metadata.next_producer_id.max(kept.next_producer_id);
            metadata.deleted_folders.push(saved.folder.clone());
            metadata.topics.push(saved);
        }
    }
    Ok((!metadata.topics.is_empty()).then(|| Source {
        cluster_id: destination.cluster_id.clone(),
        is_destination: true,
        folders: Vec::from_iter(
            metadata
                .deleted_folders
                .iter()
                .map(|folder| TopicFolder::at(folder)),
        ),
        metadata,
        saved_ms: None,
        damaged: Vec::new(),
    }))
}

/// Why the destination has nothing of this name to restore.
pub fn why_none(deleted: &[DeletedTopic]) -> &'static str {
    match deleted {
        [] => "keeps no deleted topic of this name",
        _ if deleted.iter().any(|topic| topic.kept.is_some()) => {
            "has deleted that topic before any record was uploaded"
        }
        _ => "is erasing the deleted topic of this name",
    }
}

/// The brokers of a cluster that was restored elsewhere cannot take over a manifest, so the topic would never serve.
pub async fn check_owner(bucket: &Bucket, cluster_id: &str) -> Result<(), CliError> {
    match Owner::read(bucket, cluster_id).await {
        Ok(Some(owner)) if owner.generation > 0 => Err(CliError::Restore(format!(
            "cluster {} has taken over the objects of this cluster: restore the topic there",
            owner.cluster_id
        ))),
        Ok(_) => Ok(()),
        Err(error) => Err(CliError::Restore(format!(
            "cannot read {}: {error}",
            Owner::key(cluster_id)
        ))),
    }
}

/// Timeline of the loss otherwise: a topic moves to another cluster by a restore, and is deleted here. Undoing the deletion fences the
/// topic that is in use there, and the retention here deletes its objects. A repair that was interrupted leaves the same manifests.
pub fn check_not_taken(topic: &OldTopic, cluster_id: &str) -> Result<(), CliError> {
    match topic.generation() > topic.restored().map_or(0, |restored| restored.generation) {
        true => Err(CliError::Restore(format!(
            "a restore has taken over the objects of the deleted topic {}, and another cluster may be using them. To take them back, \
             add --from-cluster={cluster_id}: the topic there can then never upload again, and loses the records that expire here",
            topic.saved.name
        ))),
        false => Ok(()),
    }
}

/// Another cluster's backup must not undo a deletion in the destination, nor give the topic its older configs.
pub fn check_not_deleted(destination: &Destination, topics: &[OldTopic]) -> Result<(), CliError> {
    let is_wanted = |deleted: &&DeletedTopic| topics.iter().any(|topic| topic.saved.folder == deleted.folder);
    let mut kept = destination
        .deleted
        .iter()
        .filter(|deleted| deleted.kept.is_some());
    match kept.find(is_wanted) {
        Some(DeletedTopic { name, .. }) => Err(CliError::Restore(format!(
            "topic {name} was restored before, and then deleted in this cluster. `ringlog topic restore` without --from-cluster brings \
             it back, and a restore of the whole cluster continues with --without-topic {name}"
        ))),
        None => Ok(()),
    }
}

/// The controller refuses a folder that is being emptied, but not one that is empty already. A plan may wait that long for its confirmation.
pub async fn check_still_kept(
    cluster: &Cluster,
    destination: &Destination,
    topic: &OldTopic,
) -> Result<(), CliError> {
    let name = &topic.saved.name;
    let deleted_ms = |deleted: &[DeletedTopic]| {
        let same = deleted
            .iter()
            .find(|deleted| deleted.folder == topic.saved.folder)?;
        Some(same.kept.as_ref()?.deleted_ms)
    };
    match deleted_ms(&cluster.deleted_topics(Some(name)).await?) == deleted_ms(&destination.deleted) {
        true => Ok(()),
        false => Err(CliError::Restore(format!(
            "the deleted topic {name} has been restored or purged meanwhile"
        ))),
    }
}

/// The generation with which the new leaders take over the manifests. `None`: a repair has to write them first.
///
/// Timeline of the leak with a fence instead: the command raises the manifests and fails to create the topic. A purge then takes the
/// folder for another cluster's, and leaves it. One generation is skipped, because a restore into another cluster may take it meanwhile.
pub fn generation(topic: &OldTopic) -> Option<u64> {
    let is_sound = topic
        .uploaded
        .iter()
        .all(|partition| !partition.damage.needs_repair());
    is_sound.then(|| topic.generation().saturating_add(2))
}
