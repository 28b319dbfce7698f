//! One segment: a file of batches, and the files derived from it.
//!
//! The size and the path of a segment are always known. Its file is opened for the first read or write, and closed
//! after some idle time. Readers hold clones of the file, so closing or deleting a segment does not disturb them.
//!
//! Neither Kafka's index files nor the checkpoints beside them have a checksum. So each entry is checked against its batch.
//! Nothing else would detect a flipped bit, half an index, or the index of another segment.
//! A wrong offset hides records. A wrong timestamp makes lookups by time skip records, and makes retention delete them too early.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{DirectFile, File, Instant, OpenMode};

use super::errors::is_disk_full;
use super::index_file::OffsetIndexFile;
use crate::format::{
    BULK_BYTES, BatchAt, FileKind, FileName, IndexDamage, IndexEntry, LargestTimestamp, SCAN_BYTES,
    ScanError, SegmentIndex, Suffix, TimeEntry, Window, damaged, is_bad_file, relative, time_index,
};
use crate::segment::read::read_from::{ReadFrom, Within};
use types::{Offset, Timestamp};

#[derive(Debug)]
pub(crate) struct Segment {
    pub(super) dir: Arc<Path>,
    /// Unique while the log is open. Read positions and compaction use it to notice that the segment was replaced.
    pub(crate) id: u64,
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
    /// `Swap` while a result of compaction takes the place of its originals, otherwise `Live`.
    pub(crate) suffix: Suffix,
    /// Time of the last scrub. `NONE`: not since the log was opened.
    pub(crate) verified: Timestamp,
    /// A roll or the scrubber has seen that the last batch ends where the next segment begins.
    pub(crate) reaches_next: bool,
    file: Option<File>,
    /// The segment's file, open for direct writes. The inner `None`: it could not be opened.
    direct: Option<Option<DirectFile>>,
    /// Bytes from this position on may still change. `u64::MAX`: none.
    final_bytes: u64,
    offset_index: Option<OffsetIndexFile>,
    /// Rebuilt indexes that found no space. They stay as long as open files would.
    pub(super) unwritten_index: Option<Box<SegmentIndex>>,
    pub(super) largest: Option<LargestTimestamp>,
    last_used: Instant,
}

impl Segment {
    pub(crate) fn new(dir: Arc<Path>, id: u64, base_offset: Offset, size_bytes: u64) -> Self {
        Segment {
            dir,
            id,
            base_offset,
            size_bytes,
            suffix: Suffix::Live,
            verified: Timestamp::NONE,
            reaches_next: false,
            file: None,
            direct: None,
            final_bytes: u64::MAX,
            offset_index: None,
            unwritten_index: None,
            largest: None,
            last_used: Instant::default(),
        }
    }

    pub(super) fn with_file(mut self, file: File) -> Self {
        self.file = Some(file);
        self
    }

    pub(crate) fn path(&self, kind: FileKind) -> PathBuf {
        FileName::new(self.base_offset, kind, self.suffix).in_dir(&self.dir)
    }

    /// The file. Opens it if necessary.
    pub(crate) fn file(&mut self) -> io::Result<File> {
        self.last_used = reactor::now();
        if let Some(file) = &self.file {
            return Ok(file.clone());
        }
        let file = File::open(&self.path(FileKind::Log), OpenMode::ReadWrite)?;
        file.advise_random();
        file.set_final_bytes(self.final_bytes);
        self.file = Some(file.clone());
        Ok(file)
    }

    /// The file for direct writes. Opens it if necessary. `None`: they are not possible.
    pub(super) fn direct_file(&mut self) -> Option<DirectFile> {
        if self.direct.is_none() {
            let opened = DirectFile::open(&self.path(FileKind::Log), OpenMode::ReadWrite);
            self.direct = Some(opened.ok());
        }
        self.direct.clone().flatten().filter(DirectFile::is_direct)
    }

    /// Direct writes were tried and are not possible: descriptors were short, or the file system rejects O_DIRECT.
    pub(crate) fn rejects_direct_writes(&self) -> bool {
        let is_usable = |direct: &Option<DirectFile>| direct.as_ref().is_some_and(DirectFile::is_direct);
        self.direct.as_ref().is_some_and(|direct| !is_usable(direct))
    }

    /// See [`File::set_final_bytes`].
    pub(super) fn set_final_bytes(&mut self, bytes: u64) {
        self.final_bytes = bytes;
        if let Some(file) = &self.file {
            file.set_final_bytes(bytes);
        }
    }

    /// The file, if it is open.
    pub(crate) fn opened(&self) -> Option<File> {
        self.file.clone()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.file.is_some() || self.offset_index.is_some()
    }

    pub(super) fn last_used(&self) -> Instant {
        self.last_used
    }

    /// Called when the segment is closed. From now on, the file ends with the last batch.
    pub(super) fn end_direct_writes(&mut self) {
        self.direct = None;
        self.set_final_bytes(u64::MAX);
    }

    /// Closes the files. Only for segments without unsynced data: the kernel reports a failed write-back only to
    /// descriptors that are open at that time.
    pub(crate) fn release(&mut self) {
        self.file = None;
        self.direct = None;
        self.offset_index = None;
        self.unwritten_index = None;
    }

    /// A repair has changed the batches in the file, and may have removed the indexes.
    pub(super) fn rewritten(&mut self, size_bytes: u64) {
        self.release();
        self.size_bytes = size_bytes;
        self.largest = None;
    }

    /// The first batch that ends at or after `from`, found through the offset index. For closed segments.
    pub(crate) fn find(
        &mut self,
        interval_bytes: u32,
        from: Offset,
        read_from: ReadFrom,
    ) -> Result<Option<BatchAt>, ScanError> {
        let position = match relative(self.base_offset, from) {
            Some(offset) => self.floor(interval_bytes, read_from, |entry| entry.relative_offset <= offset)?,
            None => 0,
        };
        self.find_offset(position, self.size_bytes, read_from, from)
    }

    /// [`Window::find_offset`] between `position`, which must be the start of a batch, and `end`.
    pub(crate) fn find_offset(
        &mut self,
        position: u64,
        end: u64,
        read_from: ReadFrom,
        from: Offset,
    ) -> Result<Option<BatchAt>, ScanError> {
        let file = &self.file()?;
        let within = Within { file, read_from };
        Window::new(&within, end, SCAN_BYTES).find_offset(self.base_offset, position, from)
    }

    /// The first `wanted` batch between `position`, which must be the start of a batch, and `end`.
    pub(super) fn find_from(
        &mut self,
        position: u64,
        end: u64,
        read_from: ReadFrom,
        wanted: impl FnMut(&BatchAt) -> bool,
    ) -> Result<Option<BatchAt>, ScanError> {
        let file = &self.file()?;
        Window::new(&Within { file, read_from }, end, SCAN_BYTES).find(position, wanted)
    }

    /// The start of a batch at or before `position`, from the index file.
    pub(crate) fn floor_by_position(
        &mut self,
        interval_bytes: u32,
        position: u64,
        read_from: ReadFrom,
    ) -> Result<u64, ScanError> {
        self.floor(interval_bytes, read_from, |entry| {
            u64::from(entry.position) <= position
        })
    }

    /// The position in the last index entry for which `before` is true, or 0. Checks that the log has such a batch there. Rebuilds a
    /// missing or wrong index from the log, once.
    fn floor(
        &mut self,
        interval_bytes: u32,
        read_from: ReadFrom,
        before: impl Fn(&IndexEntry) -> bool + Copy,
    ) -> Result<u64, ScanError> {
        for attempt in 0..2 {
            if let Some(index) = &self.unwritten_index {
                return Ok(index
                    .offsets
                    .search(before)
                    .map_or(0, |entry| entry.position.into()));
            }
            let answer = self
                .open_index()
                .and_then(|index| index.search(read_from, before));
            match answer.and_then(|entry| self.confirm(entry, read_from)) {
                Ok(position) => return Ok(position),
                Err(error) if attempt == 0 && is_bad_file(&error) => {
                    let path = self.path(FileKind::OffsetIndex);
                    tracing::warn!(index = %path.display(), %error, "rebuilding an index from the log");
                    self.rebuild(interval_bytes)?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(0) // the rebuilt index is wrong again: a scan from the start is always correct
    }

    fn open_index(&mut self) -> io::Result<OffsetIndexFile> {
        self.last_used = reactor::now();
        if let Some(index) = &self.offset_index {
            return Ok(index.clone());
        }
        let index = OffsetIndexFile::open(&self.path(FileKind::OffsetIndex), self.size_bytes)?;
        self.offset_index = Some(index.clone());
        Ok(index)
    }

    /// The position in an entry of the offset index, if the log has this batch there.
    pub(crate) fn confirm(&mut self, entry: Option<IndexEntry>, read_from: ReadFrom) -> io::Result<u64> {
        let Some(entry) = entry else {
            return Ok(0);
        };
        let position = u64::from(entry.position);
        let file = &self.file()?;
        match Window::new(&Within { file, read_from }, self.size_bytes, SCAN_BYTES).header(position) {
            Ok(Some(batch)) if batch.has_entry(self.base_offset, entry) => Ok(position),
            Err(ScanError::Io(error)) => Err(error),
            Ok(_) | Err(ScanError::Damaged(_)) => Err(damaged(IndexDamage::Range { index: 0 })),
        }
    }

    /// Builds both indexes from the batches, and overwrites the index files. On a full disk it removes them and keeps
    /// the indexes in memory: reads and retention must continue.
    pub(crate) fn rebuild(&mut self, interval_bytes: u32) -> Result<SegmentIndex, ScanError> {
        let file = self.file()?;
        let mut index = scan_index(&file, self.base_offset, self.size_bytes, interval_bytes)?;
        index.finish();
        match self.write_index(&index) {
            Err(error) if is_disk_full(&error) => {
                remove_indexes(&self.dir, self.base_offset)?;
                self.unwritten_index = Some(Box::new(index.clone()));
            }
            written => written?,
        }
        Ok(index)
    }

    /// Writes the index files. Not synced, see [`write_whole`].
    pub(super) fn write_index(&mut self, index: &SegmentIndex) -> io::Result<()> {
        self.largest = Some(index.largest());
        self.offset_index = None;
        self.unwritten_index = None;
        for (kind, bytes) in index.files() {
            write_whole(&self.path(kind), &bytes)?;
        }
        Ok(())
    }

    /// The latest timestamp of a closed segment: the last entry of its time index.
    pub(crate) fn largest(&mut self, interval_bytes: u32) -> Result<LargestTimestamp, ScanError> {
        if let Some(largest) = self.largest {
            return Ok(largest);
        }
        let largest = match time_index::load_last(&self.path(FileKind::TimeIndex)) {
            Ok(Some(entry)) if self.confirms_largest(interval_bytes, entry)? => LargestTimestamp {
                timestamp: entry.timestamp,
                offset: self.base_offset.saturating_add(entry.relative_offset.into()),
            },
            // The time index is empty if no record has a timestamp, or if the index was lost.
            Ok(None) if self.size_bytes == 0 => LargestTimestamp {
                timestamp: Timestamp::NONE,
                offset: self.base_offset,
            },
            Ok(_) => self.rebuild(interval_bytes)?.largest(),
            Err(error) => {
                let path = self.path(FileKind::TimeIndex);
                tracing::warn!(index = %path.display(), %error, "rebuilding an index from the log");
                self.rebuild(interval_bytes)?.largest()
            }
        };
        self.largest = Some(largest);
        Ok(largest)
    }

    /// Whether the batch at the entry's offset also has the entry's timestamp.
    pub(super) fn confirms_time(&mut self, interval_bytes: u32, entry: TimeEntry) -> Result<bool, ScanError> {
        let offset = self.base_offset.saturating_add(entry.relative_offset.into());
        let found = self.find(interval_bytes, offset, ReadFrom::Disk)?;
        Ok(found.is_some_and(|batch| batch.has_time(offset, entry.timestamp)))
    }

    /// Whether the batches confirm the last time index entry of a closed segment. The last batches must not
    /// be younger than the entry: an index that lost its end looks complete.
    fn confirms_largest(&mut self, interval_bytes: u32, entry: TimeEntry) -> Result<bool, ScanError> {
        if !self.confirms_time(interval_bytes, entry)? {
            return Ok(false);
        }
        let position = self.floor_by_position(interval_bytes, u64::MAX, ReadFrom::Disk)?;
        let mut youngest = Timestamp::NONE;
        self.find_from(position, self.size_bytes, ReadFrom::Disk, |batch| {
            youngest = youngest.max(batch.header.max_timestamp());
            false
        })?;
        Ok(youngest <= entry.timestamp)
    }
}

/// Builds the indexes of a segment from its batch headers. Does not read payloads.
pub(crate) fn scan_index(
    file: &File,
    base_offset: Offset,
    size_bytes: u64,
    interval_bytes: u32,
) -> Result<SegmentIndex, ScanError> {
    let mut index = SegmentIndex::new(base_offset);
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    let mut position = 0;
    while let Some(batch) = window.header(position)? {
        batch.check_in_reach(base_offset)?;
        index.push_batch(interval_bytes, &batch);
        position = batch.end();
    }
    Ok(index)
}

/// Removes both indexes of a segment, because an incomplete one may look complete. The next lookup rebuilds them.
pub(crate) fn remove_indexes(dir: &Path, base_offset: Offset) -> io::Result<()> {
    for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
        reactor::disk::remove_if_present(&kind.path(dir, base_offset))?;
    }
    Ok(())
}

/// Overwrites a derived file. Neither atomic nor synced: if a crash tears the file, it is rebuilt.
pub(crate) fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<File> {
    let file = File::open(path, OpenMode::Create)?;
    file.set_len(0)?;
    file.write_all_at(bytes, 0)?;
    Ok(file)
}

/// Reads a whole batch. The size in its header was checked against the segment's size.
pub(crate) fn read_batch(file: &File, batch: &BatchAt) -> io::Result<Vec<u8>> {
    let size = usize::try_from(batch.size_bytes).map_err(|_| io::ErrorKind::InvalidData)?;
    let mut bytes = Vec::new();
    // Grows by at most a MiB at a time: the file may be shorter than the header says.
    while bytes.len() < size {
        let from = bytes.len();
        bytes.resize(size.min(from + BULK_BYTES), 0);
        file.read_exact_at(&mut bytes[from..], batch.position + from as u64)?;
    }
    Ok(bytes)
}

/// A segment file on the disk, with its current size.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
}
