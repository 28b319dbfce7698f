//! The offset index and the time index of one segment, while the segment grows.

use super::offset_index::{self, IndexEntry, OffsetIndex, relative};
use super::time_index::{self, TimeEntry, TimeIndex};
use super::window::BatchAt;
use crate::format::file_name::FileKind;
use types::{Offset, Timestamp};

/// The greatest timestamp of a segment and the last offset of the first batch that has it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct LargestTimestamp {
    pub(crate) timestamp: Timestamp,
    pub(crate) offset: Offset,
}

/// A segment's offset index and time index in memory, with the state needed to extend them. Append, recovery
/// and compaction share this code, so that a rebuilt index equals the lost one.
#[derive(Clone, Debug)]
pub(crate) struct SegmentIndex {
    base_offset: Offset,
    pub(crate) offsets: OffsetIndex,
    pub(crate) times: TimeIndex,
    bytes_since_entry: u64,
    largest: LargestTimestamp,
    /// Timestamp of the first batch. The segment's age counts from it.
    pub(crate) first_timestamp: Option<Timestamp>,
}

impl SegmentIndex {
    pub(crate) fn new(base_offset: Offset) -> Self {
        SegmentIndex {
            base_offset,
            offsets: OffsetIndex::default(),
            times: TimeIndex::default(),
            bytes_since_entry: 0,
            largest: LargestTimestamp {
                timestamp: Timestamp::NONE,
                offset: base_offset,
            },
            first_timestamp: None,
        }
    }

    /// Continues indexes that were read from their files. The caller must pass the batches from the last offset entry
    /// on to [`SegmentIndex::resume`].
    pub(crate) fn from_files(base_offset: Offset, offsets: OffsetIndex, times: TimeIndex) -> Self {
        let mut index = SegmentIndex::new(base_offset);
        if let Some(last) = times.last() {
            index.largest = LargestTimestamp {
                timestamp: last.timestamp,
                offset: base_offset.saturating_add(last.relative_offset.into()),
            };
        }
        index.offsets = offsets;
        index.times = times;
        index
    }

    /// Adds a batch at the end of the segment. An index entry must be able to hold its last offset, see [`relative`].
    pub(crate) fn push(
        &mut self,
        interval_bytes: u32,
        position: u64,
        size_bytes: u64,
        last_offset: Offset,
        max_timestamp: Timestamp,
    ) {
        self.first_timestamp.get_or_insert(max_timestamp);
        self.note_timestamp(last_offset, max_timestamp);
        if self.bytes_since_entry > u64::from(interval_bytes) {
            let relative_offset = relative(self.base_offset, last_offset);
            // Decreasing offsets are damage, which the index ignores.
            if let (Some(relative_offset), Ok(position)) = (relative_offset, u32::try_from(position))
                && self
                    .offsets
                    .last()
                    .is_none_or(|last| last.relative_offset < relative_offset)
            {
                self.offsets.push(IndexEntry {
                    relative_offset,
                    position,
                });
                self.push_largest();
            }
            self.bytes_since_entry = 0;
        }
        self.bytes_since_entry += size_bytes;
    }

    pub(crate) fn push_batch(&mut self, interval_bytes: u32, batch: &BatchAt) {
        let header = &batch.header;
        self.push(
            interval_bytes,
            batch.position,
            batch.size_bytes,
            header.last_offset(),
            header.max_timestamp(),
        );
    }

    /// Adds a batch from the last entry of a loaded index on. Creates no entry.
    pub(crate) fn resume(&mut self, batch: &BatchAt) {
        self.note_timestamp(batch.header.last_offset(), batch.header.max_timestamp());
        self.bytes_since_entry += batch.size_bytes;
    }

    fn note_timestamp(&mut self, last_offset: Offset, max_timestamp: Timestamp) {
        if max_timestamp > self.largest.timestamp {
            self.largest = LargestTimestamp {
                timestamp: max_timestamp,
                offset: last_offset,
            };
        }
    }

    fn push_largest(&mut self) {
        if let Some(relative_offset) = relative(self.base_offset, self.largest.offset) {
            self.times.push_if_greater(TimeEntry {
                timestamp: self.largest.timestamp,
                relative_offset,
            });
        }
    }

    /// Completes the indexes when the segment takes no more batches: the latest timestamp becomes the last time entry.
    pub(crate) fn finish(&mut self) {
        self.push_largest();
    }

    pub(crate) fn largest(&self) -> LargestTimestamp {
        self.largest
    }

    /// Whether files of `bytes` have no room for another entry. The time index keeps one entry free for [`SegmentIndex::finish`].
    pub(crate) fn is_full(&self, bytes: usize) -> bool {
        self.offsets.len() >= bytes / offset_index::ENTRY_BYTES
            || self.times.len() + 1 >= bytes / time_index::ENTRY_BYTES
    }

    /// The content of both index files.
    pub(crate) fn files(&self) -> [(FileKind, Vec<u8>); 2] {
        [
            (FileKind::OffsetIndex, self.offsets.encode()),
            (FileKind::TimeIndex, self.times.encode()),
        ]
    }
}
