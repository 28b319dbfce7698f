//! Finds offsets by timestamp (ListOffsets).
//!
//! A lookup is rare and not cheap. It reads the time index, the offset index, headers, and the records of one batch,
//! which may be compressed.

use super::read::ReadError;
use super::state::State;
use crate::batch::{Batch, BatchHeader, MAX_DECOMPRESSED_BYTES, Record};
use crate::format::{BatchAt, FileKind, LargestTimestamp, SCAN_BYTES, ScanError, Window, time_index};
use crate::segment::{ReadFrom, read_batch};
use types::{LeaderEpoch, Offset, Timestamp};

/// A record found by time: its timestamp, its offset and its leader epoch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TimestampOffset {
    pub timestamp: Timestamp,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
}

impl State {
    /// The first record at or after the log start that is not earlier than `timestamp`.
    pub(crate) fn offset_for_timestamp(
        &mut self,
        timestamp: Timestamp,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        self.check_online()?;
        let found = self.settled().and_then(|()| self.find_timestamp(timestamp));
        found.map_err(|error| self.read_error(self.log_start, error))
    }

    /// The first record with the greatest timestamp in the log.
    pub(crate) fn offset_of_max_timestamp(&mut self) -> Result<Option<TimestampOffset>, ReadError> {
        self.check_online()?;
        let found = self.settled().and_then(|()| self.find_max_timestamp());
        found.map_err(|error| self.read_error(self.log_start, error))
    }

    /// Writes the tail to the segment's file. The search reads the file, and the tail for batches whose direct write is
    /// in flight.
    fn settled(&mut self) -> Result<(), ScanError> {
        Ok(self.settle()?)
    }

    /// The latest timestamp of a segment.
    pub(crate) fn largest_of(&mut self, base_offset: Offset) -> Result<Option<LargestTimestamp>, ScanError> {
        if base_offset == self.active.segment.base_offset {
            return Ok(Some(self.active.index.largest()));
        }
        let interval_bytes = self.config.index_interval_bytes;
        match self.closed.get_mut(&base_offset) {
            Some(segment) => segment.largest(&self.dir, interval_bytes).map(Some),
            None => Ok(None),
        }
    }

    pub(crate) fn base_offsets(&self) -> Vec<Offset> {
        self.closed
            .keys()
            .copied()
            .chain([self.active.segment.base_offset])
            .collect()
    }

    fn find_timestamp(&mut self, timestamp: Timestamp) -> Result<Option<TimestampOffset>, ScanError> {
        for base_offset in self.base_offsets() {
            let Some(largest) = self.largest_of(base_offset)? else {
                continue;
            };
            if largest.timestamp < timestamp {
                continue;
            }
            let found = self.find_timestamp_in(base_offset, timestamp)?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn find_timestamp_in(
        &mut self,
        base_offset: Offset,
        timestamp: Timestamp,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        let log_start = self.log_start;
        let entry = self.floor_by_time(base_offset, timestamp)?;
        let from = base_offset
            .saturating_add(entry.unwrap_or(0).into())
            .max(log_start);
        let wanted = |batch: &BatchAt| {
            batch.header.max_timestamp() >= timestamp && batch.header.last_offset() >= log_start
        };
        self.find_record(base_offset, from, wanted, |record| {
            record.timestamp >= timestamp && record.offset >= log_start
        })
    }

    fn find_max_timestamp(&mut self) -> Result<Option<TimestampOffset>, ScanError> {
        let mut greatest: Option<(Offset, LargestTimestamp)> = None;
        for base_offset in self.base_offsets() {
            if let Some(largest) = self.largest_of(base_offset)?
                && largest.timestamp.is_some()
                && greatest.is_none_or(|(_, greatest)| largest.timestamp > greatest.timestamp)
            {
                greatest = Some((base_offset, largest));
            }
        }
        let Some((base_offset, LargestTimestamp { timestamp, offset })) = greatest else {
            return Ok(None);
        };
        self.find_record(
            base_offset,
            offset,
            |batch| batch.header.max_timestamp() == timestamp,
            |record| record.timestamp == timestamp,
        )
    }

    /// Relative offset up to which every record of the segment is earlier than `timestamp`.
    fn floor_by_time(&mut self, base_offset: Offset, timestamp: Timestamp) -> Result<Option<u32>, ScanError> {
        // An entry with exactly this timestamp may be after earlier records that also have it.
        let before = Timestamp(timestamp.0.saturating_sub(1));
        let interval_bytes = self.config.index_interval_bytes;
        if base_offset == self.active.segment.base_offset {
            let entry = self.active.index.times.floor(before);
            return self.active_time_floor(entry);
        }
        let Some(segment) = self.closed.get_mut(&base_offset) else {
            return Ok(None);
        };
        if let Some(index) = &segment.unwritten_index {
            return Ok(index.times.floor(before).map(|entry| entry.relative_offset));
        }
        let entry =
            time_index::load(&segment.path(&self.dir, FileKind::TimeIndex)).map(|times| times.floor(before));
        let is_confirmed = match entry {
            Ok(Some(entry)) => segment.confirms_time(&self.dir, interval_bytes, entry)?,
            Ok(None) => true,
            Err(_) => false,
        };
        let entry = match entry {
            Ok(entry) if is_confirmed => entry,
            _ => segment.rebuild(&self.dir, interval_bytes)?.times.floor(before),
        };
        Ok(entry.map(|entry| entry.relative_offset))
    }

    /// The first wanted record, searched in the wanted batches from the one that holds `from` on.
    fn find_record(
        &mut self,
        base_offset: Offset,
        from: Offset,
        wanted_batch: impl Fn(&BatchAt) -> bool,
        wanted_record: impl Fn(&Record<'_>) -> bool,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        let quarantine = self.quarantines.get(&base_offset).cloned();
        let place = match quarantine {
            Some(_) => None,
            None => match self.locate_in(base_offset, from, ReadFrom::Disk)? {
                Some(place) => Some(place.position),
                None => return self.find_unwritten(base_offset, wanted_batch, wanted_record),
            },
        };
        let size_bytes = self.readable_bytes(base_offset);
        let Some((segment, dir)) = self.segment_mut(base_offset) else {
            return Ok(None);
        };
        let file = segment.file(dir)?;
        // In a segment with bad ranges, search only the good ones.
        let stretches = match quarantine {
            Some(quarantine) => quarantine.stretches(size_bytes),
            None => std::iter::once(place.unwrap_or(0)..size_bytes).collect(),
        };
        for stretch in stretches {
            let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
            let mut position = stretch.start;
            while let Some(found) = window.find(position, &wanted_batch)? {
                let bytes = read_batch(&file, &found)?;
                let record =
                    find_in_batch(&bytes, &wanted_record).inspect_err(|_| self.suspect(base_offset))?;
                if let Some(record) = record {
                    return Ok(Some(record));
                }
                position = found.end();
            }
        }
        self.find_unwritten(base_offset, wanted_batch, wanted_record)
    }

    /// Searches the batches of the active segment that its file lacks.
    fn find_unwritten(
        &self,
        base_offset: Offset,
        wanted_batch: impl Fn(&BatchAt) -> bool,
        wanted_record: impl Fn(&Record<'_>) -> bool,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        if base_offset != self.active.segment.base_offset {
            return Ok(None);
        }
        let mut position = self.active.tail.written();
        for (_, _, bytes) in self.active.tail.unwritten_batches() {
            let size_bytes = bytes.len() as u64;
            let found = BatchHeader::peek(bytes).map(|header| BatchAt {
                position,
                size_bytes,
                header: *header,
            });
            if found.is_some_and(|found| wanted_batch(&found))
                && let Some(record) = find_in_batch(bytes, &wanted_record)?
            {
                return Ok(Some(record));
            }
            position += size_bytes;
        }
        Ok(None)
    }
}

/// Returns the first wanted record of a batch.
fn find_in_batch(
    bytes: &[u8],
    wanted: impl Fn(&Record<'_>) -> bool,
) -> Result<Option<TimestampOffset>, ScanError> {
    let invalid = |error| std::io::Error::new(std::io::ErrorKind::InvalidData, error);
    let batch = Batch::only(bytes).map_err(invalid)?;
    batch.verify_crc().map_err(invalid)?;
    let records = batch.records(MAX_DECOMPRESSED_BYTES).map_err(invalid)?;
    for record in &records {
        let record = record.map_err(invalid)?;
        if wanted(&record) {
            return Ok(Some(TimestampOffset {
                timestamp: record.timestamp,
                offset: record.offset,
                leader_epoch: batch.leader_epoch(),
            }));
        }
    }
    Ok(None)
}
