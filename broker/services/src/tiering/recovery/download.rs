//! Downloads the backup of a compacted log into an empty log.

use bytes::{Bytes, BytesMut};
use engine::batch::{Batch, BatchBuilder};
use futures_util::{StreamExt, stream};
use tiered::catalog::CatalogError;
use tiered::format::{Entry, Manifest};
use types::LeaderEpoch;

use super::error::RecoveryError;
use super::steps::Recovery;

/// Requests of one download at a time, for about 1 MiB each.
const CHUNKS_AHEAD: usize = 8;

impl Recovery<'_> {
    /// The log reaches the manifest's end with the last append. After a crash it is shorter, and the download begins again.
    pub async fn download(&self, manifest: &Manifest) -> Result<(), RecoveryError> {
        for entry in self.catalog.entries(manifest).await? {
            self.download_segment(manifest, &entry).await?;
        }
        let log = &self.partition.log;
        if log.end_offset() < manifest.end {
            // Compaction has removed the last records. Their offsets must not be used again: groups have committed them.
            let last = manifest.end.saturating_add(-1);
            let epoch = manifest.last_epoch().max(log.latest_epoch());
            let empty = BatchBuilder::new(last).leader_epoch(epoch.unwrap_or(LeaderEpoch(0)));
            self.append(empty.last_offset(last).build()?)?;
        }
        Ok(())
    }

    async fn download_segment(&self, manifest: &Manifest, entry: &Entry) -> Result<(), RecoveryError> {
        let indexes = self.catalog.indexes(entry).await?;
        let key = self.catalog.folder.segment(entry.name);
        let ranges = (0..indexes.chunks.len()).filter_map(|chunk| indexes.range_of(chunk));
        let requests = stream::iter(ranges).map(|range| self.catalog.bucket.get_range(&key, range));
        let mut chunks = requests.buffered(CHUNKS_AHEAD);
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|error| CatalogError::Bucket {
                key: key.clone(),
                error,
            })?;
            self.append_chunk(&key, chunk).await?;
            // The wait for the disk bounds the records in memory.
            self.commit(manifest).await?;
        }
        Ok(())
    }

    /// The log checks each CRC, as it does for a follower.
    async fn append_chunk(&self, key: &str, chunk: Bytes) -> Result<(), RecoveryError> {
        let mut records = reactor::background(move || BytesMut::from(chunk)).await;
        while !records.is_empty() {
            let key = || key.to_owned();
            let first =
                Batch::split_first(&records).map_err(|error| RecoveryError::Damaged { key: key(), error })?;
            let size_bytes = first.0.size_bytes();
            match self.append(records.split_to(size_bytes)) {
                Err(RecoveryError::Append(error)) => {
                    return Err(RecoveryError::Rejected { key: key(), error });
                }
                appended => appended?,
            }
        }
        Ok(())
    }
}
