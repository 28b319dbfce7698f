//! Reads a segment that has bad ranges. It reads only the good stretches, so that a walk from header to header never
//! crosses damage. Slower than reading an intact segment, and rarely needed.

use std::ops::Bound;

use reactor::disk;

use super::read::{Prefer, ReadError};
use super::state::State;
use crate::cache::{ReadSlice, Span};
use crate::format::{
    BadRange, Damage, DamageAt, FileKind, OffsetIndex, SCAN_BYTES, ScanError, Stretch, Window, relative,
};
use crate::segment::{FileSlice, ReadFrom};
use types::Offset;

impl State {
    /// Reads from a segment that has bad ranges. `None` if the read does not reach one. The read must begin within the
    /// log.
    pub(crate) fn read_beside_damage(
        &mut self,
        span: Span,
        read_from: ReadFrom,
    ) -> Option<Result<ReadSlice, ReadError>> {
        if self.quarantines.is_empty() {
            return None;
        }
        let mut from = span.from;
        let mut base_offset = self.floor_segment(from);
        if !self.quarantines.contains_key(&base_offset) {
            // A compacted segment may have no batch after `from`. The read then continues in the next segment.
            let behind = (Bound::Excluded(base_offset), Bound::Unbounded);
            let next = self.closed.range(behind).next().map(|(base, _)| *base)?;
            if !self.quarantines.contains_key(&next) {
                return None;
            }
            match self.locate_in(base_offset, from, read_from) {
                Ok(None) => match self.check_gap(base_offset, from) {
                    Ok(()) => (base_offset, from) = (next, from.max(next)),
                    Err(gap) => return Some(Err(self.read_error(from, gap.into()))),
                },
                Ok(Some(_)) => return None,
                Err(error) => return Some(Err(self.read_error(from, error))),
            }
            if from >= span.below {
                return None;
            }
        }
        let size_bytes = self.closed.get(&base_offset)?.size_bytes;
        let stretch = match self.quarantines.get(&base_offset)?.stretch(from, size_bytes) {
            Ok(stretch) => stretch,
            Err(range) => return Some(Err(self.quarantined(from, range))),
        };
        match self.read_stretch(base_offset, stretch, &Span { from, ..span }) {
            // The segment has no batch after `from`.
            Ok(None) => {
                let from = self.end_of_closed(base_offset);
                Some(self.read(Prefer::Memory, Span { from, ..span }, read_from))
            }
            Ok(Some(slice)) => Some(Ok(slice)),
            Err(error) => Some(Err(self.read_error(from, error))),
        }
    }

    fn quarantined(&self, offset: Offset, range: BadRange) -> ReadError {
        ReadError::Damaged {
            partition: self.partition.clone(),
            offset,
            damage: DamageAt {
                position: range.position,
                damage: Damage::Quarantined {
                    end: range.end,
                    next_offset: range.next_offset,
                },
            },
        }
    }

    fn read_stretch(
        &mut self,
        base_offset: Offset,
        stretch: Stretch,
        span: &Span,
    ) -> Result<Option<ReadSlice>, ScanError> {
        let Span { from, below, .. } = *span;
        let segment_end = self.end_of_closed(base_offset);
        let dir = self.dir.clone();
        let Some(segment) = self.closed.get_mut(&base_offset) else {
            return Ok(None);
        };
        // The index is not rebuilt here, because that would read through the damage. If it does not help, the search
        // begins at the start of the stretch.
        let entry = disk::read(&segment.path(&dir, FileKind::OffsetIndex))
            .ok()
            .and_then(|bytes| OffsetIndex::parse(&bytes, segment.size_bytes).ok())
            .and_then(|index| index.floor(relative(base_offset, from)?))
            .filter(|entry| (stretch.start..stretch.end).contains(&entry.position.into()));
        let file = segment.file(&dir)?;
        let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
        let mut start = stretch.start;
        if let Some(entry) = entry
            && let Ok(Some(batch)) = window.header(entry.position.into())
            && relative(base_offset, batch.header.last_offset()) == Some(entry.relative_offset)
        {
            start = batch.position;
        }
        let Some(first) = window.find_offset(base_offset, start, from)? else {
            return Ok(None);
        };
        let mut slice = ReadSlice {
            pieces: Vec::new(),
            bytes: 0,
            next_offset: from,
        };
        let mut end = first.position;
        while let Some(batch) = window.header(end)? {
            let bytes = batch.end() - first.position;
            if batch.header.last_offset() >= below || !span.allows(bytes, slice.bytes == 0) {
                break;
            }
            slice.bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
            slice.next_offset = batch.header.next_offset();
            end = batch.end();
        }
        if slice.bytes > 0 {
            if stretch.is_last && end == stretch.end && below >= segment_end {
                slice.next_offset = segment_end;
            }
            let batches = FileSlice {
                positions: first.position..end,
                segment: base_offset,
                offsets: from..slice.next_offset.min(segment_end),
            };
            slice.pieces = vec![batches.into_chunk(file, &self.integrity.failed_check)?];
        }
        Ok(Some(slice))
    }
}
