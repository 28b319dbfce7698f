//! Finds offsets by timestamp (ListOffsets).
//!
//! A lookup is rare and not cheap. It reads the time index, the offset index, headers, and the records of one batch,
//! which may be compressed.

use super::read_from::ReadFrom;
use crate::batch::{Batch, BatchHeader, MAX_DECOMPRESSED_BYTES, Record};
use crate::format::{
    FileKind, LargestTimestamp, SCAN_BYTES, ScanError, TimeEntry, Window, damaged, time_index,
};
use crate::segment::file::read_batch;
use crate::segment::list::{LocalSegment, Segments};
use types::{LeaderEpoch, Offset, Timestamp};

/// A record found by time: its timestamp, its offset and its leader epoch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TimestampOffset {
    pub timestamp: Timestamp,
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
}

/// One lookup. It reads the files, and the tail for batches whose direct write is in flight.
pub(crate) struct TimeLookup<'s> {
    pub(crate) segments: &'s mut Segments,
    pub(crate) log_start: Offset,
    /// The base offset of a segment in which the lookup has found an invalid batch.
    pub(crate) damaged: Option<Offset>,
}

impl TimeLookup<'_> {
    /// The first record from the log start on that is not earlier than `timestamp`.
    pub(crate) fn find_timestamp(
        &mut self,
        timestamp: Timestamp,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        for LocalSegment { base_offset, .. } in self.segments.list() {
            if let Some(largest) = self.segments.largest_of(base_offset)?
                && largest.timestamp >= timestamp
                && let Some(found) = self.find_timestamp_in(base_offset, timestamp)?
            {
                return Ok(Some(found));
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
        let wanted =
            |batch: &BatchHeader| batch.max_timestamp() >= timestamp && batch.last_offset() >= log_start;
        self.find_record(base_offset, from, wanted, |record| {
            record.timestamp >= timestamp && record.offset >= log_start
        })
    }

    /// The first record with the greatest timestamp.
    pub(crate) fn find_max_timestamp(&mut self) -> Result<Option<TimestampOffset>, ScanError> {
        let mut greatest: Option<(Offset, LargestTimestamp)> = None;
        for LocalSegment { base_offset, .. } in self.segments.list() {
            if let Some(largest) = self.segments.largest_of(base_offset)?
                && largest.timestamp.is_some()
                && greatest.is_none_or(|(_, greatest)| largest.timestamp > greatest.timestamp)
            {
                greatest = Some((base_offset, largest));
            }
        }
        let Some((base_offset, LargestTimestamp { timestamp, offset })) = greatest else {
            return Ok(None);
        };
        let wanted = |batch: &BatchHeader| batch.max_timestamp() == timestamp;
        self.find_record(base_offset, offset, wanted, |record| {
            record.timestamp == timestamp
        })
    }

    /// Relative offset up to which every record of the segment is earlier than `timestamp`.
    fn floor_by_time(&mut self, base_offset: Offset, timestamp: Timestamp) -> Result<Option<u32>, ScanError> {
        // An entry with exactly this timestamp may be after earlier records that also have it.
        let before = Timestamp(timestamp.0.saturating_sub(1));
        let interval_bytes = self.segments.index_interval_bytes;
        if base_offset == self.segments.active.base_offset {
            let entry = self.segments.active.index.times.floor(before);
            return self.active_time_floor(entry);
        }
        let Some(segment) = self.segments.get_mut(base_offset) else {
            return Ok(None);
        };
        if let Some(index) = &segment.unwritten_index {
            return Ok(index.times.floor(before).map(|entry| entry.relative_offset));
        }
        let entry = time_index::load(&segment.path(FileKind::TimeIndex)).map(|times| times.floor(before));
        let entry = match entry {
            Ok(Some(entry)) if segment.confirms_time(interval_bytes, entry)? => Some(entry),
            Ok(None) => None,
            Ok(Some(_)) | Err(_) => segment.rebuild(interval_bytes)?.times.floor(before),
        };
        Ok(entry.map(|entry| entry.relative_offset))
    }

    /// The first wanted record, searched in the wanted batches from the one that holds `from` on.
    fn find_record(
        &mut self,
        base_offset: Offset,
        from: Offset,
        wanted_batch: impl Fn(&BatchHeader) -> bool,
        wanted_record: impl Fn(&Record<'_>) -> bool,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        let quarantine = self.segments.quarantines().get(&base_offset).cloned();
        let place = match quarantine {
            Some(_) => None,
            None => match self.segments.locate_in(base_offset, from, ReadFrom::Disk)? {
                Some(place) => Some(place.position),
                None => return self.find_unwritten(base_offset, wanted_batch, wanted_record),
            },
        };
        let size_bytes = self.segments.readable_bytes(base_offset);
        let Some(segment) = self.segments.get_mut(base_offset) else {
            return Ok(None);
        };
        let file = segment.file()?;
        // In a segment with bad ranges, search only the good ones.
        let stretches = match quarantine {
            Some(quarantine) => quarantine.stretches(size_bytes),
            None => std::iter::once(place.unwrap_or(0)..size_bytes).collect(),
        };
        for stretch in stretches {
            let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
            let mut position = stretch.start;
            while let Some(found) = window.find(position, |batch| wanted_batch(&batch.header))? {
                let bytes = read_batch(&file, &found)?;
                let record = find_in_batch(&bytes, &wanted_record)
                    .inspect_err(|_| self.damaged = Some(base_offset))?;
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
        wanted_batch: impl Fn(&BatchHeader) -> bool,
        wanted_record: impl Fn(&Record<'_>) -> bool,
    ) -> Result<Option<TimestampOffset>, ScanError> {
        if base_offset != self.segments.active.base_offset {
            return Ok(None);
        }
        for (_, _, bytes) in self.segments.active.tail.unwritten_batches() {
            if BatchHeader::peek(bytes).is_some_and(&wanted_batch)
                && let Some(record) = find_in_batch(bytes, &wanted_record)?
            {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    /// Checks an entry of the active segment's time index against the batches. Returns the relative offset at
    /// which the search begins.
    fn active_time_floor(&mut self, entry: Option<TimeEntry>) -> Result<Option<u32>, ScanError> {
        let Some(entry) = entry else { return Ok(None) };
        let base_offset = self.segments.active.base_offset;
        let offset = base_offset.saturating_add(entry.relative_offset.into());
        let unwritten = self.segments.active.tail.first_unwritten_offset();
        if unwritten.is_some_and(|unwritten| offset >= unwritten) {
            return Ok(Some(entry.relative_offset));
        }
        let Some(place) = self.segments.locate_in(base_offset, offset, ReadFrom::Disk)? else {
            return Ok(None);
        };
        let end = self.segments.active.tail.written();
        let active = &mut self.segments.active.segment;
        let batch = active.find_from(place.position, end, ReadFrom::Disk, |_| true)?;
        let is_confirmed = batch.is_some_and(|batch| batch.has_time(offset, entry.timestamp));
        Ok(is_confirmed.then_some(entry.relative_offset))
    }
}

/// Returns the first wanted record of a batch.
fn find_in_batch(
    bytes: &[u8],
    wanted: impl Fn(&Record<'_>) -> bool,
) -> Result<Option<TimestampOffset>, ScanError> {
    let batch = Batch::only(bytes).map_err(damaged)?;
    batch.verify_crc().map_err(damaged)?;
    let records = batch.records(MAX_DECOMPRESSED_BYTES).map_err(damaged)?;
    for record in &records {
        let record = record.map_err(damaged)?;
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
