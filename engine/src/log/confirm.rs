//! Checks index entries that were read from a file against the log before it uses them.
//!
//! Neither Kafka's index files nor the checkpoints beside them have a checksum. Nothing else would detect a flipped
//! bit, half an index, or the index of another segment. A wrong offset hides records. A wrong timestamp makes lookups
//! by time skip records, and makes retention delete them too early.

use std::io;

use super::state::State;
use crate::format::{IndexEntry, ScanError, TimeEntry};
use crate::segment::{Absent, ReadFrom};

impl State {
    /// Position at which a search in the active segment begins, according to an index entry. 0, which is always right,
    /// if no batch matches the entry. Entries beyond the written part of the file were made by this process and need no
    /// check.
    pub(crate) fn active_floor(&mut self, entry: Option<IndexEntry>, read_from: ReadFrom) -> io::Result<u64> {
        let Some(entry) = entry else { return Ok(0) };
        let position = u64::from(entry.position);
        if position >= self.active.tail.written() {
            return Ok(position);
        }
        match self.active.segment.confirm(&self.dir, Some(entry), read_from) {
            Err(error) if Absent::of(&error).is_none() => {
                tracing::warn!(partition = %self.partition, position, %error, "an index entry is wrong");
                Ok(0)
            }
            confirmed => confirmed,
        }
    }

    /// Checks an entry of the active segment's time index against the batches. Returns the relative offset at
    /// which the search begins.
    pub(crate) fn active_time_floor(&mut self, entry: Option<TimeEntry>) -> Result<Option<u32>, ScanError> {
        let Some(entry) = entry else { return Ok(None) };
        let base_offset = self.active.segment.base_offset;
        let offset = base_offset.saturating_add(entry.relative_offset.into());
        let unwritten = self.active.tail.first_unwritten_offset();
        if unwritten.is_some_and(|unwritten| offset >= unwritten) {
            return Ok(Some(entry.relative_offset));
        }
        let Some(place) = self.locate_in(base_offset, offset, ReadFrom::Disk)? else {
            return Ok(None);
        };
        let end = self.active.tail.written();
        let mut is_confirmed = false;
        self.active
            .segment
            .find_from(&self.dir, place.position, end, ReadFrom::Disk, |batch| {
                is_confirmed =
                    batch.header.base_offset() <= offset && batch.header.max_timestamp() == entry.timestamp;
                true
            })?;
        Ok(is_confirmed.then_some(entry.relative_offset))
    }
}
