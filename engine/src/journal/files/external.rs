//! A journal on its own disk, while it runs. `link` has the rules by which a start finds it.
//!
//! ```text
//! <log dir>/ringlog-journal/external/location           the path of the journal's directory, as text
//! <log dir>/ringlog-journal/external/00000000.journal   the link: it exists while the journal may have records
//! <journal dir>/ringlog-journal-<journal id>/progress   the same bytes as the link, written before it
//! <journal dir>/ringlog-journal-<journal id>/origin     the log directory that has created the journal
//! ```
//!
//! Link and `progress` have the journal's id, and a count that each checkpoint raises. Releases up to 0.5.0 take the link for a journal
//! of a newer format, and refuse the directory.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use reactor::disk::{self, DirLock};
use reactor::sync::lock;
use uuid::Uuid;

use super::format::Link;
use super::link::{JournalPaths, PROGRESS, dir_name, failed};
use super::origin::Origin;
use crate::journal::error::JournalError;
use crate::planted::{self, Bug};

/// The journal of this run. All methods block.
pub(crate) struct External {
    log_dir: PathBuf,
    dir: PathBuf,
    /// `None` once the journal is removed.
    held: Mutex<Option<(Link, DirLock)>>,
}

impl External {
    /// Creates the directory of a new journal in `root`. Its location is stored first, so that no crash leaves it behind for ever.
    pub(crate) fn create(log_dir: &Path, root: &Path, journal_id: Uuid) -> Result<External, JournalError> {
        // Without this directory the disk is not mounted. Do not fill the mount point instead.
        disk::read_dir(root).map_err(failed(root, "list directory"))?;
        let (paths, dir) = (JournalPaths::from(log_dir), root.join(dir_name(journal_id)));
        let links = paths.link_dir();
        let located = disk::create_dir_all(&links)
            .and_then(|()| links.ancestors().skip(1).take(2).try_for_each(disk::sync_dir))
            .and_then(|()| disk::write_atomic(&paths.location_file(), dir.as_os_str().as_bytes()));
        located.map_err(failed(&links, "write the journal's location"))?;
        let dir_lock = disk::create_dir_all(&dir).and_then(|()| disk::lock(&dir));
        let dir_lock = dir_lock.map_err(failed(&dir, "create directory"))?;
        Origin::write(paths, &dir)?;
        let link = Link { journal_id, count: 0 };
        Ok(External {
            log_dir: log_dir.to_owned(),
            dir,
            held: Mutex::new(Some((link, dir_lock))),
        })
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Writes the first link. Call it when the journal has a file, and before its first frame.
    pub(crate) fn begin(&self) -> Result<(), JournalError> {
        if planted::is(Bug::JournalLinkedLate) {
            return Ok(());
        }
        // A link that was half written must not keep the next attempt from opening a journal.
        self.advance().inspect_err(|_| drop(self.remove()))
    }

    /// Raises the count, first in the journal. So a crash in between does not make the journal look outdated. A failure leaves the link
    /// at most one count behind.
    pub(crate) fn advance(&self) -> Result<(), JournalError> {
        let Some((link, _)) = &mut *lock(&self.held) else {
            return Ok(());
        };
        let count = link.count + 1;
        let bytes = Link { count, ..*link }.encode();
        let mut paths = [self.dir.join(PROGRESS), self.paths().link_file()];
        if planted::is(Bug::LinkAheadOfJournal) {
            paths.reverse();
        }
        let write = |path: &PathBuf| disk::write_atomic(path, &bytes).map_err(failed(path, "write"));
        paths.iter().try_for_each(write).map(|()| link.count = count)
    }

    /// Removes the journal. Synced segments must have all its entries.
    pub(crate) fn remove(&self) -> Result<(), JournalError> {
        drop(lock(&self.held).take());
        self.paths().unlink_and_delete_if(&|_| Ok(true))
    }

    fn paths(&self) -> JournalPaths<'_> {
        self.log_dir.as_path().into()
    }
}

/// Removes the rest of a journal without a link. Fails if there is a link.
pub(crate) fn remove_unused(log_dir: &Path) -> Result<(), JournalError> {
    let paths = JournalPaths::from(log_dir);
    let path = paths.link_file();
    match disk::is_there(&path).map_err(failed(&path, "look at"))? {
        true => Err(JournalError::NotReplayed { path }),
        false => paths.unlink(),
    }
}
