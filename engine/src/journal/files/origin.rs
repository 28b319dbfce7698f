//! The log directory that has created a journal on another disk. It decides who may delete the journal.
//!
//! A copy of a log directory has the same ids and the same link as its original. But a copy of files has other inodes, and a snapshot of
//! a volume has another path while its original is mounted. A disk that returns at another mount point keeps its inodes. So a
//! snapshot counts as the original if it has the original's path, or if the original is not mounted. `link` recognises an older one.
//!
//! | the log directory is | the journal is | it may delete the journal |
//! |---|---|---|
//! | the original, at any path | either | yes |
//! | a copy | a copy, in the configured directory | yes |
//! | a copy | the original | no: the original log directory has not replayed it |
//!
//! ```text
//! <inode of external/location> <inode of the journal's directory>
//! <path of the log directory>
//! <the content of its meta.properties>
//! ```

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use reactor::disk;

use super::link::{JournalPaths, failed, read_if_there};
use crate::journal::error::JournalError;

const ORIGIN: &str = "origin";
const META_PROPERTIES: &str = "meta.properties";

/// All methods block.
pub(super) struct Origin {
    /// The journal's directory.
    dir: PathBuf,
    location_inode: u64,
    journal_inode: u64,
    log_dir: PathBuf,
    pub(super) meta_properties: Vec<u8>,
}

impl Origin {
    /// Call it after the location is stored, and before the journal in `dir` has a file.
    pub(super) fn write(creator: JournalPaths<'_>, dir: &Path) -> Result<(), JournalError> {
        let log_dir = std::path::absolute(creator.log_dir).map_err(failed(creator.log_dir, "resolve"))?;
        let identity = read_if_there(&log_dir.join(META_PROPERTIES))?.unwrap_or_default();
        let inodes = format!("{} {}", inode(&creator.location_file()), inode(dir));
        let bytes = [inodes.as_bytes(), log_dir.as_os_str().as_bytes(), &identity].join(&b'\n');
        let path = dir.join(ORIGIN);
        disk::write_atomic(&path, &bytes).map_err(failed(&path, "write"))
    }

    /// `None` if the file is missing or malformed.
    pub(super) fn read(dir: &Path) -> Result<Option<Origin>, JournalError> {
        Ok(read_if_there(&dir.join(ORIGIN))?.and_then(|bytes| Origin::parse(dir, &bytes)))
    }

    fn parse(dir: &Path, bytes: &[u8]) -> Option<Origin> {
        let mut lines = bytes.splitn(3, |byte| *byte == b'\n');
        let (location_inode, journal_inode) = str::from_utf8(lines.next()?).ok()?.split_once(' ')?;
        Some(Origin {
            dir: dir.to_owned(),
            location_inode: location_inode.parse().ok()?,
            journal_inode: journal_inode.parse().ok()?,
            log_dir: OsStr::from_bytes(lines.next()?).into(),
            meta_properties: lines.next()?.to_vec(),
        })
    }

    /// Whether this log directory, which has just removed its link, may delete the journal.
    pub(super) fn is_owner(&self, paths: JournalPaths<'_>) -> bool {
        let is_configured_copy =
            self.dir.parent() == paths.external_root && inode(&self.dir) != self.journal_inode;
        self.is_creator(paths) || is_configured_copy && !self.is_linked()
    }

    /// Whether this log directory has created the journal, and is not a copy of the one that has.
    pub(super) fn is_creator(&self, paths: JournalPaths<'_>) -> bool {
        inode(&paths.location_file()) == self.location_inode
            && (is_same(paths.log_dir, &self.log_dir) || !self.is_linked())
    }

    /// Whether the directory at the creator's path needs this journal, and knows no other copy. An unreadable one may.
    pub(super) fn is_linked(&self) -> bool {
        let creator = JournalPaths::from(self.log_dir.as_path());
        let is_this = |location: PathBuf| {
            location.file_name() == self.dir.file_name()
                && (is_same(&location, &self.dir) || !disk::exists(&location))
        };
        disk::is_there(&creator.link_file()).unwrap_or(true)
            && creator
                .location()
                .map_or(true, |location| location.is_none_or(is_this))
    }
}

/// 0 if it is unknown, as on the simulated disk.
fn inode(path: &Path) -> u64 {
    disk::stat(path).map_or(0, |stat| stat.inode)
}

fn is_same(one: &Path, other: &Path) -> bool {
    let number = inode(one);
    one == other || number != 0 && number == inode(other) && !disk::are_on_different_devices(one, other)
}
