//! Reads a segment that has bad ranges. It reads only the good stretches, so that a walk from header to header never
//! crosses damage. Slower than reading an intact segment, and rarely needed.

use super::FileRead;
use super::slice_check::FileSlice;
use crate::cache::{ReadSlice, Span};
use crate::format::{
    BadRange, Damage, DamageAt, FileKind, OffsetIndex, SCAN_BYTES, ScanError, Stretch, Window, relative,
};
use types::Offset;

/// The result of a read that reaches a segment with bad ranges.
pub(crate) enum BesideDamage {
    Slice(ReadSlice),
    /// The segment has no further batch. The next one begins at this offset.
    ContinuesAt(Offset),
    Quarantined(Offset, DamageAt),
    Failed(Offset, ScanError),
}

impl FileRead<'_> {
    /// `None` if the read reaches no segment with bad ranges. The read must begin within the log.
    pub(crate) fn beside_damage(&mut self, span: Span) -> Option<BesideDamage> {
        let quarantines = self.segments.quarantines();
        if quarantines.is_empty() {
            return None;
        }
        let (mut from, mut base_offset) = (span.from, self.segments.floor(span.from));
        if !quarantines.contains_key(&base_offset) {
            // A compacted segment may have no batch after `from`. The read then continues in the next segment.
            let next = self.segments.end_of(base_offset);
            if !quarantines.contains_key(&next) {
                return None;
            }
            let checked = match self.segments.locate_in(base_offset, from, self.read_from) {
                Ok(Some(_)) => return None,
                Ok(None) => self.check_gap(base_offset, from).map_err(ScanError::from),
                Err(error) => Err(error),
            };
            if let Err(error) = checked {
                return Some(BesideDamage::Failed(from, error));
            }
            (base_offset, from) = (next, from.max(next));
            if from >= span.below {
                return None;
            }
        }
        let size_bytes = self.segments.get(base_offset)?.size_bytes;
        let quarantine = self.segments.quarantines().get(&base_offset)?;
        Some(match quarantine.stretch(from, size_bytes) {
            Ok(stretch) => match self.read_stretch(base_offset, stretch, &Span { from, ..span }) {
                Ok(Some(slice)) => BesideDamage::Slice(slice),
                Ok(None) => BesideDamage::ContinuesAt(self.segments.end_of(base_offset)),
                Err(error) => BesideDamage::Failed(from, error),
            },
            Err(range @ BadRange { end, next_offset, .. }) => {
                BesideDamage::Quarantined(from, Damage::Quarantined { end, next_offset }.at(range.position))
            }
        })
    }

    fn read_stretch(
        &mut self,
        base_offset: Offset,
        stretch: Stretch,
        span: &Span,
    ) -> Result<Option<ReadSlice>, ScanError> {
        let Span { from, below, .. } = *span;
        let segment_end = self.segments.end_of(base_offset);
        let Some(segment) = self.segments.get_mut(base_offset) else {
            return Ok(None);
        };
        // The index is not rebuilt here, because that would read through the damage. If it does not help, the search
        // begins at the start of the stretch.
        let entry = OffsetIndex::read(&segment.path(FileKind::OffsetIndex), segment.size_bytes)
            .and_then(|index| index.floor(relative(base_offset, from)?))
            .filter(|entry| (stretch.start..stretch.end).contains(&entry.position.into()));
        let file = segment.file()?;
        let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
        let mut start = stretch.start;
        if let Some(entry) = entry
            && let Ok(Some(batch)) = window.header(entry.position.into())
            && batch.has_entry(base_offset, entry)
        {
            start = batch.position;
        }
        let Some(first) = window.find_offset(base_offset, start, from)? else {
            return Ok(None);
        };
        let mut slice = ReadSlice::empty(from);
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
            slice.pieces = vec![batches.into_chunk(file, &self.segments.memos.failed_check)?];
        }
        Ok(Some(slice))
    }
}
