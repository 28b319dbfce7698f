//! The link from a log directory to its journal on another disk. `external` shows the files. All functions block.
//!
//! A start looks for the journal's id in the configured directory, and only then at the stored location. Disks may return at other mount
//! points, and a copy of the log directory has the location of its original.
//!
//! | found at a start | decision | why no acknowledged record is lost |
//! |---|---|---|
//! | no link | delete the journal | it had no frame yet, or synced segments have all |
//! | the same id, a count that is not below the link's, and all files | replay, remove the link, delete the journal | |
//! | the same, but the journal is read-only or [not ours](Origin) | replay, remove the link | its owner still finds it |
//! | the same, but the link is two counts behind, or a log lacks durable records | the same | the original of an older snapshot finds it |
//! | an earlier copy in the configured directory, and our journal at its location | replay ours | |
//! | a journal whose files were erased, see `orphan` | remove the link | no partition needed its entries |
//! | no journal, another id, a lower count, or a missing file | refuse to start, name the remedy | the real journal may come back |
//! | the same, with the file `lost` | replay the files that are left, report lost frames, delete nothing | replicas compare their logs |

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use reactor::disk::{self, DirLock};
use uuid::Uuid;

use super::contents::{Contents, Receipts, journal_files};
use super::format::{Link, file_name};
use super::origin::Origin;
use super::{JOURNAL_DIR, file_list, orphan};
use crate::journal::error::JournalError;
use crate::journal::replayed::Replayed;
use crate::planted::{self, Bug};

pub(super) const LINK_DIR: &str = "external";
pub(super) const PROGRESS: &str = "progress";
pub(super) const DIR_PREFIX: &str = "ringlog-journal-";
const LOCATION: &str = "location";
const LOST: &str = "lost";

/// The directories that may have the journal of a log directory.
#[derive(Clone, Copy, Debug)]
pub struct JournalPaths<'p> {
    pub log_dir: &'p Path,
    /// The configured directory for journals on another disk. It may differ from that of the last run.
    pub external_root: Option<&'p Path>,
}

impl<'p> From<&'p Path> for JournalPaths<'p> {
    fn from(log_dir: &'p Path) -> JournalPaths<'p> {
        JournalPaths {
            log_dir,
            external_root: None,
        }
    }
}

/// The journal of the last run, as a start finds it.
#[derive(Default)]
pub(crate) struct Found {
    /// The directory whose files are replayed.
    pub(crate) dir: Option<PathBuf>,
    /// Records are missing, and the operator has given them up.
    pub(crate) is_lost: bool,
    /// The log directory has missed checkpoints of the journal, so it is an older snapshot.
    is_newer: bool,
}

impl JournalPaths<'_> {
    /// The directory of the journal on another disk, if a start would replay one. Fails if a start would be refused.
    pub fn external_dir(self) -> Result<Option<PathBuf>, JournalError> {
        Ok(self.find()?.dir)
    }

    /// Like [`JournalPaths::external_dir`], but the directory may be missing, damaged or no longer needed.
    pub fn expected_dir(self) -> Result<Option<PathBuf>, JournalError> {
        Ok(first_existing(self.candidates()?))
    }

    /// The directories in which to look, in order. Reads only the log directory.
    fn candidates(self) -> Result<Vec<PathBuf>, JournalError> {
        let location = self.location()?;
        let link = read_if_there(&self.link_file())?.and_then(|bytes| Link::parse(&bytes).ok());
        let name = link.map(|link| dir_name(link.journal_id));
        let name = name.as_ref().map(OsStr::new);
        let name = name.or_else(|| location.as_deref()?.file_name());
        let configured = self.external_root.zip(name).map(|(root, name)| root.join(name));
        Ok(configured.into_iter().chain(location).collect())
    }

    /// Whether the journal in `dir` is known to belong to another log directory, of which this one is a copy.
    pub fn is_copy_beside(self, dir: &Path) -> bool {
        Origin::read(dir).is_ok_and(|origin| origin.is_some_and(|origin| !origin.is_creator(self)))
    }

    /// Finds the journal for a replay. The lock keeps the start of a copied log directory away from the journal of its running original.
    pub(crate) fn open(self) -> Result<(Found, Option<DirLock>), JournalError> {
        let found = self.find()?;
        let Some(dir) = &found.dir else {
            return Ok((found, None));
        };
        match disk::lock(dir) {
            Ok(lock) => Ok((found, Some(lock))),
            // A read-only journal cannot be locked.
            Err(error) if error.kind() != io::ErrorKind::WouldBlock && !has_user(dir) => Ok((found, None)),
            Err(_) if self.may_lose() && self.is_copy_beside(dir) => Ok((Found::NOTHING_LEFT, None)),
            Err(error) => Err(failed(dir, "lock the journal, which another broker may be using")(error)),
        }
    }

    /// Changes nothing.
    fn find(self) -> Result<Found, JournalError> {
        let Some(link) = read_if_there(&self.link_file())? else {
            return Ok(Found::default());
        };
        let dir = self.expected_dir()?.unwrap_or_default();
        let dir = self.newer_original(&link, &dir).unwrap_or(dir);
        let checked = self.check(&link, &dir);
        if !self.may_lose() {
            let found = checked?;
            return match found.is_lost {
                true => Err(self.unavailable(&dir, "has lost some of its files")),
                false => Ok(found),
            };
        }
        let is_readable = |dir: &PathBuf| Contents::read(dir, &mut Receipts::new()).is_ok();
        let usable = checked.ok().filter(|found| found.dir.iter().all(is_readable));
        Ok(usable.unwrap_or(Found::NOTHING_LEFT))
    }

    /// The journal at the stored location, if this log directory has written it and `copy` lacks some of its frames. A copy from after the
    /// last checkpoint matches the link, so only the frames show that it is outdated.
    fn newer_original(self, link: &[u8], copy: &Path) -> Option<PathBuf> {
        let dir = self.location().ok()?.filter(|dir| dir != copy)?;
        let is_ours = Origin::read(&dir).ok()??.is_creator(self) && !has_user(&dir);
        // With a higher count, this log directory may be a snapshot, and `copy` the journal from the same moment.
        let is_of_link = disk::read(&dir.join(PROGRESS)).ok()? == link;
        let completeness = |dir: &Path| {
            let contents = Contents::read(&self.check(link, dir).ok()?.dir?, &mut Receipts::new()).ok()?;
            Some((contents.newest_sequence(), contents.gaps().lost_count == 0))
        };
        (is_ours && is_of_link && completeness(&dir) > completeness(copy)).then_some(dir)
    }

    /// Fails unless `dir` is the journal of the link, or a part of it.
    fn check(self, link: &[u8], dir: &Path) -> Result<Found, JournalError> {
        let link = Link::parse(link).map_err(|source| JournalError::Format {
            path: self.link_file(),
            position: 0,
            source,
        })?;
        let progress = read_if_there(&dir.join(PROGRESS))?;
        let problem = match progress.as_deref().map(Link::parse) {
            None if planted::is(Bug::MissingJournalIgnored) => return Ok(Found::default()),
            None => "is missing",
            Some(Err(_)) => "is damaged",
            Some(Ok(progress)) if progress.journal_id != link.journal_id => "is another journal",
            Some(Ok(progress))
                if progress.count < link.count && !planted::is(Bug::OutdatedJournalReplayed) =>
            {
                "is an outdated copy"
            }
            Some(Ok(_)) if orphan::is_erased(dir) => return Ok(Found::default()),
            Some(Ok(_)) if journal_files(dir)?.is_empty() => "has lost its files",
            Some(Ok(progress)) => {
                return Ok(Found {
                    dir: Some(dir.to_owned()),
                    is_lost: !file_list::missing_files(dir)?.is_empty(),
                    is_newer: progress.count > link.count.saturating_add(1),
                });
            }
        };
        Err(self.unavailable(dir, problem))
    }

    fn unavailable(self, dir: &Path, problem: &'static str) -> JournalError {
        JournalError::Unavailable {
            dir: dir.to_owned(),
            problem,
            lost: self.link_dir().join(LOST),
        }
    }

    fn may_lose(self) -> bool {
        disk::exists(&self.link_dir().join(LOST))
    }

    /// Ends the replay of the journal that [`JournalPaths::open`] has found.
    pub(crate) fn unlink_replayed(self, found: &Found, replayed: &Replayed) -> Result<(), JournalError> {
        let lost = self.link_dir().join(LOST);
        if !found.is_lost && found.dir.is_some() && self.may_lose() {
            disk::remove_file(&lost).map_err(failed(&lost, "remove"))?;
        }
        let may_be_snapshot = found.is_newer || !replayed.lost.is_empty();
        match may_be_snapshot && found.dir.is_some() && !found.is_lost {
            true => self.unlink_and_delete_if(&|_| Ok(false)),
            false => self.unlink(),
        }
    }

    /// Removes the link, and then the journal if this log directory owns it. Synced segments must have all its entries.
    pub(crate) fn unlink(self) -> Result<(), JournalError> {
        self.unlink_and_delete_if(&|dir| match Origin::read(dir)? {
            Some(origin) => Ok(origin.is_owner(self)),
            // Journals of 0.6.0 have no origin, and neither has one whose creation was interrupted.
            None => Ok(journal_files(dir)?.is_empty() || dir.parent() == self.external_root),
        })
    }

    pub(super) fn unlink_and_delete_if(
        self,
        is_owner: &dyn Fn(&Path) -> Result<bool, JournalError>,
    ) -> Result<(), JournalError> {
        let (link, links) = (self.link_file(), self.link_dir());
        if !disk::is_there(&links).map_err(failed(&links, "look at"))? {
            return Ok(());
        }
        // The journal's disk may hang, so nothing touches it before the link is removed.
        let candidates = self.candidates()?;
        let had_link = disk::is_there(&link).map_err(failed(&link, "look at"))?;
        if had_link {
            let removed = disk::remove_file(&link).and_then(|()| disk::sync_dir(&links));
            removed.map_err(failed(&link, "remove"))?;
        }
        let dir = first_existing(candidates);
        // People may edit the location, and must not make the broker delete another directory.
        if let Some(dir) = dir.filter(|dir| has_journal_name(dir) && (had_link || disk::exists(dir))) {
            match is_owner(&dir) {
                Ok(false) => {
                    tracing::warn!(dir = %dir.display(), "keeping a journal that another log directory may need")
                }
                _ if self.may_lose() => orphan::note_left(self.log_dir, &dir),
                owned => {
                    if let Err(error) = owned.and_then(|_| delete(&dir)) {
                        tracing::warn!(%error, "cannot delete a journal that is no longer needed");
                        orphan::note_left(self.log_dir, &dir);
                    }
                }
            }
        }
        // Synced, or the file `lost` could come back beside the next link.
        let removed =
            disk::remove_dir_all(&links).and_then(|()| disk::sync_dir(&self.log_dir.join(JOURNAL_DIR)));
        removed.map_err(failed(&links, "remove"))
    }

    /// The directory of the journal at its creation.
    pub(super) fn location(self) -> Result<Option<PathBuf>, JournalError> {
        let text = read_if_there(&self.location_file())?;
        Ok(text.map(|text| OsStr::from_bytes(text.trim_ascii()).into()))
    }

    pub(super) fn link_dir(self) -> PathBuf {
        self.log_dir.join(JOURNAL_DIR).join(LINK_DIR)
    }

    pub(super) fn link_file(self) -> PathBuf {
        self.link_dir().join(file_name(0))
    }

    pub(super) fn location_file(self) -> PathBuf {
        self.link_dir().join(LOCATION)
    }
}

impl Found {
    const NOTHING_LEFT: Found = Found {
        dir: None,
        is_lost: true,
        is_newer: false,
    };
}

/// The log directory whose link is in `dir`. `None` for any other directory.
pub fn linked_from(dir: &Path) -> Option<&Path> {
    let log_dir = dir.parent()?.parent()?;
    (JournalPaths::from(log_dir).link_dir() == dir).then_some(log_dir)
}

pub(super) fn dir_name(journal_id: Uuid) -> String {
    format!("{DIR_PREFIX}{journal_id}")
}

/// The first of all if none exists. An unreadable directory may be the journal, so the search ends there.
fn first_existing(dirs: Vec<PathBuf>) -> Option<PathBuf> {
    let existing = dirs.iter().find(|dir| disk::is_there(dir).unwrap_or(true));
    existing.or(dirs.first()).cloned()
}

/// Whether a process is known to have the journal's lock. Taking the lock to find out would make that broker's start fail.
pub(super) fn has_user(dir: &Path) -> bool {
    disk::has_writer(&dir.join(".lock"))
}

fn has_journal_name(dir: &Path) -> bool {
    let name = dir.file_name().and_then(OsStr::to_str);
    name.is_some_and(|name| name.starts_with(DIR_PREFIX))
}

/// Deletes the records first, so that no crash leaves them without their origin.
fn delete(dir: &Path) -> Result<(), JournalError> {
    let _locked = disk::lock(dir).map_err(failed(dir, "lock"))?;
    remove_files(dir)?;
    // Synced, or a power cut could restore the journal after its location is forgotten.
    let removed = disk::remove_dir_all(dir).and_then(|()| dir.parent().map_or(Ok(()), disk::sync_dir));
    removed.map_err(failed(dir, "remove"))
}

/// Removes the files that have records.
pub(super) fn remove_files(dir: &Path) -> Result<(), JournalError> {
    let remove = |path: &PathBuf| disk::remove_file(path).map_err(failed(path, "remove"));
    journal_files(dir)?.iter().try_for_each(remove)
}

pub(super) fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>, JournalError> {
    match disk::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(failed(path, "read")),
    }
}

pub(super) fn failed(path: &Path, operation: &'static str) -> impl FnOnce(io::Error) -> JournalError {
    move |source| JournalError::io(path, operation, source)
}
