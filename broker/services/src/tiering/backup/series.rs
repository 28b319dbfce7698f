//! The backups in one folder of the bucket.

use std::hash::{DefaultHasher, Hasher};

use bytes::Bytes;
use node::remote::RemoteStorage;
use tiered::bucket::{Bucket, BucketError};
use tiered::format::backup;
use tiered::safe_offsets;

use super::task::SaveError;

/// A restore takes an earlier backup if the newest is damaged.
const NEWEST_COUNT: usize = 5;

/// Backups that one write deletes at most. More exist only after deletions have failed.
const DELETED_MAX: usize = 100;

/// The backups that stay in a folder.
#[derive(Clone, Copy)]
pub enum Kept {
    Newest,
    /// Also earlier ones, for a restore whose slowest topic ends long before the newest.
    History,
}

/// A backup that is ready to be written.
pub struct Encoded {
    bytes: Bytes,
    digest: u64,
}

impl Encoded {
    /// Reads all bytes, so it must not run on a shard.
    pub fn new(bytes: Bytes) -> Encoded {
        let mut hasher = DefaultHasher::new();
        hasher.write(&bytes);
        let digest = hasher.finish();
        Encoded { bytes, digest }
    }
}

/// Valid only as long as no other broker writes to the folder.
pub struct Series {
    folder: String,
    kept: Kept,
    /// Oldest first.
    times_ms: Vec<i64>,
    newest_digest: Option<u64>,
}

impl Series {
    pub async fn load(bucket: &Bucket, folder: String, kept: Kept) -> Result<Series, BucketError> {
        let listed = bucket.list(&folder).await?;
        let backups = listed.iter().filter_map(|object| backup::parse_key(&object.key));
        let own = backups.filter(|(found_in, _)| *found_in == folder);
        let times_ms: Vec<i64> = own.map(|(_, saved_ms)| saved_ms).collect();
        let mut newest_digest = None;
        if let Some(newest_ms) = times_ms.last() {
            let bytes = bucket.get(&backup::key(&folder, *newest_ms)).await?.bytes;
            newest_digest = Some(reactor::background_low_priority(move || Encoded::new(bytes).digest).await);
        }
        Ok(Series {
            folder,
            kept,
            times_ms,
            newest_digest,
        })
    }

    /// A saver knows its series from the last backup, unless that has failed.
    pub async fn known_or_load(
        known: Option<Series>,
        bucket: &Bucket,
        folder: String,
        kept: Kept,
    ) -> Result<Series, BucketError> {
        match known {
            Some(series) => Ok(series),
            None => Series::load(bucket, folder, kept).await,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.times_ms.is_empty()
    }

    /// Writes the backup unless it equals the newest one. After an error the series must be loaded again.
    pub async fn save(&mut self, remote: &RemoteStorage, encoded: Encoded) -> Result<(), SaveError> {
        if self.newest_digest == Some(encoded.digest) {
            return Ok(());
        }
        // A restore may have replaced this cluster while it runs.
        remote.check_owner().await?;
        let bucket = &remote.bucket;
        // The clock of the broker that wrote before may be ahead.
        let earliest_ms = self.times_ms.last().map_or(0, |newest_ms| newest_ms + 1);
        let saved_ms = reactor::wall_ms().max(earliest_ms);
        bucket
            .put(&backup::key(&self.folder, saved_ms), encoded.bytes)
            .await?;
        self.times_ms.push(saved_ms);
        self.newest_digest = Some(encoded.digest);
        let old: Vec<i64> = match self.kept {
            Kept::Newest => {
                let old_count = self.times_ms.len().saturating_sub(NEWEST_COUNT);
                self.times_ms.drain(..old_count).collect()
            }
            Kept::History => safe_offsets::thin_out(&mut self.times_ms),
        };
        let old = old.into_iter().rev().take(DELETED_MAX);
        let keys = old.map(|old_ms| backup::key(&self.folder, old_ms)).collect();
        // Backups continue without the permission to delete. The next load finds these again.
        if let Err(error) = bucket.delete(keys).await {
            tracing::debug!(folder = self.folder, %error, "cannot delete old backups");
        }
        Ok(())
    }
}
