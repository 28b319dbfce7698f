//! The folder `ringlog-kept`, which has metadata that a broker no longer uses, but that may turn out to be the last copy (invariant 29).
//!
//! The name of each entry ends with the time of its creation, in milliseconds since 1970.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk::{self, DirEntry};
use types::Timestamp;

use super::embedded::{LOG_DIR, secrecy, segment, snapshot};

/// In the first log directory.
pub const FOLDER: &str = "ringlog-kept";
/// Long enough to notice a lost store after a weekend, and short enough for the credentials of deleted users.
const KEPT_MS: i64 = 7 * 24 * 3_600_000;

/// A file or a directory in the folder.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    /// The name that [`new_entry`] was given.
    pub(super) name: String,
    /// A temporary file, whose write has not finished.
    pub(super) is_partial: bool,
    created_ms: i64,
    is_dir: bool,
}

impl Entry {
    fn parse(folder: &Path, entry: &DirEntry) -> Option<Entry> {
        let final_name = entry.name.strip_suffix(".tmp");
        let (name, time) = final_name.unwrap_or(&entry.name).rsplit_once('-')?;
        Some(Entry {
            path: folder.join(&entry.name),
            name: name.to_owned(),
            is_partial: final_name.is_some(),
            created_ms: time.parse().ok()?,
            is_dir: entry.is_dir,
        })
    }
}

/// Moves the closed metadata log of the data directory into the folder.
pub(super) fn keep_log(dir: &Path) -> io::Result<()> {
    let path = new_entry(dir, "log")?;
    disk::rename(&dir.join(LOG_DIR), &path)?;
    disk::sync_dir(&dir.join(FOLDER))?;
    disk::sync_dir(dir)
}

/// Copies the segments and snapshots of the open metadata log in `log` into the folder, and reads each copy back. Then deletes the
/// earlier copy with this name. Blocks the thread.
pub(super) fn copy_log(log: &Path, name: &str) -> io::Result<()> {
    let dir = log.parent().unwrap_or(log);
    let (earlier, copy) = (entries_named(dir, name)?, new_entry(dir, name)?);
    let copied = copy_files(log, &copy).and_then(|()| disk::sync_dir(&dir.join(FOLDER)));
    if copied.is_err() {
        // A part of a copy is useless, and may have the disk's last blocks.
        let _it_expires_otherwise = disk::remove_dir_all(&copy);
        return copied;
    }
    earlier.iter().try_for_each(|path| disk::remove_dir_all(path))
}

/// Deletes the copy of `log` with this name, whose space is needed.
pub(super) fn remove_copy(log: &Path, name: &str) -> io::Result<()> {
    let copies = entries_named(log.parent().unwrap_or(log), name)?;
    copies.iter().try_for_each(|path| disk::remove_dir_all(path))
}

fn copy_files(log: &Path, copy: &Path) -> io::Result<()> {
    disk::create_dir_all(copy)?;
    for DirEntry { name, .. } in disk::read_dir(log)? {
        if segment::parse_file_name(&name).is_none() && snapshot::parse_file_name(&name).is_none() {
            continue;
        }
        match disk::read(&log.join(&name)) {
            // A snapshot of this replica has just superseded it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            bytes => write_checked(&copy.join(&name), &bytes?)?,
        }
    }
    Ok(())
}

/// Writes a file, and reads it back.
pub(super) fn write_checked(path: &Path, bytes: &[u8]) -> io::Result<()> {
    secrecy::write_atomic(path, bytes)?;
    if disk::read(path)? == bytes {
        return Ok(());
    }
    disk::remove_file(path)?;
    Err(io::Error::other("the copy differs from its original"))
}

/// Lists the folder, without files whose names do not end with a time.
pub(super) fn entries(dir: &Path) -> io::Result<Vec<Entry>> {
    let folder = dir.join(FOLDER);
    match disk::read_dir(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => Ok(Vec::from_iter(
            listed?.iter().filter_map(|entry| Entry::parse(&folder, entry)),
        )),
    }
}

fn entries_named(dir: &Path, name: &str) -> io::Result<Vec<PathBuf>> {
    let found = entries(dir)?.into_iter().filter(|entry| entry.name == name);
    Ok(found.map(|entry| entry.path).collect())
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
    for entry in entries(dir)? {
        if entry.created_ms.saturating_add(KEPT_MS) <= now.0 {
            match entry.is_dir {
                true => disk::remove_dir_all(&entry.path)?,
                false => disk::remove_file(&entry.path)?,
            }
            tracing::info!(path = %entry.path.display(), "an old copy of the metadata is deleted");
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
