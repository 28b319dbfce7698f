//! Raises the generation in the bucket. The old cluster may come back, and must then write and delete nothing.

use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::Bucket;
use tiered::catalog::Catalog;
use tiered::format::TopicFolder;
use tiered::owner::{Owner, OwnerError};
use tiered::rebuild::{self, Damage, RestoreError};
use types::PartitionId;

use super::partition::{MANIFESTS_AT_ONCE, Uploaded};
use super::topic::OldTopic;
use crate::CliError;

/// Stops the old cluster's backups, and its uploads of topics that are not restored.
pub async fn cluster(bucket: &Bucket, cluster_id: &str, successor: &str) -> Result<(), CliError> {
    let key = Owner::key(cluster_id);
    let raise = async {
        match Owner::raise(bucket, cluster_id, 1, successor).await {
            Err(OwnerError::Damaged { .. }) => {
                bucket.delete(vec![key.clone()]).await?;
                Owner::raise(bucket, cluster_id, 1, successor).await
            }
            raised => raised,
        }
    };
    let raised = raise.await.map(drop);
    raised.map_err(|error| CliError::Restore(format!("cannot raise the generation in {key}: {error}")))
}

/// Gives each partition a sound manifest of a new generation. Returns that generation, and the partitions.
pub async fn topic(bucket: &Bucket, topic: &OldTopic) -> Result<(u64, Vec<Uploaded>), CliError> {
    let generation = topic.generation().saturating_add(1);
    let raised =
        stream::iter(0..topic.saved.partition_count).map(|index| raise(bucket, topic, index, generation));
    let partitions = raised.buffered(MANIFESTS_AT_ONCE).try_collect().await;
    Ok((
        generation,
        partitions.map_err(|error| CliError::Restore(error.to_string()))?,
    ))
}

/// The objects of a partition that the plan has found sound are not read again.
async fn raise(
    bucket: &Bucket,
    topic: &OldTopic,
    index: i32,
    generation: u64,
) -> Result<Uploaded, RestoreError> {
    let folder = TopicFolder::at(&topic.saved.folder).partition(PartitionId(index));
    let catalog = Catalog::new(bucket.clone(), folder);
    if topic
        .partition(index)
        .is_some_and(|planned| !planned.damage.needs_repair())
        && let Some(manifest) = rebuild::fence(&catalog, generation).await?
    {
        return Ok(Uploaded::of(index, manifest, Damage::default()));
    }
    let (manifest, damage) = rebuild::restore(&catalog, topic.saved.records, generation).await?;
    Ok(Uploaded::of(index, manifest, damage))
}
