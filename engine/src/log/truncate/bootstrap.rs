//! Starts a log again at the tiered end, with the producers and the leader epochs that the bucket has for that offset.
//!
//! The log is emptied first, as for any other new start. Then the snapshot, the epochs and `ringlog-remote` are written
//! beside the empty segment. At last that segment is renamed to the tiered end.
//!
//! | crash | the next start finds |
//! |---|---|
//! | while the log is emptied | a shorter or an empty log |
//! | before the rename | an empty log at the log start; it removes the snapshot and the epochs, which are after its end |
//! | after the rename | the complete new log |

use std::io;
use std::path::Path;

use reactor::disk;

use super::{Cut, TruncateError};
use crate::format::{
    EpochCache, EpochEntry, FileKind, LEADER_EPOCH_CHECKPOINT, REMOTE_PART, RemoteFile, RemotePart,
};
use crate::log::handle::Log;
use crate::producers::producer_snapshot;
use types::Offset;

/// The files of a log that has no local record.
#[derive(Clone, Debug)]
pub(crate) struct Bootstrap {
    pub(crate) file: RemoteFile,
    snapshot: Vec<u8>,
    epochs: EpochCache,
}

impl Log {
    /// Removes all local records. The log then starts at `start`, and its local part is empty and begins at `part.end`.
    /// `snapshot` and `epochs` are those of the `UploadSource` that ended there. Returns the new end,
    /// which is `start` if `part` ends at or below it.
    ///
    /// The rules of [`Log::truncate`] for commits, appends and the checkpoint file also apply here.
    pub async fn start_over_at_tiered_end(
        &self,
        start: Offset,
        part: RemotePart,
        snapshot: &[u8],
        epochs: &[EpochEntry],
    ) -> Result<Offset, TruncateError> {
        if part.end <= start {
            return self.start_over(start).await;
        }
        producer_snapshot::parse(snapshot).map_err(|source| TruncateError::Snapshot {
            partition: self.partition(),
            source,
        })?;
        let mut cache = EpochCache::of(epochs);
        cache.truncate_from_end(part.end);
        cache.truncate_from_start(start);
        let bootstrap = Bootstrap {
            file: RemoteFile {
                log_start: start,
                part,
            },
            snapshot: snapshot.to_vec(),
            epochs: cache,
        };
        self.start_over(start).await?;
        self.sync().await?;
        self.wait_idle().await;
        self.cut(Cut::ToTieredEnd(Box::new(bootstrap))).await
    }
}

impl Bootstrap {
    /// Turns the empty log in `dir` into one that ends at the tiered end. Blocking.
    pub(super) fn install(&self, dir: &Path) -> io::Result<()> {
        let path = |offset, kind: FileKind| kind.path(dir, offset);
        let (start, end) = (self.file.log_start, self.file.part.end);
        disk::write_atomic(&path(end, FileKind::ProducerSnapshot), &self.snapshot)?;
        disk::write_atomic(&dir.join(LEADER_EPOCH_CHECKPOINT), &self.epochs.encode())?;
        disk::write_atomic(&dir.join(REMOTE_PART), &self.file.encode())?;
        disk::rename(&path(start, FileKind::Log), &path(end, FileKind::Log))?;
        disk::sync_dir(dir)
    }
}
