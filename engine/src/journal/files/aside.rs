//! Records set aside: entries that the journal holds for one log whose files cannot be written, moved to their own
//! file.
//!
//! Timeline of the standstill that this prevents: one segment becomes unreadable, and its records wait in the journal.
//! The ring comes round to the file with these records. Every partition of the directory then waits for a free file. A copy
//! within the ring would not help, because it needs the room that is missing.
//!
//! The records are in `ringlog-journal/aside-<topic id>-<partition>/`, in a journal file whose sequences begin at 1.
//! The next opening of the log moves them into its segments ([`bring_back`]). After each step, a crash leaves this:
//!
//! | step | copies of the records | next start |
//! |---|---|---|
//! | write the file under a temporary name, sync it | journal | replays the journal, ignores the file |
//! | rename the file | journal, file | keeps the file, skips the journal's entries |
//! | the journal releases the log and reuses its files | file | keeps the file |
//! | open the log: write the records to segments, sync them | file, segments | skips records that the segments have |
//! | remove the directory | segments | |

use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};
use uuid::Uuid;

use super::JOURNAL_DIR;
use super::format::{BLOCK_BYTES, EntryHeader, FileHeader, file_name};
use crate::journal::error::JournalError;
use crate::journal::files;
use crate::journal::ring::group::Group;
use types::{PartitionId, TopicIdPartition};

const DIR_PREFIX: &str = "aside-";
/// Number of the only file in the directory.
const FILE_NUMBER: u32 = 1;
/// Temporary name. Replay ignores it, because it is not the name of a journal file.
const HALF_FILE: &str = "half";
/// Size at which a frame is closed. A reader holds one frame in memory.
const FRAME_BYTES: usize = 1 << 20;

pub(crate) fn dir_of(log_dir: &Path, key: TopicIdPartition) -> PathBuf {
    log_dir
        .join(JOURNAL_DIR)
        .join(format!("{DIR_PREFIX}{}-{}", key.topic_id, key.partition))
}

/// The partition whose records a directory holds; `None` for the directory of a journal.
pub(crate) fn key_of(dir: &Path) -> Option<TopicIdPartition> {
    let name = dir.file_name()?.to_str()?.strip_prefix(DIR_PREFIX)?;
    let (topic_id, partition) = name.rsplit_once('-')?;
    let (topic_id, partition) = (Uuid::parse_str(topic_id).ok()?, partition.parse().ok()?);
    Some(TopicIdPartition::new(topic_id, PartitionId(partition)))
}

/// Whether records of any partition are set aside. If so, the directory of the journals must stay.
pub fn has_any(log_dir: &Path) -> io::Result<bool> {
    let journals = log_dir.join(JOURNAL_DIR);
    if !disk::is_there(&journals)? {
        return Ok(false);
    }
    let entries = disk::read_dir(&journals)?;
    Ok(entries.iter().any(|entry| entry.name.starts_with(DIR_PREFIX)))
}

/// Whether records of this partition are set aside, in a complete file.
pub(crate) fn exists(log_dir: &Path, key: TopicIdPartition) -> Result<bool, JournalError> {
    let path = dir_of(log_dir, key).join(file_name(FILE_NUMBER));
    disk::is_there(&path).map_err(|source| JournalError::io(&path, "look at", source))
}

/// Writes the records of one partition to their own file, in order. Blocking.
pub(crate) struct AsideWriter {
    dir: PathBuf,
    file: File,
    journal_id: Uuid,
    group: Group,
    sequence: u64,
    position: u64,
}

impl AsideWriter {
    pub(crate) fn create(log_dir: &Path, key: TopicIdPartition) -> io::Result<AsideWriter> {
        // Without this directory the disk is not mounted. Do not fill the mount point instead.
        if !disk::is_there(&log_dir.join(JOURNAL_DIR))? {
            return Err(io::ErrorKind::NotFound.into());
        }
        AsideWriter::create_in(dir_of(log_dir, key))
    }

    pub(crate) fn create_in(dir: PathBuf) -> io::Result<AsideWriter> {
        disk::create_dir_all(&dir)?;
        let file = File::open(&dir.join(HALF_FILE), OpenMode::Create)?;
        file.set_len(0)?;
        Ok(AsideWriter {
            dir,
            file,
            journal_id: files::new_id(),
            group: Group::new(FRAME_BYTES, 0),
            sequence: 1,
            position: BLOCK_BYTES as u64,
        })
    }

    pub(crate) fn push(&mut self, header: &EntryHeader, body: &[u8]) -> io::Result<()> {
        if !self.group.has_room(body.len()) {
            self.write_frame(Group::new(FRAME_BYTES, body.len()))?;
        }
        self.group.push(header, body);
        Ok(())
    }

    fn write_frame(&mut self, next: Group) -> io::Result<()> {
        let group = std::mem::replace(&mut self.group, next);
        if group.is_empty() {
            return Ok(());
        }
        let frame = group.seal(self.journal_id, self.sequence, 1, 0);
        self.file.write_all_at(&frame, self.position)?;
        self.position += frame.len() as u64;
        self.sequence += 1;
        Ok(())
    }

    /// When this returns, the records are on stable storage, and the next opening of the log finds them.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.write_frame(Group::new(0, 0))?;
        let header = FileHeader {
            journal_id: self.journal_id,
            shard: 0,
            file_number: FILE_NUMBER,
            file_bytes: self.position,
        };
        self.file.write_all_at(&header.encode(), 0)?;
        self.file.sync_data_blocking()?;
        disk::rename(&self.dir.join(HALF_FILE), &self.dir.join(file_name(FILE_NUMBER)))?;
        disk::sync_dir(&self.dir)?;
        self.dir.parent().map_or(Ok(()), disk::sync_dir)
    }
}

/// Removes the records that were set aside, and syncs the removal. If a power cut restored them, the next opening would
/// bring back records that were truncated since.
pub(crate) fn forget(aside: &Path) -> Result<(), JournalError> {
    disk::remove_dir_all(aside)
        .and_then(|()| aside.parent().map_or(Ok(()), disk::sync_dir))
        .map_err(|source| JournalError::io(aside, "remove", source))
}
