//! The offset index: the position of one batch for every few KiB of log.
//!
//! ```text
//! entry  0  last offset of the batch, relative to the segment's base offset   i32 big-endian
//!        4  position of the batch in the segment file                         i32 big-endian
//! ```
//! Both values grow from entry to entry. The index is derived from the log. An entry is used only if the batch at its
//! position matches it; otherwise the index is rebuilt.

use std::path::Path;

use thiserror::Error;

use types::Offset;

/// Size of an entry.
pub const ENTRY_BYTES: usize = 8;

/// One entry, relative to the segment's base offset.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Default)]
pub struct IndexEntry {
    pub relative_offset: u32,
    pub position: u32,
}

/// Why bytes are not a valid index.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum IndexDamage {
    #[error("{bytes} bytes are not a whole number of entries of {entry_bytes}")]
    Length { bytes: u64, entry_bytes: usize },
    #[error("entry {index} does not lie behind the one before it")]
    Order { index: usize },
    #[error("entry {index} is negative or points beyond the segment")]
    Range { index: usize },
}

/// Entries of a segment in memory, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OffsetIndex {
    entries: Vec<IndexEntry>,
}

impl OffsetIndex {
    /// Parses and checks a whole index, for a segment of `segment_bytes`.
    pub fn parse(bytes: &[u8], segment_bytes: u64) -> Result<OffsetIndex, IndexDamage> {
        let (index, result) = OffsetIndex::parse_front(bytes, segment_bytes);
        result.map(|()| index)
    }

    /// `None` if the file is missing, unreadable or invalid. Blocking.
    pub(crate) fn read(path: &Path, segment_bytes: u64) -> Option<OffsetIndex> {
        OffsetIndex::parse(&reactor::disk::read(path).ok()?, segment_bytes).ok()
    }

    /// Parses a file that may be torn, or longer than its entries. Stops at the first invalid entry, and returns its damage.
    pub(crate) fn parse_front(bytes: &[u8], segment_bytes: u64) -> (OffsetIndex, Result<(), IndexDamage>) {
        let within = |bytes: &[u8]| decode(bytes).filter(|entry| u64::from(entry.position) < segment_bytes);
        let (entries, result) = parse_entries(bytes, ENTRY_BYTES, within, |entry, last| {
            entry.relative_offset > last.relative_offset && entry.position > last.position
        });
        (OffsetIndex { entries }, result)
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
            bytes.extend_from_slice(&entry.relative_offset.to_be_bytes());
            bytes.extend_from_slice(&entry.position.to_be_bytes());
        }
        bytes
    }

    /// Removes the entries of batches that end at or after `relative_offset`.
    pub(crate) fn truncate(&mut self, relative_offset: u32) {
        let kept = self
            .entries
            .partition_point(|entry| entry.relative_offset < relative_offset);
        self.entries.truncate(kept);
    }

    /// Adds an entry after all others.
    pub fn push(&mut self, entry: IndexEntry) {
        debug_assert!(self.entries.last().is_none_or(|last| {
            last.relative_offset < entry.relative_offset && last.position < entry.position
        }));
        self.entries.push(entry);
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn entries(&self) -> &[IndexEntry] {
        &self.entries
    }

    pub fn last(&self) -> Option<IndexEntry> {
        self.entries.last().copied()
    }

    pub fn size_bytes(&self) -> usize {
        self.entries.len() * ENTRY_BYTES
    }

    /// The last entry at or before an offset. The search for the offset starts at its position, or at 0 without an
    /// entry.
    pub fn floor(&self, relative_offset: u32) -> Option<IndexEntry> {
        self.search(|entry| entry.relative_offset <= relative_offset)
    }

    /// The last entry whose position is at or before `position`.
    pub fn floor_by_position(&self, position: u32) -> Option<IndexEntry> {
        self.search(|entry| entry.position <= position)
    }

    /// The last entry for which `before` is true. It must be true up to some entry, and false for all later ones.
    pub(crate) fn search(&self, before: impl Fn(&IndexEntry) -> bool) -> Option<IndexEntry> {
        let after = self.entries.partition_point(before);
        self.entries.get(after.checked_sub(1)?).copied()
    }
}

pub(crate) fn decode(bytes: &[u8]) -> Option<IndexEntry> {
    let (offset, position) = bytes.split_first_chunk::<4>()?;
    let position = position.first_chunk::<4>()?;
    let relative_offset = u32::try_from(i32::from_be_bytes(*offset)).ok()?;
    let position = u32::try_from(i32::from_be_bytes(*position)).ok()?;
    Some(IndexEntry {
        relative_offset,
        position,
    })
}

/// An offset as the indexes of a segment store it. `None` if it does not fit; then the segment is closed.
pub(crate) fn relative(base_offset: Offset, offset: Offset) -> Option<u32> {
    let delta = offset.0.checked_sub(base_offset.0)?;
    u32::try_from(i32::try_from(delta).ok()?).ok()
}

/// Decodes the entries at the front of an index file, as long as each follows the one before it. Also returns why they end early.
pub(super) fn parse_entries<E>(
    bytes: &[u8],
    entry_bytes: usize,
    decode: impl Fn(&[u8]) -> Option<E>,
    follows: impl Fn(&E, &E) -> bool,
) -> (Vec<E>, Result<(), IndexDamage>) {
    // The file's size says little: after a crash of Kafka, an active index is 10 MiB of zeros.
    let (mut entries, mut result) = (Vec::new(), Ok(()));
    for (index, entry) in bytes.chunks_exact(entry_bytes).map(decode).enumerate() {
        result = match entry {
            Some(entry) if entries.last().is_none_or(|last| follows(&entry, last)) => {
                entries.push(entry);
                continue;
            }
            Some(_) => Err(IndexDamage::Order { index }),
            None => Err(IndexDamage::Range { index }),
        };
        break;
    }
    (entries, entry_count(bytes.len() as u64, entry_bytes).and(result))
}

/// The number of entries in an index file of `bytes`.
pub(crate) fn entry_count(bytes: u64, entry_bytes: usize) -> Result<u64, IndexDamage> {
    match bytes.is_multiple_of(entry_bytes as u64) {
        true => Ok(bytes / entry_bytes as u64),
        false => Err(IndexDamage::Length { bytes, entry_bytes }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn index(entries: &[(u32, u32)]) -> OffsetIndex {
        let mut index = OffsetIndex::default();
        for &(relative_offset, position) in entries {
            index.push(IndexEntry {
                relative_offset,
                position,
            });
        }
        index
    }

    #[test]
    fn the_zeros_of_a_preallocated_file_take_no_memory() {
        // Otherwise each partition that a crashed Kafka has left keeps 20 MiB until it rolls.
        let (index, _) = OffsetIndex::parse_front(&vec![0; 10 << 20], 1 << 30);
        assert!(index.entries.capacity() < 100);
    }

    #[test]
    fn lookups_never_overshoot() {
        // An entry after the requested offset would make a fetch skip records.
        let index = index(&[(9, 100), (19, 200), (29, 300)]);
        assert_eq!(index.floor(8), None);
        assert_eq!(index.floor(9).map(|e| e.position), Some(100));
        assert_eq!(index.floor(28).map(|e| e.position), Some(200));
        assert_eq!(index.floor(u32::MAX).map(|e| e.position), Some(300));
        assert_eq!(index.floor_by_position(99), None);
        assert_eq!(index.floor_by_position(299).map(|e| e.relative_offset), Some(19));
    }

    #[test]
    fn parse_is_the_inverse_of_encode_and_refuses_the_rest() {
        let built = index(&[(1, 10), (5, 20)]);
        let bytes = built.encode();
        assert_eq!(bytes, [0, 0, 0, 1, 0, 0, 0, 10, 0, 0, 0, 5, 0, 0, 0, 20]);
        assert_eq!(OffsetIndex::parse(&bytes, 21), Ok(built));
        let damage = |bytes: &[u8], segment_bytes| OffsetIndex::parse(bytes, segment_bytes).unwrap_err();
        assert_eq!(damage(&bytes, 20), IndexDamage::Range { index: 1 });
        assert_eq!(damage(&[0; 16], 99), IndexDamage::Order { index: 1 });
        assert_eq!(damage(&[0xff; 8], 99), IndexDamage::Range { index: 0 });
        assert_eq!(
            damage(&bytes[..15], 99),
            IndexDamage::Length {
                bytes: 15,
                entry_bytes: 8
            }
        );
    }

    #[test]
    fn offsets_too_far_from_the_base_do_not_fit() {
        assert_eq!(relative(Offset(10), Offset(10)), Some(0));
        assert_eq!(relative(Offset(10), Offset(9)), None);
        assert_eq!(
            relative(Offset(0), Offset(i32::MAX.into())),
            Some(i32::MAX as u32)
        );
        assert_eq!(relative(Offset(0), Offset(i64::from(i32::MAX) + 1)), None);
        assert_eq!(relative(Offset(i64::MIN), Offset(i64::MAX)), None);
    }
}
