//! Removes the files of segments. They are renamed at once and unlinked after a delay, so that a program that opens
//! files by name (a backup, a tool) still finds them for a while. Our own readers hold the open file.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::errors::is_disk_full;
use super::file::Segment;
use crate::format::{FileKind, FileName, Suffix, if_found};

/// Renames the files of a segment to `.deleted`, and returns the new paths. Ignores missing files. Unlinks a file at
/// once if the directory has no space for its longer name.
pub(crate) fn discard(segment: &Segment) -> io::Result<Vec<PathBuf>> {
    let mut discarded = Vec::new();
    for kind in FileKind::OF_SEGMENT {
        let path = segment.path(kind);
        let gone = deleted_path(segment, kind);
        match reactor::disk::rename(&path, &gone) {
            Ok(()) => discarded.push(gone),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) if is_disk_full(&error) => reactor::disk::remove_file(&path)?,
            Err(error) => return Err(error),
        }
    }
    Ok(discarded)
}

pub(crate) fn deleted_path(segment: &Segment, kind: FileKind) -> PathBuf {
    FileName::new(segment.base_offset, kind, Suffix::Deleted).in_dir(&segment.dir)
}

/// Unlinks files after a delay. If the process stops before, the next start unlinks them.
pub(crate) fn unlink_later(paths: Vec<PathBuf>, delay_ms: i64) {
    if paths.is_empty() {
        return;
    }
    reactor::spawn(async move {
        reactor::sleep(delay(delay_ms)).await;
        for path in paths {
            unlink(path).await;
        }
    })
    .detach();
}

pub(crate) fn delay(delay_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0))
}

pub(crate) async fn unlink(path: PathBuf) {
    // The partition may have been deleted meanwhile.
    if let Err(error) = if_found(reactor::remove_gently(path.clone()).await) {
        tracing::warn!(path = %path.display(), %error, "deleted segment file stays");
    }
}
