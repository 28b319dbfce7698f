//! Raises the generation in the bucket. The old cluster may come back, and must then write and delete nothing.

use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::{Bucket, BucketError, Condition};
use tiered::catalog::{Catalog, Stored};
use tiered::format::{Manifest, RandomId, TopicFolder, Writer};
use tiered::owner::Owner;
use types::{LeaderEpoch, Offset, PartitionId};

use super::partition::{MANIFESTS_AT_ONCE, Uploaded};
use super::source::failed;
use super::topic::OldTopic;
use crate::CliError;

/// Each further attempt means that the old leader has written meanwhile, or that the store has failed.
const ATTEMPTS_MAX: usize = 5;

/// Stops the old cluster's backups, and its uploads of topics that are not restored.
pub async fn cluster(bucket: &Bucket, cluster_id: &str, successor: &str) -> Result<(), CliError> {
    let raised = Owner::raise(bucket, cluster_id, 1, successor).await;
    let key = Owner::key(cluster_id);
    raised
        .map(drop)
        .map_err(|error| CliError::Restore(format!("cannot raise the generation in {key}: {error}")))
}

/// Gives each partition a manifest of a new generation. Returns that generation, and the latest leader epoch of any partition.
pub async fn topic(bucket: &Bucket, topic: &OldTopic) -> Result<Writer, CliError> {
    let restored = topic.restored();
    let of_manifests = topic.uploaded.iter().map(|uploaded| uploaded.writer.generation);
    let latest = of_manifests
        .chain(restored.as_ref().map(|restored| restored.generation))
        .max();
    let generation = latest.unwrap_or(0).saturating_add(1);
    let folder = TopicFolder::at(&topic.saved.folder);
    let raised =
        stream::iter(0..topic.saved.partition_count).map(|index| raise(bucket, &folder, index, generation));
    let epochs: Vec<LeaderEpoch> = raised.buffered(MANIFESTS_AT_ONCE).try_collect().await?;
    let first_epoch = LeaderEpoch(restored.map_or(0, |restored| restored.leader_epoch));
    Ok(Writer {
        generation,
        leader_epoch: epochs.into_iter().fold(first_epoch, Ord::max),
    })
}

async fn raise(
    bucket: &Bucket,
    folder: &TopicFolder,
    index: i32,
    generation: u64,
) -> Result<LeaderEpoch, CliError> {
    let catalog = Catalog::new(bucket.clone(), folder.partition(PartitionId(index)));
    let (key, write_id) = (catalog.folder.manifest(), RandomId(reactor::random_u64()));
    let mut attempt = 1;
    loop {
        let found = catalog.manifest().await;
        let (mut manifest, condition) = match found.map_err(|error| CliError::Restore(error.to_string()))? {
            // An earlier attempt has succeeded, although its answer was an error.
            Some(Stored { manifest, .. }) if manifest.write_id == write_id => {
                return Ok(Uploaded::of(index, manifest).latest_epoch());
            }
            Some(Stored { manifest, .. }) if manifest.writer.generation >= generation => {
                return Err(CliError::Restore(format!(
                    "another restore has just changed {key}"
                )));
            }
            Some(Stored { manifest, version }) => (manifest, Condition::Matches(version)),
            None => {
                let writer = Writer {
                    generation,
                    leader_epoch: LeaderEpoch(0),
                };
                (Manifest::empty(writer, write_id, Offset::ZERO), Condition::Absent)
            }
        };
        manifest.writer.generation = generation;
        manifest.write_id = write_id;
        match bucket.put_if(&key, manifest.encode(), condition).await {
            Ok(_) => return Ok(Uploaded::of(index, manifest).latest_epoch()),
            Err(BucketError::ConditionFailed | BucketError::Unavailable(_)) if attempt < ATTEMPTS_MAX => {
                attempt += 1
            }
            Err(error) => return Err(failed(bucket, "write", &key, &error)),
        }
    }
}
