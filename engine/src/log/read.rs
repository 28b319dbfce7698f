//! Reads a log: turns an offset into batches in memory, or into a slice of a segment file.
//!
//! The tail cache answers consumers at the end of the log. Others read the segment file, and get the batches that
//! it lacks from the tail cache.
//!
//! A sequential consumer needs no index lookup, because the log remembers where its last read ended. A read that takes
//! all available bytes needs no batch header. Other reads cost one index search, and a scan of at most
//! `index.interval.bytes` and one batch. The scan finds the start after a seek, or the end if `max_bytes` limits the
//! answer.
//!
//! No checksum covers the base offset of a batch, so a read compares the headers that it sees with their neighbours. The
//! others are checked while the slice is sent (`super::slice_check`).

use std::io;
use std::sync::Arc;

use thiserror::Error;

use super::fault::DiskFault;
use super::state::State;
use crate::cache::{ReadSlice, Span};
use crate::format::{BatchAt, DamageAt, SCAN_BYTES, ScanError, Window, relative};
use crate::segment::{Absent, FileSlice, ReadFrom, Within};
use types::Offset;

/// Where a reader gets the batches that are both in memory and in a segment's file.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Prefer {
    Memory,
    /// A slice of a file keeps no memory while it waits to be sent.
    File,
}

#[derive(Clone, Debug, Error)]
pub enum ReadError {
    #[error(transparent)]
    Offline(#[from] DiskFault),
    #[error("{partition}: offset {found} is outside of the log, which has {start} to {end}")]
    OffsetOutOfRange {
        partition: Arc<str>,
        start: Offset,
        end: Offset,
        found: Offset,
    },
    /// The offset is in the log, but only the bucket has it.
    #[error("{partition}: offset {found} is in tiered storage; the local log starts at {local_start}")]
    Remote {
        partition: Arc<str>,
        local_start: Offset,
        found: Offset,
    },
    /// A closed segment is damaged. The rest of the log is still readable.
    #[error("{partition} at offset {offset}: {damage}")]
    Damaged {
        partition: Arc<str>,
        offset: Offset,
        damage: DamageAt,
    },
    /// Only [`Log::read_within`](super::Log::read_within) returns this.
    #[error(transparent)]
    Absent(Absent),
    #[error("{partition} at offset {offset}: {source}")]
    Io {
        partition: Arc<str>,
        offset: Offset,
        source: Arc<io::Error>,
    },
}

/// The start of a batch.
#[derive(Copy, Clone, Debug)]
pub(crate) struct BatchLocation {
    pub(crate) base_offset: Offset,
    pub(crate) segment_id: u64,
    pub(crate) position: u64,
}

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

/// The ends of the last reads, and the last bound.
#[derive(Debug, Default)]
pub(crate) struct ReadMemos {
    ends: [Option<Memo>; MEMOS_MAX],
    next: usize,
    bound: Option<Bound>,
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
        self.ends
            .iter_mut()
            .find(|memo| memo.is_some_and(|memo| memo.offset == from))
            .and_then(Option::take)
            .map(|memo| memo.location)
    }

    fn put(&mut self, offset: Offset, location: BatchLocation) {
        let memo = Some(Memo { offset, location });
        let free = self.ends.iter().position(Option::is_none).unwrap_or(self.next);
        if let Some(slot) = self.ends.get_mut(free) {
            *slot = memo;
        }
        self.next = (free + 1) % MEMOS_MAX;
    }
}

impl State {
    /// Returns whole batches of one segment, of the tail cache, or of both.
    pub(crate) fn read(
        &mut self,
        prefer: Prefer,
        span: Span,
        read_from: ReadFrom,
    ) -> Result<ReadSlice, ReadError> {
        self.check_online()?;
        let from = span.from;
        if from < self.local_start || from > self.end_offset {
            if (self.log_start..self.local_start).contains(&from) {
                return Err(self.remote_error(from));
            }
            return Err(ReadError::OffsetOutOfRange {
                partition: self.partition.clone(),
                start: self.log_start,
                end: self.end_offset,
                found: from,
            });
        }
        let below = span.below.min(self.end_offset);
        let span = Span { below, ..span };
        if from >= below || (span.max_bytes == 0 && !span.at_least_one) {
            return Ok(ReadSlice::empty(from));
        }
        let is_written = || {
            self.active
                .tail
                .first_unwritten_offset()
                .is_none_or(|first| from < first)
        };
        let skips_tail = prefer == Prefer::File && is_written();
        if !skips_tail && let Some(slice) = self.slice_of_tail(&span) {
            return Ok(slice);
        }
        // `from` is before the batches that the file lacks, so the rest of the span is not empty.
        let unwritten = self.active.tail.first_unwritten_offset();
        let below = unwritten.map_or(below, |unwritten| below.min(unwritten));
        let written = Span { below, ..span };
        if let Some(read) = self.read_beside_damage(written, read_from) {
            return read;
        }
        let slice = self.slice(&written, read_from);
        let Some(mut slice) = slice.map_err(|error| self.read_error(from, error))? else {
            // Compaction has left a gap from `from` to the end of the files. The next batch may be only in memory.
            let after_gap = unwritten.and_then(|from| self.slice_of_tail(&Span { from, ..span }));
            let after_gap = after_gap.filter(|slice| slice.bytes > 0);
            return Ok(after_gap.unwrap_or_else(|| ReadSlice::empty(from)));
        };
        self.count_read(slice.bytes, false);
        if unwritten == Some(slice.next_offset) {
            self.add_unwritten(&mut slice, &span);
        }
        Ok(slice)
    }

    /// `None` if the span begins before the tail cache.
    fn slice_of_tail(&self, span: &Span) -> Option<ReadSlice> {
        let tail = self.active.tail.slice(span)?;
        self.count_read(tail.bytes, true);
        Some(tail)
    }

    /// Continues a slice that ends with the file, as far as the span allows. Otherwise a fetch would end before the high
    /// watermark although more fits, and might wait for `min.bytes` that the log already has.
    fn add_unwritten(&self, slice: &mut ReadSlice, span: &Span) {
        let rest = Span {
            from: slice.next_offset,
            max_bytes: span.max_bytes.saturating_sub(slice.bytes),
            below: span.below,
            at_least_one: false,
        };
        let Some(tail) = self.slice_of_tail(&rest) else {
            return;
        };
        slice.pieces.extend(tail.pieces);
        slice.bytes += tail.bytes;
        slice.next_offset = tail.next_offset;
    }

    fn count_read(&self, bytes: u32, is_from_memory: bool) {
        if let Some(port) = &self.journal {
            port.journal.cache().count_read(bytes, is_from_memory);
        }
    }

    pub(crate) fn read_error(&mut self, offset: Offset, error: ScanError) -> ReadError {
        let partition = self.partition.clone();
        if error.is_of_file() {
            self.suspect(offset);
        }
        match error {
            ScanError::Damaged(damage) => ReadError::Damaged {
                partition,
                offset,
                damage,
            },
            ScanError::Io(source) => match Absent::of(&source) {
                Some(absent) => ReadError::Absent(absent.clone()),
                None => ReadError::Io {
                    partition,
                    offset,
                    source: Arc::new(source),
                },
            },
        }
    }

    /// `None` if no file has a batch at or after the start of the span.
    fn slice(&mut self, span: &Span, read_from: ReadFrom) -> Result<Option<ReadSlice>, ScanError> {
        let Some(start) = self.locate(span.from, read_from)? else {
            return Ok(None);
        };
        let slice = self.slice_from(start, span, read_from);
        if slice.is_err() {
            self.memos.put(span.from, start);
        }
        slice.map(Some)
    }

    fn slice_from(
        &mut self,
        start: BatchLocation,
        span: &Span,
        read_from: ReadFrom,
    ) -> Result<ReadSlice, ScanError> {
        let from = span.from;
        let (end, next_offset, limit_offset) = match self.cut_far_behind(start, span, read_from)? {
            Some((end, next_offset)) => (end, next_offset, span.below),
            None => {
                let (limit, limit_offset) = self.limit(start.base_offset, span.below, read_from)?;
                let available = limit.saturating_sub(start.position);
                if available == 0 {
                    self.memos.put(from, start);
                    return Ok(ReadSlice::empty(from));
                }
                let cut = match available <= u64::from(span.max_bytes) {
                    true => Some((limit, limit_offset)),
                    false => self.cut(start, limit, span, read_from)?,
                };
                let Some((end, next_offset)) = cut else {
                    return Ok(ReadSlice::empty(from));
                };
                (end, next_offset, limit_offset)
            }
        };
        self.memos.put(
            next_offset,
            BatchLocation {
                position: end,
                ..start
            },
        );
        let bytes = u32::try_from(end - start.position)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "a segment above 4 GiB"))?;
        // The record cache keeps the next records for this reader. Without it, only the page cache can.
        if start.base_offset == self.active.segment.base_offset && self.cache_for_readers().is_none() {
            self.active.read_behind_tail = Some(reactor::now());
        }
        let Some((segment, dir)) = self.segment_mut(start.base_offset) else {
            return Ok(ReadSlice::empty(from));
        };
        let file = segment.file(dir)?;
        let slice = FileSlice {
            positions: start.position..end,
            segment: start.base_offset,
            // If a header has given `next_offset`, it may be the raised one.
            offsets: from..next_offset.min(limit_offset),
        };
        let piece = slice.into_chunk(file, &self.integrity.failed_check)?;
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
        read_from: ReadFrom,
    ) -> Result<Option<(u64, Offset)>, ScanError> {
        let size_bytes = self.active.tail.written();
        let far_from = start.position + u64::from(span.max_bytes) + NEAR_END_BYTES;
        if start.base_offset != self.active.segment.base_offset || size_bytes <= far_from {
            return Ok(None);
        }
        let cut = self.cut(start, size_bytes, span, read_from)?;
        Ok(cut.filter(|(_, next_offset)| *next_offset <= span.below))
    }

    /// Bytes of a segment that are in its file.
    pub(crate) fn readable_bytes(&self, base_offset: Offset) -> u64 {
        if base_offset == self.active.segment.base_offset {
            return self.active.tail.written();
        }
        self.closed
            .get(&base_offset)
            .map_or(0, |segment| segment.size_bytes)
    }

    pub(crate) fn segment_id(&self, base_offset: Offset) -> Option<u64> {
        if base_offset == self.active.segment.base_offset {
            return Some(self.active.segment.id);
        }
        self.closed.get(&base_offset).map(|segment| segment.id)
    }

    /// The start of the first batch that ends at or after `from`. `None` if there is none.
    pub(crate) fn locate(
        &mut self,
        from: Offset,
        read_from: ReadFrom,
    ) -> Result<Option<BatchLocation>, ScanError> {
        if let Some(location) = self.memos.take(from)
            && self.segment_id(location.base_offset) == Some(location.segment_id)
            && location.position < self.readable_bytes(location.base_offset)
        {
            return Ok(Some(location));
        }
        let mut base_offset = self.floor_segment(from);
        loop {
            if let Some(location) = self.locate_in(base_offset, from, read_from)? {
                return Ok(Some(location));
            }
            if base_offset == self.active.segment.base_offset {
                return Ok(None);
            }
            self.check_gap(base_offset, from)?;
            base_offset = self.end_of_closed(base_offset);
        }
    }

    /// Base offset of the last segment that begins at or before `offset`, or of the first segment of all.
    pub(crate) fn floor_segment(&self, offset: Offset) -> Offset {
        if offset >= self.active.segment.base_offset {
            return self.active.segment.base_offset;
        }
        let floor = self
            .closed
            .range(..=offset)
            .next_back()
            .or_else(|| self.closed.iter().next());
        floor.map_or(self.active.segment.base_offset, |(base, _)| *base)
    }

    /// Like [`State::locate`], but within one segment.
    pub(crate) fn locate_in(
        &mut self,
        base_offset: Offset,
        from: Offset,
        read_from: ReadFrom,
    ) -> Result<Option<BatchLocation>, ScanError> {
        let interval_bytes = self.config.index_interval_bytes;
        let (segment_id, batch) = if base_offset == self.active.segment.base_offset {
            let floor =
                relative(base_offset, from).and_then(|offset| self.active.index.offsets.floor(offset));
            let position = self.active_floor(floor, read_from)?;
            let end = self.active.tail.written();
            let segment = &mut self.active.segment;
            let found = segment.find_offset(&self.dir, position, end, read_from, from)?;
            (segment.id, found)
        } else {
            let Some(segment) = self.closed.get_mut(&base_offset) else {
                return Ok(None);
            };
            (
                segment.id,
                segment.find(&self.dir, interval_bytes, from, read_from)?,
            )
        };
        Ok(batch.map(|batch| BatchLocation {
            base_offset,
            segment_id,
            position: batch.position,
        }))
    }

    /// The position at which reads of a segment stop: after its last batch that is completely below `below`. Also
    /// returns the offset at which the next read continues.
    fn limit(
        &mut self,
        base_offset: Offset,
        below: Offset,
        read_from: ReadFrom,
    ) -> Result<(u64, Offset), ScanError> {
        let size_bytes = self.readable_bytes(base_offset);
        let (segment_end, segment_id) = if base_offset == self.active.segment.base_offset {
            (self.end_offset, self.active.segment.id)
        } else {
            let end = self.end_of_closed(base_offset);
            match self.closed.get(&base_offset) {
                Some(segment) => (end, segment.id),
                None => return Ok((0, base_offset)),
            }
        };
        if below >= segment_end {
            return Ok((size_bytes, segment_end));
        }
        let known = self.memos.bound.filter(|bound| {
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
                .locate_in(base_offset, below, read_from)?
                .map_or(size_bytes, |location| location.position),
        };
        let Some((segment, dir)) = self.segment_mut(base_offset) else {
            return Ok((0, base_offset));
        };
        let wanted = |batch: &BatchAt| batch.header.last_offset() >= below;
        let found = segment.find_from(dir, from, size_bytes, read_from, wanted)?;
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
        self.memos.bound = Some(Bound {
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
        read_from: ReadFrom,
    ) -> Result<Option<(u64, Offset)>, ScanError> {
        let interval_bytes = self.config.index_interval_bytes;
        let target = start.position + u64::from(span.max_bytes);
        let floor = if start.base_offset == self.active.segment.base_offset {
            let position = u32::try_from(target).unwrap_or(u32::MAX);
            let floor = self.active.index.offsets.floor_by_position(position);
            self.active_floor(floor, read_from)?
        } else {
            match self.closed.get_mut(&start.base_offset) {
                Some(segment) => segment.floor_by_position(&self.dir, interval_bytes, target, read_from)?,
                None => 0,
            }
        };
        let Some((segment, dir)) = self.segment_mut(start.base_offset) else {
            return Ok(None);
        };
        let file = &segment.file(dir)?;
        let within = Within { file, read_from };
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
}
