//! Empties the folders of deleted topics, on the controller's broker. A [`KeptTopic`] first has to expire, or a user has to purge it.
//!
//! Each folder is emptied twice. A leader that has not yet learnt of the deletion may finish an upload after the first time,
//! and some stores let it create its manifest again. The order stays in the metadata until the second time has succeeded.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::controller::{DeletedFolder, KeptTopic, Request, Response};
use node::remote::{Problem, RemoteStorage, deleted_folder};
use reactor::Instant;
use shard::{Shard, ShardId};
use tiered::bucket::{BucketError, Condition, Version};
use tiered::catalog::{Catalog, CatalogError};
use tiered::format::{FormatError, Manifest, PartitionFolder, RandomId, TopicFolder, Writer};
use types::{LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;

/// Longest pause between the two times. Longer than a broker's session and a request together; a guess.
const PAUSE_MAX: Duration = Duration::from_secs(5 * 60);
/// Partitions that are emptied at the same time; a guess.
const PARALLEL_COUNT: usize = 8;

#[derive(Debug, thiserror::Error)]
enum PurgeError {
    #[error("{0}")]
    Bucket(#[from] BucketError),
    #[error("{0}")]
    Manifest(#[from] CatalogError),
    #[error("{0}")]
    Owner(#[from] Problem),
    /// The folder is no longer this topic's, so the order ends.
    #[error("a restore or a newer ringlog has taken over {0}")]
    TakenOver(PartitionFolder),
}

/// Whether the objects may go although the manifest cannot be replaced first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fence {
    Required,
    /// The last round has failed. A full bucket rejects every write, and only deletions make room in it.
    Attempted,
}

/// Runs as long as the shard. Only the first shard works.
pub async fn run(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    if shard.id() != ShardId(0) {
        return;
    }
    let pause = Duration::from_millis(remote.config.delete_delay_ms).min(PAUSE_MAX);
    // A new controller begins again, which only repeats work.
    let mut emptied_at: BTreeMap<Uuid, Instant> = BTreeMap::new();
    let mut has_failed = false;
    while !shard.partitions.is_stopping() {
        reactor::sleep(Duration::from_millis(remote.config.task_interval_ms)).await;
        if may_delete(&shard, &remote) {
            purge_expired(&shard, remote.config.keep_deleted_ms).await;
        }
        let image = shard.image();
        let earlier = std::mem::take(&mut emptied_at);
        let mut failure = None;
        for deleted in DeletedFolder::all(&image) {
            let first_time = earlier.get(&deleted.topic_id).copied();
            emptied_at.extend(first_time.map(|at| (deleted.topic_id, at)));
            let is_due = first_time.is_none_or(|at| reactor::now().saturating_since(at) >= pause);
            if !is_due || !may_delete(&shard, &remote) {
                continue;
            }
            let folder = deleted_folder(image.cluster_id(), &deleted);
            let generation = deleted
                .restored
                .as_ref()
                .map_or(0, |restored| restored.generation);
            let fence = if has_failed {
                Fence::Attempted
            } else {
                Fence::Required
            };
            match empty(&remote, &folder, generation, fence).await {
                Ok(()) if first_time.is_some() => complete(&shard, &deleted).await,
                Ok(()) => drop(emptied_at.insert(deleted.topic_id, reactor::now())),
                Err(why @ PurgeError::TakenOver(_)) => {
                    tracing::warn!(
                        topic = deleted.topic,
                        "the objects of a deleted topic stay in the bucket: {why}"
                    );
                    complete(&shard, &deleted).await;
                }
                Err(error) => failure = Some((folder, error)),
            }
        }
        if let Some((folder, error)) = failure.as_ref().filter(|_| !has_failed) {
            tracing::warn!(%folder, %error, "cannot delete the objects of a deleted topic: trying again");
        }
        has_failed = failure.is_some();
    }
}

fn may_delete(shard: &Shard, remote: &RemoteStorage) -> bool {
    let node = &shard.node;
    // A full bucket fails the broker's test of writes.
    let may_be_full = matches!(
        remote.problem(),
        Some(Problem::Unavailable(_) | Problem::Denied(_) | Problem::Invalid(_))
    );
    node.control.controller_broker() == Some(node.id)
        && node.session.is_live(reactor::now())
        && (remote.is_writable() || may_be_full)
}

/// Turns the kept topics whose time is over into orders. After a failure, the next round continues.
async fn purge_expired(shard: &Shard, keep_ms: u64) {
    let now = shard.node.session.clock().earliest(Timestamp(reactor::wall_ms()));
    let expired = KeptTopic::expired(KeptTopic::all(&shard.image()), keep_ms, now);
    for topic in expired {
        if shard
            .call_controller(Request::PurgeTopic(topic.purge()))
            .await
            .is_err()
        {
            return;
        }
        tracing::info!(topic = topic.name, "the bucket no longer keeps a deleted topic");
    }
}

/// Removes the order from the metadata. After a failure it is still there, and the next round repeats this.
async fn complete(shard: &Shard, deleted: &DeletedFolder) {
    if let Ok(Response::IncrementalAlterConfigs(results)) = shard.call_controller(deleted.completion()).await
        && let Some(error) = results.into_iter().find_map(|altered| altered.result.err())
    {
        tracing::warn!(topic = deleted.topic, %error, "cannot record that a deleted topic has left the bucket");
    }
}

async fn empty(
    remote: &RemoteStorage,
    folder: &TopicFolder,
    generation: u64,
    fence: Fence,
) -> Result<(), PurgeError> {
    // Without its manifests, only the owner shows that a restore has taken the folder.
    remote.check_owner().await?;
    let (bucket, prefix) = (&remote.bucket, folder.prefix());
    let names = bucket.list_folders(&prefix).await?;
    let partitions = names
        .iter()
        .map(|name| Catalog::new(bucket.clone(), PartitionFolder::at(&format!("{prefix}{name}"))));
    // A restore raises the manifests one after the other. If it has begun, no partition may be touched.
    let checked = partitions.map(|catalog| async move {
        let version = own_manifest(&catalog, generation).await?;
        Ok::<_, PurgeError>((catalog, version))
    });
    let checked: Vec<_> = stream::iter(checked)
        .buffered(PARALLEL_COUNT)
        .try_collect()
        .await?;
    let emptied = checked
        .into_iter()
        .map(|(catalog, version)| empty_partition(catalog, version, generation, fence));
    stream::iter(emptied).buffered(PARALLEL_COUNT).try_collect().await
}

/// The version of the partition's manifest; `None` if it is missing or damaged.
async fn own_manifest(catalog: &Catalog, generation: u64) -> Result<Option<Version>, PurgeError> {
    let taken_over = || Err(PurgeError::TakenOver(catalog.folder.clone()));
    match catalog.manifest().await {
        Ok(Some(stored)) if stored.manifest.writer.generation > generation => taken_over(),
        Ok(stored) => Ok(stored.map(|stored| stored.version)),
        Err(CatalogError::Damaged {
            error: FormatError::Version { .. },
            ..
        }) => taken_over(),
        Err(CatalogError::Damaged { .. }) => Ok(None),
        Err(error @ CatalogError::Bucket { .. }) => Err(error.into()),
    }
}

/// Replaces the manifest by an empty one first. Timeline of the loss otherwise: a restore raises the manifest after the check,
/// and the restored topic lists segments that are deleted here. The greatest epoch also fences a leader that still uploads.
async fn empty_partition(
    catalog: Catalog,
    version: Option<Version>,
    generation: u64,
    fence: Fence,
) -> Result<(), PurgeError> {
    let Catalog { bucket, folder } = &catalog;
    let manifest_key = folder.manifest();
    if let Some(version) = version {
        let writer = Writer {
            generation,
            leader_epoch: LeaderEpoch(i32::MAX),
        };
        // Nobody needs to recognise this write: after an unknown outcome, the next round begins again.
        let nothing = Manifest::empty(writer, RandomId(0), Offset(0)).encode();
        match bucket
            .put_if(&manifest_key, nothing, Condition::Matches(version))
            .await
        {
            Ok(_) => {}
            Err(error) if fence == Fence::Required || error == BucketError::ConditionFailed => {
                return Err(error.into());
            }
            // The write may have taken long.
            Err(_) => drop(own_manifest(&catalog, generation).await?),
        }
    }
    let listed = bucket.list(&folder.prefix()).await?;
    let keys: Vec<String> = listed.into_iter().map(|object| object.key).collect();
    let mut objects = keys.iter().filter_map(|key| folder.object_of(key));
    if objects.any(|object| object.name().writer.generation > generation) {
        return Err(PurgeError::TakenOver(folder.clone()));
    }
    let (manifest, rest) = keys.into_iter().partition(|key| *key == manifest_key);
    bucket.delete(rest).await?;
    Ok(bucket.delete(manifest).await?)
}
