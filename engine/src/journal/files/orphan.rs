//! Journals on their own disk that no running log directory uses. They may have the only copy of acknowledged records, and also records
//! that were deleted since. All functions block.
//!
//! A log directory that was replaced looks like one whose disk is not mounted. So the absence of a link is no reason to erase a journal.
//! It is erased when the replay would skip all its entries: the caller decides that from the cluster's metadata. The file `erased` stays
//! in the journal's directory, so that a log directory that returns does not miss its journal.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use reactor::disk;

use super::contents::{Contents, Receipts, journal_files};
use super::file_list::missing_files;
use super::link::{DIR_PREFIX, JournalPaths, failed, has_user, read_if_there, remove_files};
use super::origin::Origin;
use crate::journal::error::JournalError;
use types::TopicIdPartition;

/// In a log directory: the names of the journals that it has given up or could not delete, one in each line.
const LEFT_JOURNALS: &str = "ringlog-left-journals";
const ERASED: &str = "erased";

/// A journal with files, to which none of a broker's log directories links.
#[derive(Clone, Debug)]
pub struct Orphan {
    pub dir: PathBuf,
    /// The `meta.properties` of the log directory that has created it. Empty if it is unknown.
    pub creator: Vec<u8>,
    /// One of the log directories has owned it, and has removed its link.
    pub is_left: bool,
}

impl Orphan {
    /// The journals in `root` that are not those of `log_dirs`, and not known to be in use.
    pub fn list(root: &Path, log_dirs: &[&Path]) -> Result<Vec<Orphan>, JournalError> {
        // Listed first: a log directory stores the location of a new journal before it creates the directory.
        let mut entries = disk::read_dir(root).map_err(failed(root, "list directory"))?;
        entries.retain(|entry| entry.is_dir && entry.name.starts_with(DIR_PREFIX));
        let mut left = Vec::new();
        for log_dir in log_dirs {
            if let Some(used) = JournalPaths::from(*log_dir).location()? {
                entries.retain(|entry| used.file_name() != Some(OsStr::new(&entry.name)));
            }
            left.extend(read_if_there(&log_dir.join(LEFT_JOURNALS))?.unwrap_or_default());
        }
        let orphans = entries.iter().filter_map(|entry| {
            let dir = root.join(&entry.name);
            if has_user(&dir) {
                return None;
            }
            // The journal of another broker may be unreadable, or may just have been deleted.
            journal_files(&dir).ok()?.first()?;
            let origin = Origin::read(&dir).ok()?;
            Some(Orphan {
                creator: origin.map(|origin| origin.meta_properties).unwrap_or_default(),
                is_left: left
                    .split(|byte| *byte == b'\n')
                    .any(|name| name == entry.name.as_bytes()),
                dir,
            })
        });
        Ok(orphans.collect())
    }

    /// The partitions with entries that a replay would read. Fails if a process uses the journal, or if a needed file is missing.
    pub fn partitions(&self) -> Result<BTreeSet<TopicIdPartition>, JournalError> {
        let _locked = disk::lock(&self.dir).map_err(failed(&self.dir, "lock"))?;
        let is_given_up = self.is_left || is_erased(&self.dir);
        if let Some(path) = missing_files(&self.dir)?.first().filter(|_| !is_given_up) {
            return Err(JournalError::io(path, "open", io::ErrorKind::NotFound.into()));
        }
        let mut partitions = BTreeSet::new();
        Contents::read(&self.dir, &mut Receipts::new())?.for_each_entry(|_, entry| {
            partitions.insert(entry.header.partition);
            Ok(())
        })?;
        Ok(partitions)
    }

    /// Removes the records, which none of the [partitions](Orphan::partitions) may need. Returns `false` and changes nothing if the
    /// creator still links to the journal: it is only offline or left out, and will delete the journal itself.
    pub fn erase(&self) -> Result<bool, JournalError> {
        let (dir, mark) = (&self.dir, self.dir.join(ERASED));
        let _locked = disk::lock(dir).map_err(failed(dir, "lock"))?;
        if Origin::read(dir)?.is_some_and(|origin| origin.is_linked()) {
            return Ok(false);
        }
        disk::write_atomic(&mark, b"").map_err(failed(&mark, "write"))?;
        remove_files(dir).map(|()| true)
    }
}

pub(super) fn is_erased(dir: &Path) -> bool {
    disk::exists(&dir.join(ERASED))
}

/// Records that the log directory has owned the journal in `dir`. Without this note the journal is never erased: the log directory
/// could be a copy or a restored backup, whose original still needs it.
pub(super) fn note_left(log_dir: &Path, dir: &Path) {
    let (path, name) = (log_dir.join(LEFT_JOURNALS), dir.file_name().unwrap_or_default());
    let noted = read_if_there(&path).and_then(|before| {
        let names = [&before.unwrap_or_default(), name.as_bytes(), b"\n"].concat();
        disk::write_atomic(&path, &names).map_err(failed(&path, "write"))
    });
    if let Err(error) = noted {
        tracing::warn!(dir = %dir.display(), %error, "cannot record an unused journal: delete it by hand");
    }
}
