//! The segments of one log, and the search for an offset in them.
//!
//! Invariants: base offsets grow, and the active segment has the greatest. Only closed segments have a quarantine. No id is used twice.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use reactor::{File, Instant};

use super::active::ActiveSegment;
use super::closed::ClosedSegments;
use super::file::{Found, Segment};
use super::read::ReadMemos;
use crate::format::{
    BadRange, IndexEntry, LargestTimestamp, Quarantine, ScanError, SegmentIndex, Suffix, relative,
};
use crate::segment::read::read_from::{Absent, ReadFrom};
use crate::segment::write::sync::ClosedSync;
use types::{Offset, Timestamp};

/// A file that is idle for this time is closed.
const IDLE_FILE_MS: u64 = 60_000;

#[derive(Debug)]
pub(crate) struct Segments {
    closed: ClosedSegments,
    pub(crate) active: ActiveSegment,
    end_offset: Offset,
    quarantines: BTreeMap<Offset, Quarantine>,
    pub(super) index_interval_bytes: u32,
    last_id: u64,
    pub(super) memos: ReadMemos,
}

/// The segments as recovery leaves them.
#[derive(Debug)]
pub(crate) struct FoundSegments {
    pub(crate) closed: Vec<Found>,
    pub(crate) active: Found,
    pub(crate) active_index: SegmentIndex,
    pub(crate) end_offset: Offset,
    pub(crate) quarantines: BTreeMap<Offset, Quarantine>,
}

/// A segment on the disk.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LocalSegment {
    pub base_offset: Offset,
    pub end: Offset,
    pub size_bytes: u64,
    pub is_active: bool,
    /// Changes when compaction or a truncation replaces the segment. Unique only while the log is open.
    pub(crate) id: u64,
}

/// The start of a batch.
#[derive(Copy, Clone, Debug)]
pub(super) struct BatchLocation {
    pub(super) base_offset: Offset,
    pub(super) segment_id: u64,
    pub(super) position: u64,
}

impl Segments {
    /// `before` are the segments of the same log before a truncation.
    pub(crate) fn new(
        dir: &Arc<Path>,
        found: FoundSegments,
        index_interval_bytes: u32,
        before: Option<&Segments>,
    ) -> Segments {
        let mut last_id = before.map_or(0, |before| before.last_id);
        let mut segment = |found: &Found| {
            last_id += 1;
            Segment::new(dir.clone(), last_id, found.base_offset, found.size_bytes)
        };
        let mut closed = ClosedSegments::default();
        for found in &found.closed {
            closed.insert(segment(found));
        }
        Segments {
            closed,
            active: ActiveSegment::new(segment(&found.active), found.active_index),
            end_offset: found.end_offset,
            quarantines: found.quarantines,
            index_interval_bytes,
            last_id,
            memos: ReadMemos::default(),
        }
    }

    pub(crate) fn dir(&self) -> &Arc<Path> {
        &self.active.segment.dir
    }

    /// Offset of the next record.
    pub(crate) fn end_offset(&self) -> Offset {
        self.end_offset
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.closed.size_bytes() + self.active.size_bytes
    }

    /// The closed segments by their base offsets.
    pub(crate) fn closed(&self) -> &BTreeMap<Offset, Segment> {
        &self.closed
    }

    /// The bad ranges of closed segments.
    pub(crate) fn quarantines(&self) -> &BTreeMap<Offset, Quarantine> {
        &self.quarantines
    }

    /// All segments from the base offset `first` on. The last one is active, and may be empty.
    pub(crate) fn starting_at(&self, first: Offset) -> impl Iterator<Item = LocalSegment> {
        let closed = self.closed.range(first..).map(|(_, segment)| segment);
        closed.chain([&*self.active]).map(|segment| LocalSegment {
            base_offset: segment.base_offset,
            end: self.end_of(segment.base_offset),
            size_bytes: segment.size_bytes,
            is_active: segment.id == self.active.id,
            id: segment.id,
        })
    }

    pub(crate) fn list(&self) -> Vec<LocalSegment> {
        self.starting_at(Offset::ZERO).collect()
    }

    pub(crate) fn get(&self, base_offset: Offset) -> Option<&Segment> {
        match base_offset == self.active.base_offset {
            true => Some(&self.active),
            false => self.closed.get(&base_offset),
        }
    }

    /// May close the files of the least recently used segment.
    pub(crate) fn get_mut(&mut self, base_offset: Offset) -> Option<&mut Segment> {
        match base_offset == self.active.base_offset {
            true => Some(&mut self.active.segment),
            false => self.closed.get_mut(&base_offset),
        }
    }

    /// Whether the segment at `base_offset` is still the one with this id.
    pub(crate) fn has(&self, base_offset: Offset, id: u64) -> bool {
        self.get(base_offset).is_some_and(|segment| segment.id == id)
    }

    /// The base offset of the next segment. For the active one, the end of the log.
    pub(crate) fn end_of(&self, base_offset: Offset) -> Offset {
        if base_offset == self.active.base_offset {
            return self.end_offset;
        }
        let next = self.closed.range(base_offset.next()..).next();
        next.map_or(self.active.base_offset, |(base, _)| *base)
    }

    /// Base offset of the last segment that begins at or before `offset`, or of the first segment of all.
    pub(crate) fn floor(&self, offset: Offset) -> Offset {
        if offset >= self.active.base_offset {
            return self.active.base_offset;
        }
        let floor = self.closed.range(..=offset).next_back();
        let floor = floor.or_else(|| self.closed.first_key_value());
        floor.map_or(self.active.base_offset, |(base, _)| *base)
    }

    /// Bytes of a segment that are in its file.
    pub(crate) fn readable_bytes(&self, base_offset: Offset) -> u64 {
        if base_offset == self.active.base_offset {
            return self.active.tail.written();
        }
        self.closed
            .get(&base_offset)
            .map_or(0, |segment| segment.size_bytes)
    }

    /// The start of the first batch of one segment that ends at or after `from`.
    pub(super) fn locate_in(
        &mut self,
        base_offset: Offset,
        from: Offset,
        read_from: ReadFrom,
    ) -> Result<Option<BatchLocation>, ScanError> {
        let interval_bytes = self.index_interval_bytes;
        let (segment_id, batch) = if base_offset == self.active.base_offset {
            let floor =
                relative(base_offset, from).and_then(|offset| self.active.index.offsets.floor(offset));
            let position = self.active_floor(floor, read_from)?;
            let end = self.active.tail.written();
            let segment = &mut self.active.segment;
            let found = segment.find_offset(position, end, read_from, from)?;
            (segment.id, found)
        } else {
            let Some(segment) = self.closed.get_mut(&base_offset) else {
                return Ok(None);
            };
            (segment.id, segment.find(interval_bytes, from, read_from)?)
        };
        Ok(batch.map(|batch| BatchLocation {
            base_offset,
            segment_id,
            position: batch.position,
        }))
    }

    /// The latest timestamp of a segment.
    pub(super) fn largest_of(&mut self, base_offset: Offset) -> Result<Option<LargestTimestamp>, ScanError> {
        if base_offset == self.active.base_offset {
            return Ok(Some(self.active.index.largest()));
        }
        let interval_bytes = self.index_interval_bytes;
        match self.closed.get_mut(&base_offset) {
            Some(segment) => segment.largest(interval_bytes).map(Some),
            None => Ok(None),
        }
    }

    /// The latest timestamp of a segment's records. If they have none, the time of the last change of its file, as in
    /// Kafka. A record with a future timestamp keeps its segment until then.
    pub(crate) fn youngest(&mut self, base_offset: Offset) -> Result<Timestamp, ScanError> {
        let largest = match self.largest_of(base_offset) {
            Ok(largest) => largest.map(|largest| largest.timestamp),
            // The time index is missing, and the headers are not readable. Damage must not keep the whole log forever.
            Err(ScanError::Damaged(_)) => None,
            Err(error) => return Err(error),
        };
        if let Some(timestamp) = largest.filter(|timestamp| timestamp.0 >= 0) {
            return Ok(timestamp);
        }
        match self.get_mut(base_offset) {
            Some(segment) => Ok(Timestamp(segment.file()?.modified_ms()?)),
            None => Ok(Timestamp::NONE),
        }
    }

    /// Position at which a search in the active segment begins, according to an index entry. 0, which is always right,
    /// if no batch matches the entry. Entries beyond the written part of the file were made by this process and need no
    /// check.
    fn active_floor(&mut self, entry: Option<IndexEntry>, read_from: ReadFrom) -> io::Result<u64> {
        let Some(entry) = entry else { return Ok(0) };
        let position = u64::from(entry.position);
        if position >= self.active.tail.written() {
            return Ok(position);
        }
        match self.active.segment.confirm(Some(entry), read_from) {
            Err(error) if Absent::of(&error).is_none() => {
                tracing::warn!(dir = %self.dir().display(), position, %error, "an index entry is wrong");
                Ok(0)
            }
            confirmed => confirmed,
        }
    }

    /// The start of a batch at or before `position` in a segment.
    pub(super) fn floor_by_position(
        &mut self,
        base_offset: Offset,
        position: u64,
        read_from: ReadFrom,
    ) -> Result<u64, ScanError> {
        if base_offset == self.active.base_offset {
            let position = u32::try_from(position).unwrap_or(u32::MAX);
            return Ok(self.active_floor(self.active.index.offsets.floor_by_position(position), read_from)?);
        }
        match self.closed.get_mut(&base_offset) {
            Some(segment) => segment.floor_by_position(self.index_interval_bytes, position, read_from),
            None => Ok(0),
        }
    }

    /// Adds a batch that the tail or the file of the active segment has taken.
    pub(crate) fn note_append(&mut self, size_bytes: u64, last_offset: Offset, max_timestamp: Timestamp) {
        let (position, index) = (self.active.size_bytes, &mut self.active.index);
        index.push(
            self.index_interval_bytes,
            position,
            size_bytes,
            last_offset,
            max_timestamp,
        );
        self.active.segment.size_bytes += size_bytes;
        self.end_offset = last_offset.next();
    }

    pub(crate) fn set_index_interval(&mut self, bytes: u32) {
        self.index_interval_bytes = bytes;
    }

    fn new_segment(&mut self, base_offset: Offset, size_bytes: u64, file: File) -> Segment {
        self.last_id += 1;
        Segment::new(self.dir().clone(), self.last_id, base_offset, size_bytes).with_file(file)
    }

    /// Closes the active segment, whose file must have all batches. The next one begins at `base_offset`, in the empty `file`.
    pub(crate) fn roll(&mut self, base_offset: Offset, file: File) -> io::Result<ClosedSync> {
        debug_assert!(base_offset > self.active.base_offset);
        let to_sync = self.active.close()?;
        let mut next = ActiveSegment::new(
            self.new_segment(base_offset, 0, file),
            SegmentIndex::new(base_offset),
        );
        next.tail = self.active.tail.next_segment();
        self.closed
            .insert(std::mem::replace(&mut self.active, next).segment);
        Ok(to_sync)
    }

    /// Removes a closed segment from the list. Its files stay.
    pub(crate) fn remove(&mut self, base_offset: Offset) -> Option<Segment> {
        self.quarantines.remove(&base_offset);
        self.closed.remove(&base_offset)
    }

    /// Adds the result of a compaction, whose files are named `.swap`. Returns its id.
    pub(crate) fn insert_compacted(&mut self, found: &Found, file: File, largest: LargestTimestamp) -> u64 {
        let mut segment = self.new_segment(found.base_offset, found.size_bytes, file);
        segment.largest = largest.timestamp.is_some().then_some(largest);
        segment.suffix = Suffix::Swap;
        self.closed.insert(segment);
        self.last_id
    }

    /// A repair has changed the batches of a closed segment, which now has `size_bytes`.
    pub(crate) fn note_rewritten(&mut self, base_offset: Offset, size_bytes: u64) {
        if let Some(mut segment) = self.closed.remove(&base_offset) {
            segment.rewritten(size_bytes);
            self.closed.insert(segment);
        }
    }

    /// Returns the bad ranges that the closed segment had before.
    pub(crate) fn replace_quarantine(&mut self, base_offset: Offset, found: Quarantine) -> Quarantine {
        match found.is_empty() {
            true => self.quarantines.remove(&base_offset),
            false => self.quarantines.insert(base_offset, found),
        }
        .unwrap_or_default()
    }

    /// Removes the bad ranges that have no bytes. Returns the end of the last one.
    pub(crate) fn forget_gaps(&mut self) -> Option<Offset> {
        let mut ranges = self.quarantines.values().flat_map(Quarantine::ranges);
        let last_end = ranges.rfind(|range| range.is_gap()).map(|last| last.next_offset);
        self.quarantines.retain(|_, quarantine| {
            *quarantine = quarantine.without_gap();
            !quarantine.is_empty()
        });
        last_end
    }

    /// The first bad range with offsets from `start` on.
    pub(crate) fn first_bad_range(&self, start: Offset) -> Option<BadRange> {
        let mut ranges = self.quarantines.values().flat_map(Quarantine::ranges);
        ranges.find(|range| range.next_offset > start).copied()
    }

    /// Closes the files that have not been used for a minute. `is_synced`: the active segment needs no fsync.
    pub(crate) fn release_idle(&mut self, now: Instant, is_synced: bool) {
        let idle_ms = |segment: &Segment| now.saturating_since(segment.last_used()).as_millis();
        self.release_if(|segment| idle_ms(segment) >= IDLE_FILE_MS.into(), is_synced);
    }

    /// Closes the files of the segments that meet the condition. The active one keeps them unless it `is_synced`.
    pub(crate) fn release_if(&mut self, condition: impl Fn(&Segment) -> bool, is_synced: bool) {
        if is_synced && condition(&self.active) {
            self.active.segment.release();
        }
        self.closed.release_if(condition);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a fetch or retention works on the wrong segment, or on one that compaction has replaced.
    #[test]
    fn offsets_lead_to_their_segments_and_ids_never_repeat() {
        let found = |base_offset| Found {
            base_offset: Offset(base_offset),
            size_bytes: 100,
        };
        let load = |before: Option<&Segments>| {
            let found = FoundSegments {
                closed: vec![found(10), found(20)],
                active: found(30),
                active_index: SegmentIndex::new(Offset(30)),
                end_offset: Offset(35),
                quarantines: BTreeMap::new(),
            };
            Segments::new(&Path::new("/log-0").into(), found, 4096, before)
        };
        let mut segments = load(None);
        let floors = [0, 19, 20, 99].map(|offset| segments.floor(Offset(offset)).0);
        assert_eq!(floors, [10, 10, 20, 30]);
        assert!(segments.list().iter().map(|one| one.end.0).eq([20, 30, 35]));
        assert!(!load(Some(&segments)).has(Offset(10), segments.list()[0].id));
        segments.remove(Offset(10));
        segments.note_append(50, Offset(39), Timestamp(1));
        assert_eq!((segments.size_bytes(), segments.end_offset()), (250, Offset(40)));
    }
}
