//! Protects the backups of a lost cluster from a new one that was given the same id.
//!
//! The new cluster would write to the same folders, and its first backups would replace those that a restore needs. It is recognised by a
//! topic of the newest backup that it does not know. A topic that a cluster has deleted itself is known until its objects are gone.

use std::collections::BTreeSet;

use shard::Shard;
use tiered::bucket::{Bucket, BucketError};
use tiered::format::backup::{self, MetadataBackup, SavedRecords, SavedTopic};
use tiered::format::{PartitionFolder, TopicFolder};
use types::LeanCollect;

use super::snapshot;
use super::task::SaveError;

/// Fails if the newest readable backup of the metadata is of another cluster.
pub async fn check(shard: &Shard, bucket: &Bucket) -> Result<(), SaveError> {
    let listed = bucket
        .list(&backup::metadata_folder(&shard.node.cluster_id))
        .await?;
    let keys = listed.into_iter().rev().map(|object| object.key);
    for key in keys.filter(|key| backup::parse_key(key).is_some()) {
        let bytes = bucket.get(&key).await?.bytes;
        let (node, image) = (shard.node.clone(), shard.image());
        let compare = move || Some(unknown(backup::parse(&bytes).ok()?, &snapshot::of(&node, &image)));
        let Some(unknown) = reactor::background_low_priority(compare).await else {
            continue;
        };
        for saved in unknown {
            if has_manifest(bucket, &TopicFolder::at(&saved.folder)).await? {
                return Err(SaveError::Predecessor {
                    key,
                    topic: saved.name,
                });
            }
        }
        break;
    }
    Ok(())
}

/// The topics with uploads that `own` neither has nor is deleting.
fn unknown(mut saved: MetadataBackup, own: &MetadataBackup) -> Vec<SavedTopic> {
    let folders = own.topics.iter().map(|topic| &topic.folder);
    let known: BTreeSet<&String> = folders.chain(&own.deleted_folders).lean_collect();
    saved
        .topics
        .retain(|topic| topic.records != SavedRecords::None && !known.contains(&topic.folder));
    saved.topics
}

async fn has_manifest(bucket: &Bucket, folder: &TopicFolder) -> Result<bool, BucketError> {
    let prefix = folder.prefix();
    for name in bucket.list_folders(&prefix).await? {
        let key = PartitionFolder::at(&format!("{prefix}{name}")).manifest();
        match bucket.get(&key).await {
            Err(BucketError::NotFound) => {}
            found => return found.map(|_| true),
        }
    }
    Ok(false)
}
