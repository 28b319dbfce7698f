//! The state of one partition in the bucket.

use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::Bucket;
use tiered::catalog::{Catalog, CatalogError};
use tiered::format::backup::SavedTopic;
use tiered::format::{EpochStart, Manifest, TopicFolder, Writer};
use tiered::rebuild::{self, Damage};
use types::{LeaderEpoch, Offset, PartitionId};

use super::source::folders;
use crate::CliError;

/// Manifests of one topic that are read or written at a time.
pub const MANIFESTS_AT_ONCE: usize = 16;

/// The summary of a manifest, as it will be after its repair.
#[derive(Clone, Debug)]
pub struct Uploaded {
    pub index: i32,
    pub writer: Writer,
    pub start: Offset,
    pub end: Offset,
    pub size_bytes: u64,
    /// The greatest timestamp of the last segment.
    pub last_record_ms: Option<i64>,
    /// When the last segment was uploaded.
    pub uploaded_ms: Option<i64>,
    pub is_compacted: bool,
    pub damage: Damage,
    epochs: Vec<EpochStart>,
}

impl Uploaded {
    pub fn of(index: i32, manifest: Manifest, damage: Damage) -> Uploaded {
        let of_entry = manifest.entries.last().map(|entry| entry.max_timestamp);
        let last = of_entry.or(manifest.pages.last().map(|page| page.max_timestamp));
        Uploaded {
            index,
            writer: manifest.writer,
            start: manifest.log_start,
            end: manifest.end,
            size_bytes: manifest.size_bytes(),
            last_record_ms: last.filter(|time| time.is_some()).map(|time| time.0),
            uploaded_ms: manifest.entries.last().map(|entry| entry.uploaded_at.0),
            is_compacted: manifest.compacted_to.is_some(),
            damage,
            epochs: manifest.leader_epochs,
        }
    }

    /// The partitions of a topic that have objects, in order.
    pub async fn all(bucket: &Bucket, topic: &SavedTopic) -> Result<Vec<Uploaded>, CliError> {
        let folder = TopicFolder::at(&topic.folder);
        let names = folders(bucket, folder.as_str()).await?;
        let mut indexes: Vec<i32> = names.iter().filter_map(|name| name.parse().ok()).collect();
        indexes.retain(|index| (0..i32::MAX).contains(index));
        indexes.sort_unstable();
        let loads = stream::iter(indexes).map(async |index| {
            let catalog = Catalog::new(bucket.clone(), folder.partition(PartitionId(index)));
            let examined = rebuild::examine(&catalog, topic.records).await;
            let examined = examined.map_err(|error| unreadable(&topic.name, &error))?;
            Ok::<_, CliError>(examined.map(|found| Uploaded::of(index, found.manifest, found.damage)))
        });
        let loaded: Vec<Option<Uploaded>> = loads.buffered(MANIFESTS_AT_ONCE).try_collect().await?;
        Ok(loaded.into_iter().flatten().collect())
    }

    /// The end of the old cluster's records, if the new cluster has begun in `epoch` and may have uploaded its own since.
    pub fn end_before(&self, epoch: LeaderEpoch) -> Offset {
        let first = self.epochs.iter().find(|entry| entry.epoch >= epoch);
        first.map_or(self.end, |entry| entry.start_offset)
    }

    pub fn latest_epoch(&self) -> LeaderEpoch {
        // The deletion of a topic fences its leaders with the greatest epoch.
        let of_writer = Some(self.writer.leader_epoch).filter(|epoch| epoch.0 < i32::MAX);
        let of_records = self.epochs.last().map(|last| last.epoch);
        of_writer.max(of_records).unwrap_or(LeaderEpoch(0))
    }
}

fn unreadable(topic: &str, error: &CatalogError) -> CliError {
    CliError::Restore(match error {
        CatalogError::Damaged { .. } => format!(
            "{error}. Use that release, or remove the object to have it rebuilt. A restore of the whole cluster continues with \
             --without-topic {topic}"
        ),
        CatalogError::Bucket { .. } => error.to_string(),
    })
}
