//! The segment that takes appends: its indexes and newest batches in memory, and the writes that bring those batches to its file.
//!
//! Invariants: the size and the indexes include the batches that only the tail has. Behind its batches the file has only zeros, unless it
//! is reused.

use std::io;
use std::ops::Deref;
use std::path::PathBuf;

use reactor::{BLOCK_BYTES, File, disk};

use super::file::{Segment, write_whole};
use super::reuse::{Reused, end_mark_bytes};
use crate::cache::TailCache;
use crate::format::{FileKind, SegmentIndex, offset_index, relative, time_index};
use crate::planted::{self, Bug};
use crate::segment::write::direct::SegmentWrite;
use crate::segment::write::sync::{ClosedSync, RecoveryAids};
use crate::segment::write::write_back::WriteBack;
use types::{Offset, Timestamp};

/// Smallest allocation ahead, and the size at which a segment starts to allocate. Idle partitions reserve nothing.
const ALLOCATE_MIN_BYTES: u64 = 1 << 20;
/// Largest allocation ahead. It takes 23 us on ext4.
const ALLOCATE_MAX_BYTES: u64 = 64 << 20;

/// Blocks are reserved only if this many such reservations fit on the disk. A guess.
const ROOM_FACTOR: u64 = 16;

/// Batches in one write: half of the kernel's limit.
const SLICES_MAX: usize = 512;

/// Fills a block behind its last batch. In a reused segment, it may have to fill the next one, too.
static ZEROS: [u8; 2 * BLOCK_BYTES] = [0; 2 * BLOCK_BYTES];

#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub(super) segment: Segment,
    pub(super) index: SegmentIndex,
    pub(crate) tail: TailCache,
    pub(crate) reused: Option<Box<Reused>>,
    /// Bytes of the file that already have disk blocks.
    allocated_bytes: u64,
    saved: SavedIndex,
    write_back: WriteBack,
}

/// How much of the indexes their files have.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct SavedIndex {
    offset_count: usize,
    time_count: usize,
    /// Size of the segment at that time.
    segment_bytes: u64,
}

/// Why a batch is not in the file.
pub(crate) enum WriteError {
    Open(io::Error),
    /// The file has no part of the batch.
    Write(io::Error),
    /// The file may have a part, which the next start would take for damage.
    Truncate(io::Error),
}

impl Deref for ActiveSegment {
    type Target = Segment;

    fn deref(&self) -> &Segment {
        &self.segment
    }
}

impl ActiveSegment {
    /// A segment whose file has all its batches.
    pub(super) fn new(segment: Segment, index: SegmentIndex) -> ActiveSegment {
        ActiveSegment {
            index,
            tail: TailCache::new(segment.size_bytes),
            reused: None,
            allocated_bytes: segment.size_bytes,
            saved: SavedIndex::default(),
            write_back: WriteBack::new(segment.size_bytes),
            segment,
        }
    }

    pub(crate) fn file(&mut self) -> io::Result<File> {
        self.segment.file()
    }

    /// Timestamp of the first batch, if it has one.
    pub(crate) fn first_timestamp(&self) -> Option<Timestamp> {
        self.index.first_timestamp.filter(|first| first.is_some())
    }

    /// Whether the 31 bits of an index entry can name the position and the last offset of a further batch.
    pub(crate) fn can_address(&self, last_offset: Offset, batch_bytes: u64) -> bool {
        self.size_bytes + batch_bytes <= i32::MAX as u64 && relative(self.base_offset, last_offset).is_some()
    }

    pub(crate) fn is_index_full(&self, index_bytes: u32) -> bool {
        self.index.is_full(index_bytes as usize)
    }

    /// Whether a direct write has the file to itself, or the file still has the bytes of a former segment.
    pub(crate) fn is_file_held(&self) -> bool {
        self.tail.is_being_written() || self.reused.is_some()
    }

    /// Writes the batches that the file lacks through the page cache. After a failure, the tail still has the rest.
    pub(crate) fn write_tail(&mut self, segment_bytes: u32) -> io::Result<File> {
        let file = self.segment.file()?;
        self.allocate_ahead(&file, segment_bytes);
        while self.tail.unwritten_bytes() > 0 {
            let tail = &self.tail;
            let mut slices: Vec<io::IoSlice<'_>> = tail.unwritten(SLICES_MAX).map(io::IoSlice::new).collect();
            let bytes: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
            // The page cache lacks the last block of a direct write. The kernel would read it from the disk, and this
            // thread would wait, unless the write covers the whole block. In a reused segment, every block is on the disk.
            let last_block = tail.last_block();
            let position = tail.written() - last_block.len() as u64;
            let on_disk_to = match self.reused {
                Some(_) => tail.written() + bytes + end_mark_bytes() as u64,
                None if last_block.is_empty() => 0,
                None => tail.written(),
            };
            let padded_end = on_disk_to.next_multiple_of(BLOCK_BYTES as u64);
            let padding = padded_end.saturating_sub(tail.written() + bytes) as usize;
            slices.insert(0, io::IoSlice::new(last_block));
            slices.push(io::IoSlice::new(&ZEROS[..padding]));
            file.write_all_vectored_at(&mut slices, position)?;
            let file_end = tail.written() + bytes + padding as u64;
            self.allocated_bytes = self.allocated_bytes.max(file_end);
            self.tail.note_written(bytes);
        }
        self.segment.set_final_bytes(self.tail.written());
        Ok(file)
    }

    /// Starts the write-back of the written bytes, if there are enough.
    pub(crate) fn start_write_back(&mut self, file: File, on_error: impl FnOnce(io::Error) + 'static) {
        self.write_back.start(file, self.tail.written(), on_error);
    }

    /// A sync begins. Returns the bytes below `end` whose write-back has not started.
    pub(crate) fn take_dirty_bytes(&mut self, end: u64) -> u64 {
        end.saturating_sub(self.write_back.skip_to(self.tail.written()))
    }

    /// Writes a batch behind all others. The file must have those.
    pub(crate) fn write_through(&mut self, batch: &[u8]) -> Result<(), WriteError> {
        let (position, file) = (self.size_bytes, self.file().map_err(WriteError::Open)?);
        // No blocks are reserved here. The roll would have to release the unused ones, and XFS writes all dirty pages of a file before
        // it truncates it. The shard would wait for that.
        let Err(error) = file.write_all_at(batch, position) else {
            self.segment.set_final_bytes(position + batch.len() as u64);
            return Ok(());
        };
        file.set_len(position).map_err(WriteError::Truncate)?;
        self.allocated_bytes = position;
        Err(WriteError::Write(error))
    }

    /// Prepares a direct write of the batches that the file lacks. `None`: only the page cache can take them.
    pub(crate) fn begin_direct_write(&mut self, segment_bytes: u32) -> Option<SegmentWrite> {
        let (direct, file) = (self.segment.direct_file()?, self.file().ok()?);
        self.allocate_ahead(&file, segment_bytes);
        let mut write = SegmentWrite::new(direct, self.tail.begin_direct_write());
        if self.reused.is_some() {
            write.keep_length();
        }
        self.allocated_bytes = self.allocated_bytes.max(write.file_bytes());
        self.segment.set_final_bytes(self.tail.written());
        Some(write)
    }

    /// Returns the number of bytes that the write has added to the file.
    pub(crate) fn end_direct_write(&mut self, write: SegmentWrite) -> u64 {
        let bytes = self.tail.end_direct_write(write.written());
        if bytes > 0 {
            self.segment.set_final_bytes(self.tail.written());
            self.write_back.skip_to(self.tail.written());
        }
        bytes
    }

    /// Reserves disk blocks in steps that double with the segment. Writes to reserved blocks cost a third less.
    fn allocate_ahead(&mut self, file: &File, segment_bytes: u32) {
        let needed = self.tail.written() + self.tail.unwritten_bytes();
        let size_bytes = self.segment.size_bytes;
        if needed <= self.allocated_bytes || size_bytes < ALLOCATE_MIN_BYTES {
            return;
        }
        let ahead = size_bytes.clamp(ALLOCATE_MIN_BYTES, ALLOCATE_MAX_BYTES);
        let target = (needed + ahead).min(u64::from(segment_bytes).max(needed));
        let from = self.allocated_bytes.max(size_bytes);
        // On a nearly full disk, blocks reserved for one log would make appends to other logs fail.
        let is_roomy = reactor::disk::space(&self.dir)
            .is_ok_and(|space| space.free / ROOM_FACTOR > target.saturating_sub(from));
        // Best effort: if no blocks can be reserved, the write itself shows whether there is room.
        if is_roomy && target > from && file.allocate(from, target - from).is_ok() {
            self.allocated_bytes = target;
        } else {
            self.allocated_bytes = needed.max(from);
        }
    }

    pub(crate) fn preallocate(&mut self, segment_bytes: u32) {
        if let Ok(file) = self.file()
            && file.allocate(0, segment_bytes.into()).is_ok()
        {
            self.allocated_bytes = segment_bytes.into();
        }
    }

    /// A spare of `file_bytes` has taken the place of the empty file.
    pub(crate) fn begin_reuse(&mut self, reused: Reused, file_bytes: u64) {
        self.segment.release(); // its descriptors are those of the empty file
        self.segment.set_final_bytes(0);
        (self.reused, self.allocated_bytes) = (Some(Box::new(reused)), file_bytes);
    }

    /// The file was truncated to `file_bytes`, where its own batches end.
    pub(crate) fn end_reuse(&mut self, file_bytes: u64) {
        (self.reused, self.allocated_bytes) = (None, file_bytes);
    }

    /// Drops the batches in memory. The log is deleted, or the disk has them.
    pub(crate) fn forget_tail(&mut self) {
        (self.reused, self.tail) = (None, TailCache::new(self.size_bytes));
    }

    /// Bytes that were appended since the indexes were last saved.
    pub(crate) fn unsaved_bytes(&self) -> u64 {
        self.size_bytes.saturating_sub(self.saved.segment_bytes)
    }

    /// The entries that the index files lack: path, position and bytes. Once they are synced, pass the second result to
    /// [`Self::note_saved`].
    pub(crate) fn unsaved_indexes(&self) -> (Vec<(PathBuf, u64, Vec<u8>)>, SavedIndex) {
        let (SegmentIndex { offsets, times, .. }, saved) = (&self.index, self.saved);
        if (saved.offset_count, saved.time_count) == (0, 0) {
            self.remove_indexes(); // the entries do not continue the files that an earlier process may have left
        }
        let part = |kind, position: usize, bytes| (self.path(kind), position as u64, bytes);
        let offsets_at = saved.offset_count * offset_index::ENTRY_BYTES;
        let times_at = saved.time_count * time_index::ENTRY_BYTES;
        let parts = vec![
            part(
                FileKind::OffsetIndex,
                offsets_at,
                offsets.encode_from(saved.offset_count),
            ),
            part(FileKind::TimeIndex, times_at, times.encode_from(saved.time_count)),
        ];
        let next = SavedIndex {
            offset_count: offsets.len(),
            time_count: times.len(),
            segment_bytes: self.size_bytes,
        };
        (parts, next)
    }

    pub(crate) fn note_saved(&mut self, aids: &RecoveryAids) {
        // If the log has rolled since then, the roll has written the whole index of that segment.
        let own = self.path(FileKind::OffsetIndex);
        if aids.index_parts.first().is_some_and(|(path, ..)| *path == own) {
            self.saved = aids.saved_index;
        }
    }

    /// Releases the reserved blocks, and writes the whole indexes, for a clean stop. `written` gets each file that needs an fsync.
    pub(crate) fn write_for_stop(&mut self, mut written: impl FnMut(PathBuf)) -> io::Result<()> {
        let file = self.file()?;
        if self.allocated_bytes > self.size_bytes {
            file.set_len(self.size_bytes)?;
            self.allocated_bytes = self.size_bytes;
        }
        let mut index = self.index.clone();
        index.finish();
        for (kind, bytes) in index.files() {
            write_whole(&self.path(kind), &bytes)?;
            written(self.path(kind));
        }
        Ok(())
    }

    /// Ends the appends, and returns the files that need an fsync. An index may fail: a missing one is rebuilt.
    pub(super) fn close(&mut self) -> io::Result<ClosedSync> {
        let log = self.file()?;
        if self.allocated_bytes > self.size_bytes && !planted::is(Bug::ZerosKeptAtRoll) {
            log.set_len(self.size_bytes)?; // releases preallocated blocks
        }
        self.segment.end_direct_writes();
        self.segment.verified = Timestamp::NONE; // the scrubber has seen only its first batches
        self.index.finish();
        let mut derived = vec![self.path(FileKind::OffsetIndex), self.path(FileKind::TimeIndex)];
        if let Err(error) = self.segment.write_index(&self.index) {
            tracing::warn!(dir = %self.dir.display(), %error, "index not written, to be rebuilt");
            self.remove_indexes(); // an incomplete index could look complete
            derived.clear();
        }
        Ok(ClosedSync { log, derived })
    }

    fn remove_indexes(&self) {
        for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
            let _may_be_none = disk::remove_file(&self.path(kind));
        }
    }
}
