//! The files of a journal: created once, filled with zeros, and reused.
//!
//! A write to blocks that were written before changes no metadata of the file system. So a synced write costs only one
//! flush of the disk. Invariants:
//! - a file is `free` only if every frame in it is below `replay_from`: synced segments have all its records;
//! - the sequences of frames grow from the first block of a file on. Behind these frames are older ones or zeros.

pub(crate) mod aside;
pub(crate) mod contents;
pub(super) mod external;
pub(crate) mod file_list;
pub mod format;
pub(super) mod link;
mod origin;
pub(super) mod orphan;
pub(super) mod ring_file;
pub mod scan;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use reactor::{AlignedBuf, DirectFile, OpenMode, disk};
use uuid::Uuid;

use super::config::JournalConfig;
use super::error::JournalError;
use crate::format::if_found;
use crate::planted::{self, Bug};
use contents::journal_files;
use format::{BLOCK_BYTES, FileHeader, FrameHeader, file_name, file_number};
use link::failed;
use ring_file::RingFile;

/// Directory of all journals, in each log directory.
pub const JOURNAL_DIR: &str = "ringlog-journal";
/// Extension of a journal's files.
pub const FILE_EXTENSION: &str = "journal";
const SHARD_PREFIX: &str = "shard-";
/// Size of the writes that fill the first file with zeros.
const ZERO_BYTES: u64 = 1 << 20;
/// The first producer waits for the first file, so that one is small. It must have room for the largest frame.
const FIRST_FILE_BYTES_MAX: u64 = 4 << 20;
/// The ring does not grow before this part of the current file is used.
const USED_PART_MIN: u64 = 16;

/// Directory of the journal's files, unless they have their own disk. Earlier releases had one journal for each shard.
pub fn ring_dir(log_dir: &Path) -> PathBuf {
    log_dir.join(JOURNAL_DIR).join(format!("{SHARD_PREFIX}0"))
}

/// Removes the journals that an earlier run has left, and that `config` does not use, with the records in them. Call it after the
/// replay. Blocking.
pub fn remove_surplus(log_dir: &Path, config: &JournalConfig) -> Result<(), JournalError> {
    let list = |dir: &Path| if_found(disk::read_dir(dir)).map_err(failed(dir, "list directory"));
    for entry in list(&log_dir.join(JOURNAL_DIR))?.unwrap_or_default() {
        let dir = log_dir.join(JOURNAL_DIR).join(&entry.name);
        let is_used = dir == ring_dir(log_dir) && config.external_dir.is_none();
        if is_used || !entry.name.starts_with(SHARD_PREFIX) {
            continue;
        }
        for file in list(&dir)?.unwrap_or_default() {
            let path = dir.join(&file.name);
            if file_number(&file.name).is_some() && first_sequence(&path)?.is_some() {
                return Err(JournalError::NotReplayed { path });
            }
        }
        disk::remove_dir_all(&dir).map_err(failed(&dir, "remove"))?;
    }
    Ok(())
}

pub(super) struct Files {
    layout: Layout,
    current: RingFile,
    /// Segments may still lack some entries of these files.
    full: VecDeque<RingFile>,
    /// Reused in the order in which they were freed. So the frames that remain of an earlier round are always its
    /// newest.
    free: VecDeque<RingFile>,
    next_number: u32,
    files_max: usize,
    is_making: bool,
    /// The writer had to leave its file, and no other was free.
    is_in_need: bool,
    /// The last attempt to create a file failed.
    cannot_grow: bool,
}

/// Properties that all files of a journal share.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) dir: PathBuf,
    pub(super) journal_id: Uuid,
    pub(super) file_bytes: u64,
    /// Free space that a new file must leave.
    pub(super) reserved_bytes: u64,
}

impl Files {
    /// Takes over the existing files, which must have been replayed. Creates the first file if there is none. Blocking.
    pub(super) fn open(layout: Layout, files_max: usize) -> Result<Files, JournalError> {
        let dir = &layout.dir;
        disk::create_dir_all(dir).map_err(failed(dir, "create directory"))?;
        let mut free = VecDeque::new();
        let mut next_number = 0;
        for entry in disk::read_dir(dir).map_err(failed(dir, "list directory"))? {
            let Some(number) = file_number(&entry.name) else {
                continue;
            };
            next_number = next_number.max(number.saturating_add(1));
            let path = dir.join(&entry.name);
            if let Some(file) = layout.take_over(&path, number)? {
                free.push_back(file);
            } else {
                disk::remove_file(&path).map_err(failed(&path, "remove"))?;
            }
        }
        let current = match free.pop_front() {
            Some(file) => file,
            None => {
                next_number += 1;
                layout.make_first_file(next_number - 1)?
            }
        };
        // The parent of `external_dir` is not ours, and may be on a file system without fsync, as SquashFS.
        let is_in_log_dir = dir.ends_with(ring_dir(Path::new("")));
        for level in dir.ancestors().take(if is_in_log_dir { 3 } else { 2 }) {
            disk::sync_dir(level).map_err(failed(level, "sync directory"))?;
        }
        if !free.is_empty() {
            file_list::write(dir, layout.journal_id);
        }
        Ok(Files {
            layout,
            current,
            full: VecDeque::new(),
            free,
            next_number,
            files_max: files_max.max(2),
            is_making: false,
            is_in_need: false,
            cannot_grow: false,
        })
    }

    /// File and position for a frame of `bytes`; `None` while no file is free, or the place is being erased.
    pub(super) fn place(&mut self, bytes: u64, sequence: u64) -> Option<(DirectFile, u64)> {
        if bytes > self.current.room() && !self.switch() {
            return None;
        }
        let position = self.current.add_frame(bytes, sequence)?;
        Some((self.current.file.clone(), position))
    }

    /// Continues in a free file. Returns `false` if there is none.
    pub(super) fn switch(&mut self) -> bool {
        let next = match self.free.pop_front() {
            None if planted::is(Bug::JournalReusedBeforeCheckpoint) => self.full.pop_front(),
            free => free,
        };
        self.is_in_need = next.is_none();
        let Some(mut next) = next else { return false };
        next.end_round();
        self.full.push_back(std::mem::replace(&mut self.current, next));
        true
    }

    /// Begins the current file again. Its frames must be released, and no write may be in flight: it could land on a newer frame.
    pub(super) fn rewind(&mut self) {
        self.current.end_round();
        self.is_in_need = false;
    }

    /// Whether the ring waits for a second file that the disk has no room for, and its only file could be rewound instead.
    pub(super) fn is_stuck(&self, replay_from: u64) -> bool {
        let is_alone = self.full.is_empty() && self.free.is_empty();
        let file = &self.current;
        let is_released = file.has_frames_up_to(replay_from) && file.is_below(replay_from);
        self.is_in_need && self.cannot_grow && is_alone && is_released && !file.is_erasing()
    }

    /// Frees the files whose frames are all below `replay_from`. Returns whether there were any.
    pub(super) fn release(&mut self, replay_from: u64) -> bool {
        let is_released = |full: &&RingFile| full.is_below(replay_from);
        let count = self.full.iter().take_while(is_released).count();
        for mut file in self.full.drain(..count) {
            file.end_round();
            self.free.push_back(file);
        }
        count > 0
    }

    /// The file that takes the next frame.
    pub(super) fn current(&self) -> &RingFile {
        &self.current
    }

    /// All files but the current one.
    pub(super) fn others(&mut self) -> impl Iterator<Item = &mut RingFile> {
        self.full.iter_mut().chain(&mut self.free)
    }

    pub(super) fn all(&mut self) -> impl Iterator<Item = &mut RingFile> {
        let others = self.full.iter_mut().chain(&mut self.free);
        others.chain([&mut self.current])
    }

    /// The file to which zeros are being written. There is at most one.
    pub(super) fn erasing(&mut self) -> Option<&mut RingFile> {
        self.all().find(|file| file.is_erasing())
    }

    /// Number of the file to create if the ring needs one soon and may grow. The caller creates the file and passes it
    /// to [`Files::made`].
    pub(super) fn wants_file(&mut self) -> Option<u32> {
        let is_used = self.current.position() > self.current.bytes / USED_PART_MIN;
        // A large frame may not fit although the file is less than half full.
        let is_near_end = self.is_waiting() || is_used && self.ready_bytes() < self.layout.file_bytes / 2;
        if !is_near_end || self.is_making || self.has_all_files() {
            return None;
        }
        self.is_making = true;
        self.next_number += 1;
        Some(self.next_number - 1)
    }

    fn has_all_files(&self) -> bool {
        self.file_count() >= self.files_max
    }

    fn file_count(&self) -> usize {
        // The small first file does not count: in a ring of two, no checkpoint would end before that file is full.
        let all = self.full.iter().chain(&self.free).chain([&self.current]);
        all.filter(|file| file.bytes == self.layout.file_bytes).count()
    }

    /// Bytes that fit into the ring without a checkpoint, with the files that it may still get.
    pub(super) fn room_bytes(&self) -> u64 {
        let missing_count = if self.cannot_grow {
            0
        } else {
            self.files_max.saturating_sub(self.file_count())
        };
        self.ready_bytes() + missing_count as u64 * self.layout.file_bytes
    }

    fn ready_bytes(&self) -> u64 {
        self.free.iter().map(RingFile::room).sum::<u64>() + self.current.room()
    }

    /// Whether less than half a file would be left after `backlog_bytes`, and only a checkpoint can free more.
    pub(super) fn is_nearly_full(&self, backlog_bytes: u64) -> bool {
        self.free.is_empty()
            && self.current.room() < backlog_bytes + self.current.bytes / 2
            && (self.cannot_grow || self.has_all_files())
    }

    pub(super) fn is_making(&self) -> bool {
        self.is_making
    }

    /// Whether the writer waits for a free file.
    pub(super) fn is_waiting(&self) -> bool {
        self.is_in_need && self.free.is_empty()
    }

    /// Records that a file could not be created. Returns whether the attempt before had succeeded.
    pub(super) fn growth_failed(&mut self) -> bool {
        !std::mem::replace(&mut self.cannot_grow, true)
    }

    pub(super) fn made(&mut self, file: Option<RingFile>) {
        self.is_making = false;
        self.cannot_grow = file.is_none();
        self.free.extend(file);
    }

    /// Size of the largest frame that fits into every file, behind its header and the empty frame of a rewind.
    pub(super) fn frame_bytes_max(&self) -> u64 {
        self.layout.first_file_bytes() - 2 * BLOCK_BYTES as u64
    }
}

impl Layout {
    fn first_file_bytes(&self) -> u64 {
        self.file_bytes.min(FIRST_FILE_BYTES_MAX)
    }

    /// Gives an existing file the identity of this journal, which invalidates its frames. `None` if the file has
    /// another size.
    fn take_over(&self, path: &Path, number: u32) -> Result<Option<RingFile>, JournalError> {
        let file = DirectFile::open(path, OpenMode::ReadWrite).map_err(failed(path, "open"))?;
        // A file with a frame of its own journal was neither replayed nor closed.
        if own_first_frame(&file, path)?.is_some() {
            let path = path.to_owned();
            return Err(JournalError::NotReplayed { path });
        }
        let bytes = file.len().map_err(failed(path, "measure"))?;
        if bytes != self.file_bytes && bytes != self.first_file_bytes() {
            return Ok(None);
        }
        self.replace_header(&file, path, (number, bytes))?;
        Ok(Some(RingFile::taken_over(file, bytes)))
    }

    /// Gives a file another identity. Segments must have all its frames. If the write fails, the file is removed: a
    /// start takes half a header before whole frames for damage, and every later start would fail.
    fn replace_header(
        &self,
        file: &DirectFile,
        path: &Path,
        (number, bytes): (u32, u64),
    ) -> Result<(), JournalError> {
        let Err(source) = self.write_header(file, number, bytes) else {
            return Ok(());
        };
        // why synced: if a power cut restored the file, the next start would fail after all
        let _may_fail_as_well =
            disk::remove_file(path).and_then(|()| path.parent().map_or(Ok(()), disk::sync_dir));
        Err(JournalError::io(path, "write header", source))
    }

    fn write_header(&self, file: &DirectFile, number: u32, file_bytes: u64) -> std::io::Result<()> {
        let header = FileHeader {
            journal_id: self.journal_id,
            shard: 0,
            file_number: number,
            file_bytes,
        };
        let mut block = AlignedBuf::with_capacity(BLOCK_BYTES);
        block.extend_from_slice(&header.encode());
        file.write_blocking(&block, 0)?;
        file.sync_data_blocking()
    }

    /// Creates the first file. Blocking.
    fn make_first_file(&self, number: u32) -> Result<RingFile, JournalError> {
        let (file, bytes) = (self.begin_file(number)?, self.first_file_bytes());
        let mut zeros = AlignedBuf::with_capacity(bytes.min(ZERO_BYTES) as usize);
        zeros.extend_with_zeros(zeros.capacity());
        let filled = (0..bytes).step_by(ZERO_BYTES as usize).try_for_each(|position| {
            zeros.truncate((bytes - position).min(ZERO_BYTES) as usize);
            file.write_blocking(&zeros, position)
        });
        self.end_file(number, filled.map(|()| RingFile::new(file, bytes)))
    }

    /// Creates an empty file. Fill it with zeros, so that later writes change no metadata, and call [`Layout::end_file`]. Blocking.
    pub(super) fn begin_file(&self, number: u32) -> Result<DirectFile, JournalError> {
        let path = self.dir.join(file_name(number));
        // Even an attempt that fails would take the last byte from the metadata log for a moment.
        let is_full = self.reserved_bytes > 0
            && disk::space(&self.dir).is_ok_and(|space| space.free < self.file_bytes + self.reserved_bytes);
        let created = match is_full {
            true => Err(std::io::ErrorKind::StorageFull.into()),
            false => DirectFile::open(&path, OpenMode::CreateNew),
        };
        created.map_err(failed(&path, "create journal file"))
    }

    /// Syncs the zeros of a new file, writes its header, and lists it. Removes the file after an error. Blocking.
    pub(super) fn end_file(
        &self,
        number: u32,
        filled: std::io::Result<RingFile>,
    ) -> Result<RingFile, JournalError> {
        let made = filled.and_then(|ring| {
            ring.file.sync_data_blocking()?;
            self.write_header(&ring.file, number, ring.bytes)?;
            disk::sync_dir(&self.dir)?;
            file_list::write(&self.dir, self.journal_id);
            Ok(ring)
        });
        made.map_err(|source| {
            let path = self.dir.join(file_name(number));
            let _half = disk::remove_file(&path);
            JournalError::io(&path, "create journal file", source)
        })
    }
}

/// Sequence of the first frame of a file, if it has one.
fn first_sequence(path: &Path) -> Result<Option<u64>, JournalError> {
    let file = DirectFile::open(path, OpenMode::Read).map_err(failed(path, "open"))?;
    Ok(own_first_frame(&file, path)?.map(|frame| frame.sequence))
}

fn own_first_frame(file: &DirectFile, path: &Path) -> Result<Option<FrameHeader>, JournalError> {
    let mut front = AlignedBuf::with_capacity(2 * BLOCK_BYTES);
    let read = file.read_blocking(&mut front, 0).map_err(failed(path, "read"))?;
    let bytes = front.get(..read).unwrap_or_default();
    // This file was never completed, or is not a journal file. It holds no entries of ours.
    let Ok(header) = FileHeader::parse(bytes) else {
        return Ok(None);
    };
    let frame = FrameHeader::parse(bytes.get(BLOCK_BYTES..).unwrap_or_default());
    Ok(frame.ok().filter(|frame| frame.journal_id == header.journal_id))
}

/// Invalidates the frames of a file: its header gets a new journal id. Blocking. The header is on the disk when this
/// returns.
pub(crate) fn retire(path: &Path) -> Result<(), JournalError> {
    let file = DirectFile::open(path, OpenMode::ReadWrite).map_err(failed(path, "open"))?;
    let mut front = AlignedBuf::with_capacity(BLOCK_BYTES);
    let read = file.read_blocking(&mut front, 0).map_err(failed(path, "read"))?;
    let Ok(header) = FileHeader::parse(front.get(..read).unwrap_or_default()) else {
        return Ok(());
    };
    let layout = Layout {
        dir: PathBuf::new(),
        journal_id: new_id(),
        file_bytes: header.file_bytes,
        reserved_bytes: 0,
    };
    match layout.replace_header(&file, path, (header.file_number, header.file_bytes)) {
        // A file system that copies on write needs space for the header. The removal has invalidated the frames, too.
        Err(error) if error.is_disk_full() && matches!(disk::is_there(path), Ok(false)) => Ok(()),
        replaced => replaced,
    }
}

pub(crate) fn new_id() -> Uuid {
    Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64())
}

/// Invalidates all files of a journal that was closed properly, the oldest first.
pub(super) fn retire_all(dir: &Path) -> Result<(), JournalError> {
    file_list::remove(dir)?;
    let mut files = Vec::new();
    for path in journal_files(dir)? {
        files.push((first_sequence(&path)?, path));
    }
    oldest_first(files).iter().try_for_each(|path| retire(path))
}

/// Sorts files by a sequence from each; `None` for a file without frames. Their numbers give no order, because files
/// are reused.
pub(crate) fn oldest_first(mut files: Vec<(Option<u64>, PathBuf)>) -> Vec<PathBuf> {
    files.sort();
    if planted::is(Bug::JournalVoidedByName) {
        files.sort_by(|(_, path), (_, other)| path.cmp(other));
    }
    files.into_iter().map(|(_, path)| path).collect()
}

#[cfg(test)]
mod tests {
    use reactor::sim::{Faults, Outcome, SimConfig, SimDisk, run};

    use super::*;

    /// The header that the next start would find; `None` if the file was removed.
    fn header_after_failed_retirement(seed: u64) -> Option<Result<FileHeader, String>> {
        let disk = SimDisk::new();
        let faults_later = disk.clone();
        let main = async move {
            let layout = Layout {
                dir: PathBuf::from("/journal"),
                journal_id: Uuid::from_u128(7),
                file_bytes: 4 * BLOCK_BYTES as u64,
                reserved_bytes: 0,
            };
            disk::create_dir_all(&layout.dir).unwrap();
            layout.make_first_file(1).unwrap();
            let path = layout.dir.join(file_name(1));
            faults_later.set_faults(Faults {
                write_error_ppm: 1_000_000,
                ..Faults::default()
            });
            retire(&path).unwrap_err();
            let file = DirectFile::open(&path, OpenMode::Read).ok()?;
            let mut front = AlignedBuf::with_capacity(BLOCK_BYTES);
            let read = file.read_blocking(&mut front, 0).unwrap();
            Some(FileHeader::parse(&front[..read]).map_err(|damage| damage.to_string()))
        };
        match run(&disk, SimConfig::new(seed), main).unwrap() {
            Outcome::Done(found) => found,
            other => panic!("{other:?}"),
        }
    }

    /// Half a header before whole frames made every later start fail (cluster simulation, seed 1983).
    #[test]
    fn a_header_that_could_not_be_replaced_stops_no_later_start() {
        // 1 of 64 failing block writes ends within the first 64 bytes of the block
        for seed in 0..1000 {
            if let Some(Err(damage)) = header_after_failed_retirement(seed) {
                panic!("seed {seed}: {damage}");
            }
        }
    }
}
