//! The folder `ringlog-kept`, which has metadata that a broker no longer uses, but that may turn out to be the last copy (invariant 29).
//!
//! The name of each entry ends with the time of its creation, in milliseconds since 1970.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk;
use types::Timestamp;

use super::embedded::{LOG_DIR, secrecy};

/// In the first log directory.
pub const FOLDER: &str = "ringlog-kept";
/// Long enough to notice a lost store after a weekend, and short enough for the credentials of deleted users.
const KEPT_MS: i64 = 7 * 24 * 3_600_000;

/// Moves the closed metadata log of the data directory into the folder.
pub(super) fn keep_log(dir: &Path) -> io::Result<()> {
    let path = new_entry(dir, "log")?;
    disk::rename(&dir.join(LOG_DIR), &path)?;
    disk::sync_dir(&dir.join(FOLDER))?;
    disk::sync_dir(dir)
}

/// Creates the folder, and returns an unused path in it.
pub(super) fn new_entry(dir: &Path, name: &str) -> io::Result<PathBuf> {
    let folder = dir.join(FOLDER);
    if !disk::exists(&folder) {
        disk::create_dir_all(&folder)?;
    }
    secrecy::restrict_directory(&folder);
    disk::sync_dir(dir)?;
    let mut paths = (reactor::wall_ms()..).map(|ms| folder.join(format!("{name}-{ms}")));
    Ok(paths.find(|path| !disk::exists(path)).unwrap_or_default())
}

/// Deletes the entries that have been kept for long enough. The caller knows that the cluster's store works.
pub(crate) fn remove_expired(dir: &Path, now: Timestamp) -> io::Result<()> {
    let folder = dir.join(FOLDER);
    if !disk::exists(&folder) {
        return Ok(());
    }
    for entry in disk::read_dir(&folder)? {
        let time = entry.name.trim_end_matches(".tmp").rsplit_once('-');
        let created = time.and_then(|(_, ms)| ms.parse::<i64>().ok());
        if created.is_some_and(|created| created.saturating_add(KEPT_MS) <= now.0) {
            match entry.is_dir {
                true => disk::remove_dir_all(&folder.join(&entry.name))?,
                false => disk::remove_file(&folder.join(&entry.name))?,
            }
            tracing::info!(name = entry.name, "an old copy of the metadata is deleted");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Breaks in production: the last copy is deleted too early, or the credentials of deleted users stay for ever.
    #[test]
    fn entries_are_deleted_after_seven_days() {
        let temp = tempfile::tempdir().unwrap();
        let folder = temp.path().join(FOLDER);
        fs::create_dir_all(folder.join("log-1000")).unwrap();
        for name in ["log-1000/x.log", "image-7-1000.tmp", "image-7-1001", "notes"] {
            fs::write(folder.join(name), "").unwrap();
        }
        let left_at = |ms: i64| {
            remove_expired(temp.path(), Timestamp(ms + 604_800_000)).unwrap();
            let entries = disk::read_dir(&folder).unwrap().into_iter();
            std::collections::BTreeSet::from_iter(entries.map(|entry| entry.name))
        };
        assert_eq!(left_at(999).len(), 4);
        assert_eq!(Vec::from_iter(left_at(1000)), ["image-7-1001", "notes"]);
        assert_eq!(Vec::from_iter(left_at(1001)), ["notes"]);
    }
}
