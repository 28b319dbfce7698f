//! The list of a journal's files. Without it, a journal that has lost its newest file would seem to end in the file before.
//!
//! ```text
//! <journal id>
//! 00000000.journal
//! 00000001.journal
//! ```
//! A file is listed after it is durable, and before its first frame. A journal with one file has no list, and neither has a journal of
//! release 0.6.0 or earlier. All functions block.

use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};
use uuid::Uuid;

use super::contents::journal_files;
use super::format::{BLOCK_BYTES, FileHeader, file_number};
use super::link::{failed, read_if_there};
use crate::journal::error::JournalError;

const FILE_LIST: &str = "files";

/// Lists the files that `dir` has now. None may be incomplete. A failure is no reason to refuse records: the earlier list stays true.
pub(super) fn write(dir: &Path, journal_id: Uuid) {
    let written = journal_files(dir).and_then(|files| {
        let names = files.iter().filter_map(|path| path.file_name()?.to_str());
        let text = names.fold(format!("{journal_id}\n"), |text, name| text + name + "\n");
        let path = dir.join(FILE_LIST);
        match files.len() {
            0 | 1 => Ok(()),
            _ => disk::write_atomic(&path, text.as_bytes()).map_err(failed(&path, "write")),
        }
    });
    if let Err(error) = written {
        tracing::warn!(%error, "cannot list the files of a journal: a start would not notice the loss of the newest");
    }
}

/// Call it before the files are invalidated, which may remove some.
pub(crate) fn remove(dir: &Path) -> Result<(), JournalError> {
    let path = dir.join(FILE_LIST);
    disk::remove_if_present(&path).map_err(failed(&path, "remove"))
}

/// The files that the journal in `dir` has had, and lacks now.
pub fn missing_files(dir: &Path) -> Result<Vec<PathBuf>, JournalError> {
    let bytes = read_if_there(&dir.join(FILE_LIST))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines();
    let Some(journal_id) = lines.next().and_then(|line| Uuid::parse_str(line).ok()) else {
        return Ok(Vec::new());
    };
    let files = journal_files(dir)?;
    let listed = lines
        .filter(|name| file_number(name).is_some())
        .map(|name| dir.join(name));
    let missing: Vec<PathBuf> = listed.filter(|path| !files.contains(path)).collect();
    // After a rollback, an earlier release replays and takes over the files, and leaves the list.
    let is_of_other_journal = |path: &PathBuf| id_of(path).is_some_and(|id| id != journal_id);
    match missing.is_empty() || files.iter().any(is_of_other_journal) {
        true => Ok(Vec::new()),
        false => Ok(missing),
    }
}

fn id_of(path: &Path) -> Option<Uuid> {
    let (file, mut block) = (File::open(path, OpenMode::Read).ok()?, vec![0; BLOCK_BYTES]);
    file.read_exact_at(&mut block, 0).ok()?;
    Some(FileHeader::parse(&block).ok()?.journal_id)
}
