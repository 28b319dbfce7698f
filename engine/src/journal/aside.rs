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

use super::error::JournalError;
use super::files::{self, JOURNAL_DIR};
use super::format::{BLOCK_BYTES, EntryHeader, FileHeader, file_name};
use super::group::Group;
use super::owner::Owner;
use super::replay::{Destination, replay_into_segments, unless_waiting};
use super::target::Target;
use crate::log::file_name::{FileKind, FileName, Suffix};
use crate::log::reuse::receipt::Receipt;
use types::{Offset, PartitionId, TopicIdPartition};

const DIR_PREFIX: &str = "aside-";
/// Number of the only file in the directory.
const FILE_NUMBER: u32 = 1;
/// Temporary name. Replay ignores it, because it is not the name of a journal file.
const HALF_FILE: &str = "half";
/// Size at which a frame is closed. A reader holds one frame in memory.
const FRAME_BYTES: usize = 1 << 20;

fn dir_of(log_dir: &Path, key: TopicIdPartition) -> PathBuf {
    log_dir
        .join(JOURNAL_DIR)
        .join(format!("{DIR_PREFIX}{}-{}", key.topic_id, key.partition))
}

/// The partition whose records a directory holds; `None` for the directory of a journal.
pub(super) fn key_of(dir: &Path) -> Option<TopicIdPartition> {
    let name = dir.file_name()?.to_str()?.strip_prefix(DIR_PREFIX)?;
    let (topic_id, partition) = name.rsplit_once('-')?;
    Some(TopicIdPartition::new(
        Uuid::parse_str(topic_id).ok()?,
        PartitionId(partition.parse().ok()?),
    ))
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
pub(super) fn exists(log_dir: &Path, key: TopicIdPartition) -> Result<bool, JournalError> {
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

    pub(super) fn create_in(dir: PathBuf) -> io::Result<AsideWriter> {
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

/// Moves records that were set aside into the segments of their log, and syncs them. Call it before the log is opened.
/// Returns the new recovery point, which is above the end of a log that has lost records.
/// `None` if no records were set aside. Blocking.
///
/// A log without segments was started anew: its directory was removed, or the partition has been elsewhere. It must not
/// begin with old records, so they are dropped.
pub(crate) fn bring_back(
    log_dir: &Path,
    key: TopicIdPartition,
    owner: &Owner,
) -> Result<Option<Offset>, JournalError> {
    if !exists(log_dir, key)? {
        return Ok(None);
    }
    let aside = dir_of(log_dir, key);
    let mut recovery_point = None;
    if has_segments(&log_dir.join(format!("{}-{}", owner.topic, key.partition)))? {
        let open = |found, receipts: &[Receipt]| {
            if found != key {
                return Ok(Destination::Nowhere);
            }
            let target = Target::open(log_dir, key, owner, receipts)?;
            Ok(Destination::Segments(Box::new(target)))
        };
        let (replayed, _) = replay_into_segments(log_dir, std::slice::from_ref(&aside), open)?;
        let replayed = unless_waiting(replayed)?;
        let (topic, partition, batches) = (&owner.topic, key.partition.0, replayed.batches_appended);
        tracing::info!(
            topic,
            partition,
            batches,
            "records that were put aside are in their log again"
        );
        if let Some(loss) = replayed.lost.get(&key) {
            tracing::error!(topic, partition, end = %loss.end, durable_end = %loss.durable_end,
                "the disk lost acknowledged writes");
        }
        recovery_point = replayed.recovery_point(key);
    }
    forget(&aside)?;
    Ok(recovery_point)
}

/// Removes the records that were set aside, and syncs the removal. If a power cut restored them, the next opening would
/// bring back records that were truncated since.
pub(super) fn forget(aside: &Path) -> Result<(), JournalError> {
    disk::remove_dir_all(aside)
        .and_then(|()| aside.parent().map_or(Ok(()), disk::sync_dir))
        .map_err(|source| JournalError::io(aside, "remove", source))
}

fn has_segments(dir: &Path) -> Result<bool, JournalError> {
    let entries = disk::read_dir(dir).map_err(|source| JournalError::io(dir, "list directory", source))?;
    Ok(entries.iter().any(|entry| {
        FileName::parse(&entry.name)
            .is_some_and(|name| name.kind == FileKind::Log && name.suffix == Suffix::Live)
    }))
}
