//! Reads records that memory lacks: turns an offset into a slice of a segment file.
//!
//! A sequential consumer needs no index lookup, because the log remembers where its last read ended. A read that takes
//! all available bytes needs no batch header. Other reads cost one index search, and a scan of at most
//! `index.interval.bytes` and one batch. The scan finds the start after a seek, or the end if `max_bytes` limits the
//! answer.
//!
//! No checksum covers the base offset of a batch, so a read compares the headers that it sees with their neighbours. The
//! others are checked while the slice is sent (`slice_check`).

pub(super) mod quarantined;
pub(super) mod read_from;
mod slice_check;
pub(super) mod time_lookup;

use super::list::{BatchLocation, Segments};
use crate::cache::{ReadSlice, Span};
use crate::format::{BatchAt, Damage, DamageAt, SCAN_BYTES, ScanError, Window, damaged};
use read_from::{ReadFrom, Within};
use slice_check::{FailedCheck, FileSlice};
use types::Offset;

/// An offset, and the batch at which to read it.
#[derive(Copy, Clone, Debug)]
struct Memo {
    offset: Offset,
    location: BatchLocation,
}

/// Readers remembered per log. Each read of a further consumer costs an index search.
const MEMOS_MAX: usize = 8;
/// From further away, an index search costs fewer reads than a walk over the headers.
const NEAR_END_BYTES: u64 = 64 << 10;

/// The ends of the last reads, the last bound, and the last failed check.
#[derive(Debug, Default)]
pub(super) struct ReadMemos {
    ends: [Option<Memo>; MEMOS_MAX],
    next: usize,
    bound: Option<Bound>,
    failed_check: FailedCheck,
}

/// The end of the batches below an offset.
#[derive(Copy, Clone, Debug)]
struct Bound {
    below: Offset,
    location: BatchLocation,
    /// Offset at which a reader that stopped here continues. Less than `below` if `below` is inside a batch.
    next_offset: Offset,
}

impl ReadMemos {
    fn take(&mut self, from: Offset) -> Option<BatchLocation> {
        let is_wanted = |memo: &mut Memo| memo.offset == from;
        let memo = self.ends.iter_mut().find_map(|memo| memo.take_if(is_wanted))?;
        Some(memo.location)
    }

    fn put(&mut self, offset: Offset, location: BatchLocation) {
        let free = self.ends.iter().position(Option::is_none).unwrap_or(self.next);
        self.ends[free] = Some(Memo { offset, location });
        self.next = (free + 1) % MEMOS_MAX;
    }
}

/// One read from the files of a log.
pub(crate) struct FileRead<'s> {
    pub(crate) segments: &'s mut Segments,
    pub(crate) read_from: ReadFrom,
    /// A batch must end at each base offset from this one on. Otherwise records are lost.
    pub(crate) no_gaps_from: Option<Offset>,
}

impl FileRead<'_> {
    /// `None` if no file has a batch at or after the start of the span.
    pub(crate) fn slice(&mut self, span: &Span) -> Result<Option<ReadSlice>, ScanError> {
        let Some(start) = self.locate(span.from)? else {
            return Ok(None);
        };
        let slice = self.slice_from(start, span);
        if slice.is_err() {
            self.segments.memos.put(span.from, start);
        }
        slice.map(Some)
    }

    fn slice_from(&mut self, start: BatchLocation, span: &Span) -> Result<ReadSlice, ScanError> {
        let from = span.from;
        let (end, next_offset, limit_offset) = match self.cut_far_behind(start, span)? {
            Some((end, next_offset)) => (end, next_offset, span.below),
            None => {
                let (limit, limit_offset) = self.limit(start.base_offset, span.below)?;
                let available = limit.saturating_sub(start.position);
                if available == 0 {
                    self.segments.memos.put(from, start);
                    return Ok(ReadSlice::empty(from));
                }
                let cut = match available <= u64::from(span.max_bytes) {
                    true => Some((limit, limit_offset)),
                    false => self.cut(start, limit, span)?,
                };
                let Some((end, next_offset)) = cut else {
                    return Ok(ReadSlice::empty(from));
                };
                (end, next_offset, limit_offset)
            }
        };
        self.segments.memos.put(
            next_offset,
            BatchLocation {
                position: end,
                ..start
            },
        );
        let bytes = u32::try_from(end - start.position).map_err(|_| damaged("a segment above 4 GiB"))?;
        let Some(segment) = self.segments.get_mut(start.base_offset) else {
            return Ok(ReadSlice::empty(from));
        };
        let file = segment.file()?;
        let slice = FileSlice {
            positions: start.position..end,
            segment: start.base_offset,
            // If a header has given `next_offset`, it may be the raised one.
            offsets: from..next_offset.min(limit_offset),
        };
        let piece = slice.into_chunk(file, &self.segments.memos.failed_check)?;
        Ok(ReadSlice {
            pieces: vec![piece],
            bytes,
            next_offset,
        })
    }

    /// The end of an answer far from the end of the active segment. Such a reader need not find the high watermark: that moves with every
    /// commit, and after a direct write only the disk has its header.
    fn cut_far_behind(
        &mut self,
        start: BatchLocation,
        span: &Span,
    ) -> Result<Option<(u64, Offset)>, ScanError> {
        let size_bytes = self.segments.active.tail.written();
        let far_from = start.position + u64::from(span.max_bytes) + NEAR_END_BYTES;
        if start.base_offset != self.segments.active.base_offset || size_bytes <= far_from {
            return Ok(None);
        }
        let cut = self.cut(start, size_bytes, span)?;
        Ok(cut.filter(|(_, next_offset)| *next_offset <= span.below))
    }

    /// The start of the first batch that ends at or after `from`. `None` if there is none.
    fn locate(&mut self, from: Offset) -> Result<Option<BatchLocation>, ScanError> {
        if let Some(location) = self.segments.memos.take(from)
            && self.segments.has(location.base_offset, location.segment_id)
            && location.position < self.segments.readable_bytes(location.base_offset)
        {
            return Ok(Some(location));
        }
        let mut base_offset = self.segments.floor(from);
        loop {
            if let Some(location) = self.segments.locate_in(base_offset, from, self.read_from)? {
                return Ok(Some(location));
            }
            if base_offset == self.segments.active.base_offset {
                return Ok(None);
            }
            self.check_gap(base_offset, from)?;
            base_offset = self.segments.end_of(base_offset);
        }
    }

    /// The position at which reads of a segment stop: after its last batch that is completely below `below`. Also
    /// returns the offset at which the next read continues.
    fn limit(&mut self, base_offset: Offset, below: Offset) -> Result<(u64, Offset), ScanError> {
        let size_bytes = self.segments.readable_bytes(base_offset);
        let Some(segment_id) = self.segments.get(base_offset).map(|segment| segment.id) else {
            return Ok((0, base_offset));
        };
        let segment_end = self.segments.end_of(base_offset);
        if below >= segment_end {
            return Ok((size_bytes, segment_end));
        }
        let known = self.segments.memos.bound.filter(|bound| {
            bound.location.segment_id == segment_id
                && bound.below <= below
                && bound.location.position <= size_bytes
        });
        if let Some(bound) = known
            && bound.below == below
        {
            return Ok((bound.location.position, bound.next_offset));
        }
        // The bound advances with every commit, so the new one is only a few headers further, unless the readers have paused.
        let from = match known.filter(|bound| size_bytes - bound.location.position <= NEAR_END_BYTES) {
            Some(bound) => bound.location.position,
            None => self
                .segments
                .locate_in(base_offset, below, self.read_from)?
                .map_or(size_bytes, |location| location.position),
        };
        let Some(segment) = self.segments.get_mut(base_offset) else {
            return Ok((0, base_offset));
        };
        let wanted = |batch: &BatchAt| batch.header.last_offset() >= below;
        let found = segment.find_from(from, size_bytes, self.read_from, wanted)?;
        if let Some(batch) = found {
            batch.check_within(&(base_offset..segment_end))?;
        }
        let position = found.map_or(size_bytes, |batch| batch.position);
        let next_offset = found.map_or(below, |batch| batch.header.base_offset().min(below));
        let location = BatchLocation {
            base_offset,
            segment_id,
            position,
        };
        self.segments.memos.bound = Some(Bound {
            below,
            location,
            next_offset,
        });
        Ok((position, next_offset))
    }

    /// The end of an answer of at most `max_bytes`: after the last batch that fits. `None` if the first batch does not
    /// fit and the reader does not require one.
    fn cut(
        &mut self,
        start: BatchLocation,
        limit: u64,
        span: &Span,
    ) -> Result<Option<(u64, Offset)>, ScanError> {
        let target = start.position + u64::from(span.max_bytes);
        let floor = self
            .segments
            .floor_by_position(start.base_offset, target, self.read_from)?;
        let Some(segment) = self.segments.get_mut(start.base_offset) else {
            return Ok(None);
        };
        let file = &segment.file()?;
        let within = Within {
            file,
            read_from: self.read_from,
        };
        let mut window = Window::new(&within, limit, SCAN_BYTES);
        let mut end = floor.max(start.position);
        let mut next_offset = None;
        while let Some(batch) = window.header(end)? {
            batch.check_follows(next_offset.unwrap_or(start.base_offset))?;
            let is_first = batch.position == start.position;
            if !span.allows(batch.end() - start.position, is_first) {
                // the index may point to this batch; then its header gives the offset of the next read
                next_offset.get_or_insert(batch.header.base_offset());
                break;
            }
            end = batch.end();
            next_offset = Some(batch.header.next_offset());
        }
        Ok(next_offset
            .filter(|_| end > start.position)
            .map(|next_offset| (end, next_offset)))
    }

    /// Fails if a read would skip the offsets from `from` to the end of this closed segment, which has no batch for them.
    fn check_gap(&self, base_offset: Offset, from: Offset) -> Result<(), DamageAt> {
        let found = self.segments.end_of(base_offset);
        if from >= found || self.no_gaps_from.is_none_or(|first| found < first) {
            return Ok(());
        }
        let (expected, position) = (from, self.segments.readable_bytes(base_offset));
        Err(Damage::Gap { expected, found }.at(position))
    }
}
