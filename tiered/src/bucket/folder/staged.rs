//! An object that is being written, under a name that no listing shows.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;

use super::files::{create_folder, create_in};

const UPLOADS: &str = ".uploads";
/// A file without a write for so long belongs to a process that has died. If not, that upload fails and begins again.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
/// Each further attempt means that a deletion has removed the empty folder meanwhile.
const RENAME_ATTEMPTS_MAX: usize = 8;

/// Dropping it removes the file, unless it has become an object.
pub(super) struct Staged {
    file: File,
    path: PathBuf,
}

impl Staged {
    pub(super) fn create(root: &Path, random: u64) -> io::Result<Staged> {
        let (file, path) = create_in(&root.join(UPLOADS), &format!("{random:016x}"))?;
        Ok(Staged { file, path })
    }

    /// Syncs each part. One sync of a whole segment would occupy the disk for seconds.
    pub(super) fn append(&self, pieces: &[Bytes]) -> io::Result<()> {
        pieces
            .iter()
            .try_for_each(|piece| (&self.file).write_all(piece))?;
        self.file.sync_data()
    }

    /// Gives the file its key. Returns the folders that must be synced to make this durable.
    pub(super) fn rename(&self, root: &Path, key: &str) -> io::Result<Vec<PathBuf>> {
        let target = root.join(key);
        let mut folders: Vec<PathBuf> = Path::new(key)
            .ancestors()
            .skip(1)
            .map(|folder| root.join(folder))
            .collect();
        let mut renamed = fs::rename(&self.path, &target);
        if renamed.is_ok() {
            folders.truncate(1);
        }
        for _ in 0..RENAME_ATTEMPTS_MAX {
            if !renamed
                .as_ref()
                .is_err_and(|error| error.kind() == ErrorKind::NotFound)
            {
                break;
            }
            // The last folder is the root, which must exist.
            let mut missing = folders.iter().rev().skip(1);
            let created = missing.try_for_each(|folder| create_folder(folder));
            renamed = created.and_then(|()| fs::rename(&self.path, &target));
        }
        renamed.map(|()| folders)
    }

    /// Removes the files that dead processes have left.
    pub(super) fn remove_abandoned(root: &Path) {
        for entry in fs::read_dir(root.join(UPLOADS)).into_iter().flatten().flatten() {
            let written = entry.metadata().and_then(|metadata| metadata.modified());
            if written.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > ABANDONED_AFTER)) {
                let _another_process_may_be_first = fs::remove_file(entry.path());
            }
        }
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        let _is_gone_after_the_rename = fs::remove_file(&self.path);
    }
}
