//! A journal on its own disk, and the link by which its log directory finds it.
//!
//! ```text
//! <log dir>/ringlog-journal/external/location           the path of the journal's directory, as text
//! <log dir>/ringlog-journal/external/00000000.journal   the link: it exists while the journal may have records
//! <journal dir>/ringlog-journal-<journal id>/progress   the same bytes as the link, written before it
//! ```
//!
//! Link and `progress` have the journal's id, and a count that each checkpoint raises. Earlier releases take the link for a journal of a
//! newer format, and refuse the directory.
//!
//! | found at a start | decision | why no acknowledged record is lost |
//! |---|---|---|
//! | no link | remove the journal | it had no frame yet, or synced segments have all |
//! | the same id, and a count that is not below the link's | replay, then remove the link | |
//! | no journal, another id or a lower count | refuse to start, name the remedy | the real journal may come back |
//! | the file `lost` beside the link | replay nothing, report lost frames | the operator has given them up; replicas compare their logs |

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use reactor::disk::{self, DirLock};
use reactor::sync::lock;
use uuid::Uuid;

use super::contents::journal_files;
use super::error::JournalError;
use super::files::JOURNAL_DIR;
use super::format::{Link, file_name};
use crate::planted::{self, Bug};

pub(super) const LINK_DIR: &str = "external";
const LOCATION: &str = "location";
const PROGRESS: &str = "progress";
const LOST: &str = "lost";
const DIR_PREFIX: &str = "ringlog-journal-";

/// The journal of this run. All methods block.
pub(super) struct External {
    log_dir: PathBuf,
    dir: PathBuf,
    /// `None` once the journal is removed.
    held: Mutex<Option<(Link, DirLock)>>,
}

impl External {
    /// Creates the directory of a new journal in `root`. Its location is stored first, so that no crash leaves it behind for ever.
    pub(super) fn create(log_dir: &Path, root: &Path, journal_id: Uuid) -> Result<External, JournalError> {
        let (links, dir) = (link_dir(log_dir), root.join(format!("{DIR_PREFIX}{journal_id}")));
        let located = disk::create_dir_all(&links)
            .and_then(|()| links.ancestors().skip(1).take(2).try_for_each(disk::sync_dir))
            .and_then(|()| disk::write_atomic(&links.join(LOCATION), dir.as_os_str().as_bytes()));
        located.map_err(failed(&links, "write the journal's location"))?;
        let dir_lock = disk::create_dir_all(&dir).and_then(|()| disk::lock(&dir));
        let dir_lock = dir_lock.map_err(failed(&dir, "create directory"))?;
        let link = Link { journal_id, count: 0 };
        Ok(External {
            log_dir: log_dir.to_owned(),
            dir,
            held: Mutex::new(Some((link, dir_lock))),
        })
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Writes the first link. Call it when the journal has a file, and before its first frame.
    pub(super) fn begin(&self) -> Result<(), JournalError> {
        if planted::is(Bug::JournalLinkedLate) {
            return Ok(());
        }
        // A link that was half written must not keep the next attempt from opening a journal.
        self.advance().inspect_err(|_| drop(self.remove()))
    }

    /// Raises the count, first in the journal. So a crash in between does not make the journal look outdated.
    pub(super) fn advance(&self) -> Result<(), JournalError> {
        let Some((link, _)) = &mut *lock(&self.held) else {
            return Ok(());
        };
        link.count += 1;
        let mut paths = [self.dir.join(PROGRESS), link_path(&self.log_dir)];
        if planted::is(Bug::LinkAheadOfJournal) {
            paths.reverse();
        }
        let write = |path: &PathBuf| disk::write_atomic(path, &link.encode()).map_err(failed(path, "write"));
        paths.iter().try_for_each(write)
    }

    /// Removes the journal. Synced segments must have all its entries.
    pub(super) fn remove(&self) -> Result<(), JournalError> {
        drop(lock(&self.held).take());
        remove(&self.log_dir)
    }
}

/// The journal of the last run, as a start finds it.
pub(super) enum Found {
    Unused,
    At(PathBuf),
    /// The operator has given up its records.
    Lost,
}

/// Fails if the log directory has a link, and the journal does not match it. Changes nothing.
pub(super) fn find(log_dir: &Path) -> Result<Found, JournalError> {
    let (path, lost) = (link_path(log_dir), link_dir(log_dir).join(LOST));
    let Some(bytes) = read_if_there(&path)? else {
        return Ok(Found::Unused);
    };
    if disk::exists(&lost) {
        return Ok(Found::Lost);
    }
    let link = Link::parse(&bytes).map_err(|source| JournalError::Format {
        path,
        position: 0,
        source,
    })?;
    let dir = location(log_dir)?.unwrap_or_default();
    let progress = read_if_there(&dir.join(PROGRESS))?;
    let problem = match progress.as_deref().map(Link::parse) {
        None if planted::is(Bug::MissingJournalIgnored) => return Ok(Found::Unused),
        None => "is missing",
        Some(Err(_)) => "is damaged",
        Some(Ok(progress)) if progress.journal_id != link.journal_id => "is another journal",
        Some(Ok(progress)) if progress.count < link.count && !planted::is(Bug::OutdatedJournalReplayed) => {
            "is an outdated copy"
        }
        Some(Ok(_)) if journal_files(&dir)?.is_empty() => "has lost its files",
        Some(Ok(_)) => return Ok(Found::At(dir)),
    };
    Err(JournalError::Unavailable { dir, problem, lost })
}

/// The directory of the journal that a log directory has on another disk, if it may have records.
pub fn external_dir(log_dir: &Path) -> Result<Option<PathBuf>, JournalError> {
    Ok(match find(log_dir)? {
        Found::At(dir) => Some(dir),
        Found::Unused | Found::Lost => None,
    })
}

/// The log directory whose link is in `dir`. `None` for any other directory.
pub fn linked_from(dir: &Path) -> Option<&Path> {
    dir.parent()?.parent().filter(|log_dir| link_dir(log_dir) == dir)
}

/// Keeps the start of a copied log directory away from the journal of its running original.
pub(super) fn lock_dir(dir: &Path) -> Result<DirLock, JournalError> {
    disk::lock(dir).map_err(failed(dir, "lock the journal, which another broker may be using"))
}

/// Removes the link, and then the journal.
pub(crate) fn remove(log_dir: &Path) -> Result<(), JournalError> {
    let (path, links) = (link_path(log_dir), link_dir(log_dir));
    if disk::is_there(&path).map_err(failed(&path, "look at"))? {
        let removed = disk::remove_file(&path).and_then(|()| disk::sync_dir(&links));
        removed.map_err(failed(&path, "remove"))?;
    }
    remove_unused(log_dir)
}

/// Removes the rest of a journal without a link. Fails if there is a link.
pub(super) fn remove_unused(log_dir: &Path) -> Result<(), JournalError> {
    let (path, links) = (link_path(log_dir), link_dir(log_dir));
    if !disk::is_there(&links).map_err(failed(&links, "look at"))? {
        return Ok(());
    }
    if disk::is_there(&path).map_err(failed(&path, "look at"))? {
        return Err(JournalError::NotReplayed { path });
    }
    // People may edit the location, and must not make the broker delete another directory.
    let is_ours = |dir: &PathBuf| {
        let name = dir.file_name().and_then(OsStr::to_str);
        name.is_some_and(|name| name.starts_with(DIR_PREFIX)) && disk::exists(dir)
    };
    if let Some(dir) = location(log_dir)?.filter(is_ours)
        && let Err(error) = disk::lock(&dir).and_then(|_locked| disk::remove_dir_all(&dir))
    {
        tracing::warn!(dir = %dir.display(), %error, "cannot delete a journal that is no longer needed");
    }
    // Synced, or the file `lost` could come back beside the next link.
    let removed = disk::remove_dir_all(&links).and_then(|()| disk::sync_dir(&log_dir.join(JOURNAL_DIR)));
    removed.map_err(failed(&links, "remove"))
}

fn location(log_dir: &Path) -> Result<Option<PathBuf>, JournalError> {
    let text = read_if_there(&link_dir(log_dir).join(LOCATION))?;
    Ok(text.map(|text| OsStr::from_bytes(text.trim_ascii()).into()))
}

fn link_dir(log_dir: &Path) -> PathBuf {
    log_dir.join(JOURNAL_DIR).join(LINK_DIR)
}

fn link_path(log_dir: &Path) -> PathBuf {
    link_dir(log_dir).join(file_name(0))
}

fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>, JournalError> {
    match disk::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(failed(path, "read")),
    }
}

fn failed(path: &Path, operation: &'static str) -> impl FnOnce(io::Error) -> JournalError {
    move |source| JournalError::io(path, operation, source)
}
