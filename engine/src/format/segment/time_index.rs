//! The time index: each entry gives an offset up to which no record is later than its timestamp.
//!
//! ```text
//! entry  0  greatest timestamp of the segment so far            i64 big-endian
//!        8  last offset of the first batch that has it,
//!           relative to the segment's base offset               i32 big-endian
//! ```
//! Records after that offset may be earlier than the timestamp. Records before it are never later. The last entry of a
//! closed segment has the segment's latest timestamp.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode};

use super::offset_index::{IndexDamage, entry_count, parse_entries};
use crate::format::damaged;
use types::Timestamp;

/// Size of an entry.
pub const ENTRY_BYTES: usize = 12;

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TimeEntry {
    pub timestamp: Timestamp,
    pub relative_offset: u32,
}

/// Entries of a segment in memory, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimeIndex {
    entries: Vec<TimeEntry>,
}

impl TimeIndex {
    /// Parses and checks a whole index.
    pub fn parse(bytes: &[u8]) -> Result<TimeIndex, IndexDamage> {
        let (entries, result) = parse_entries(bytes, ENTRY_BYTES, decode, follows);
        result.map(|()| TimeIndex { entries })
    }

    /// Parses a file that may be torn, or longer than its entries. Stops at the first invalid entry.
    pub(crate) fn parse_front(bytes: &[u8]) -> TimeIndex {
        let with_time = |bytes: &[u8]| decode(bytes).filter(|entry| entry.timestamp > Timestamp::NONE);
        let (entries, _) = parse_entries(bytes, ENTRY_BYTES, with_time, follows);
        TimeIndex { entries }
    }

    /// The file's content.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_from(0)
    }

    /// The file's content from entry number `first` on.
    pub(crate) fn encode_from(&self, first: usize) -> Vec<u8> {
        let entries = self.entries.get(first..).unwrap_or_default();
        let mut bytes = Vec::with_capacity(entries.len() * ENTRY_BYTES);
        for entry in entries {
            bytes.extend_from_slice(&entry.timestamp.0.to_be_bytes());
            bytes.extend_from_slice(&entry.relative_offset.to_be_bytes());
        }
        bytes
    }

    /// Removes the entries for offsets from `relative_offset` on.
    pub(crate) fn truncate(&mut self, relative_offset: u32) {
        let kept = self
            .entries
            .partition_point(|entry| entry.relative_offset < relative_offset);
        self.entries.truncate(kept);
    }

    /// Adds an entry if its timestamp is later than the last one.
    pub fn push_if_greater(&mut self, entry: TimeEntry) {
        match self.entries.last() {
            Some(last) if entry.timestamp <= last.timestamp => {}
            None if entry.timestamp <= Timestamp::NONE => {}
            _ => self.entries.push(entry),
        }
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn last(&self) -> Option<TimeEntry> {
        self.entries.last().copied()
    }

    pub fn size_bytes(&self) -> usize {
        self.entries.len() * ENTRY_BYTES
    }

    /// The last entry that is not later than `timestamp`. The first record at or after `timestamp` is after that
    /// entry's offset, or in its batch.
    pub fn floor(&self, timestamp: Timestamp) -> Option<TimeEntry> {
        let after = self.entries.partition_point(|entry| entry.timestamp <= timestamp);
        self.entries.get(after.checked_sub(1)?).copied()
    }
}

fn decode(bytes: &[u8]) -> Option<TimeEntry> {
    let (timestamp, offset) = bytes.split_first_chunk::<8>()?;
    let offset = offset.first_chunk::<4>()?;
    let relative_offset = u32::try_from(i32::from_be_bytes(*offset)).ok()?;
    Some(TimeEntry {
        timestamp: Timestamp(i64::from_be_bytes(*timestamp)),
        relative_offset,
    })
}

/// Reads the whole index of a closed segment. Only timestamp lookups need it, and they are rare.
pub(crate) fn load(path: &Path) -> io::Result<TimeIndex> {
    TimeIndex::parse(&reactor::disk::read(path)?).map_err(damaged)
}

/// Reads the last entry of a closed segment, which has its latest timestamp. `None` for an empty index.
pub(crate) fn load_last(path: &Path) -> io::Result<Option<TimeEntry>> {
    let file = File::open(path, OpenMode::Read)?;
    let count = entry_count(file.len()?, ENTRY_BYTES).map_err(damaged)?;
    let Some(index) = (count as usize).checked_sub(1) else {
        return Ok(None);
    };
    let mut entry = [0; ENTRY_BYTES];
    file.read_exact_at(&mut entry, (index * ENTRY_BYTES) as u64)?;
    decode(&entry)
        .filter(|entry| entry.timestamp.is_some())
        .map(Some)
        .ok_or_else(|| damaged(IndexDamage::Range { index }))
}

fn follows(entry: &TimeEntry, last: &TimeEntry) -> bool {
    entry.timestamp > last.timestamp && entry.relative_offset >= last.relative_offset
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(timestamp: i64, relative_offset: u32) -> TimeEntry {
        TimeEntry {
            timestamp: Timestamp(timestamp),
            relative_offset,
        }
    }

    #[test]
    fn only_growing_timestamps_are_kept() {
        // Kafka rejects an index whose timestamps decrease, and rebuilds it at every start.
        let mut index = TimeIndex::default();
        for (timestamp, offset) in [(-1, 0), (5, 1), (5, 2), (3, 3), (9, 4)] {
            index.push_if_greater(entry(timestamp, offset));
        }
        assert_eq!(index.entries, [entry(5, 1), entry(9, 4)]);
        assert_eq!(index.floor(Timestamp(4)), None);
        assert_eq!(index.floor(Timestamp(5)), Some(entry(5, 1)));
        assert_eq!(index.floor(Timestamp(8)), Some(entry(5, 1)));
        assert_eq!(index.floor(Timestamp(100)), Some(entry(9, 4)));
        assert_eq!(TimeIndex::parse(&index.encode()), Ok(index));
    }

    #[test]
    fn damage_is_named() {
        let damage = |bytes: &[u8]| TimeIndex::parse(bytes).unwrap_err();
        let (bytes, entry_bytes) = (11, 12);
        assert_eq!(damage(&[0; 11]), IndexDamage::Length { bytes, entry_bytes });
        assert_eq!(damage(&[0; 24]), IndexDamage::Order { index: 1 });
        assert_eq!(damage(&[0xff; 12]), IndexDamage::Range { index: 0 });
    }
}
