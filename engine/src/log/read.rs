//! Reads a log: turns an offset into batches in memory, or into a slice of a segment file.
//!
//! The tail cache answers consumers at the end of the log. Others read the segment file, and get the batches that
//! it lacks from the tail cache. `segment::read` searches the files.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use thiserror::Error;

use super::handle::{Inner, Log};
use super::health::DiskFault;
use super::state::State;
use crate::cache::{AbsentConsumer, CachedLog, ReadSlice, ReaderId, Span};
use crate::format::{AbortedTransaction, DamageAt, ScanError};
use crate::producers::TransactionReader;
use crate::segment::{Absent, BesideDamage, FileRead, ReadFrom, TimeLookup, TimestampOffset};
use types::{Offset, Timestamp};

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

impl Log {
    /// Reads whole batches of one segment and of memory, from the one that holds `from` on. Returns at most `max_bytes`, and only
    /// records below `below` (the high watermark, or the last stable offset). With `at_least_one`, the first batch is
    /// returned even if it alone is larger.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: u32,
        below: Offset,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        self.read_within(ReadFrom::Disk, from, max_bytes, below, at_least_one)
    }

    /// Like [`Log::read`], but `read_from` can forbid waiting for the disk.
    ///
    /// # Errors
    /// [`ReadError::Absent`] if a header or an index entry is not in the page cache: fetch it, then read again.
    pub fn read_within(
        &self,
        read_from: ReadFrom,
        from: Offset,
        max_bytes: u32,
        below: Offset,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        self.read_preferring(Prefer::Memory, read_from, from..below, max_bytes, at_least_one)
    }

    /// [`Log::read_within`] with a choice of the source.
    pub fn read_preferring(
        &self,
        prefer: Prefer,
        read_from: ReadFrom,
        offsets: Range<Offset>,
        max_bytes: u32,
        at_least_one: bool,
    ) -> Result<ReadSlice, ReadError> {
        let span = Span {
            from: offsets.start,
            max_bytes,
            below: offsets.end,
            at_least_one,
        };
        self.state_mut().read(prefer, span, read_from)
    }

    /// The first local record from log start on whose timestamp is not older than `timestamp`.
    pub fn offset_for_timestamp(&self, timestamp: Timestamp) -> Result<Option<TimestampOffset>, ReadError> {
        self.state_mut()
            .look_up(|lookup| lookup.find_timestamp(timestamp))
    }

    /// The first local record with the greatest timestamp.
    pub fn offset_of_max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        self.state_mut().look_up(|lookup| lookup.find_max_timestamp())
    }

    /// The aborted transactions that may have records from `from` up to `below`. A `read_committed` fetch returns them
    /// with its records. Once an index has been checked, only the entries near these offsets are read.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        below: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let state = self.state();
        state.check_online()?;
        let aborted = state.transaction_reader().aborted(from, below);
        aborted.map_err(|source| state.error_at(from, source.into()))
    }

    /// Records that a consumer or follower got the offsets `read`, or waits at the end of the log if there are none. The
    /// log then keeps the records from there on in memory, as far as the shard's record cache has room.
    pub fn note_read(&self, reader: &ReaderId, read: Range<Offset>) {
        let state = &mut *self.state_mut();
        let offsets = state.offsets.local_start()..state.end_offset();
        state
            .recent
            .note_read(&mut state.segments.active.tail, offsets, reader, read);
    }

    /// The consumer to pass to [`Log::expect_consumer`] when this log is closed and opened again.
    pub fn absent_consumer(&self) -> Option<AbsentConsumer> {
        self.state().recent.readers.absent_consumer(reactor::now())
    }

    /// Producers that write in bursts let the log close in between. The next burst must still stay in memory.
    pub fn expect_consumer(&self, consumer: AbsentConsumer) {
        self.state_mut().recent.readers.expect(consumer);
    }

    /// Whether the record cache keeps records of this log that a consumer has yet to read. Closing the log would drop them.
    pub fn has_cached_backlog(&self) -> bool {
        let state = self.state();
        state.recent.has_backlog(state.end_offset())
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
        if from < self.offsets.local_start() || from > self.end_offset() {
            if (self.offsets.log_start()..self.offsets.local_start()).contains(&from) {
                return Err(self.remote_error(from));
            }
            return Err(ReadError::OffsetOutOfRange {
                partition: self.partition.clone(),
                start: self.offsets.log_start(),
                end: self.end_offset(),
                found: from,
            });
        }
        let below = span.below.min(self.end_offset());
        let span = Span { below, ..span };
        if from >= below || (span.max_bytes == 0 && !span.at_least_one) {
            return Ok(ReadSlice::empty(from));
        }
        let is_written = || {
            self.tail()
                .first_unwritten_offset()
                .is_none_or(|first| from < first)
        };
        let skips_tail = prefer == Prefer::File && is_written();
        if !skips_tail && let Some(slice) = self.slice_of_tail(&span) {
            return Ok(slice);
        }
        // `from` is before the batches that the file lacks, so the rest of the span is not empty.
        let unwritten = self.tail().first_unwritten_offset();
        let below = unwritten.map_or(below, |unwritten| below.min(unwritten));
        let written = Span { below, ..span };
        let no_gaps_from = self.no_gaps_from();
        let mut files = FileRead {
            segments: &mut self.segments,
            read_from,
            no_gaps_from,
        };
        let slice = match files.beside_damage(written) {
            None => files.slice(&written),
            Some(BesideDamage::Slice(slice)) => return Ok(slice),
            Some(BesideDamage::ContinuesAt(from)) => {
                return self.read(Prefer::Memory, Span { from, ..written }, read_from);
            }
            Some(BesideDamage::Quarantined(offset, damage)) => {
                return Err(self.error_at(offset, damage.into()));
            }
            Some(BesideDamage::Failed(offset, error)) => return Err(self.read_error(offset, error)),
        };
        let Some(mut slice) = slice.map_err(|error| self.read_error(from, error))? else {
            // Compaction has left a gap from `from` to the end of the files. The next batch may be only in memory.
            let after_gap = unwritten.and_then(|from| self.slice_of_tail(&Span { from, ..span }));
            let after_gap = after_gap.filter(|slice| slice.bytes > 0);
            return Ok(after_gap.unwrap_or_else(|| ReadSlice::empty(from)));
        };
        self.count_read(slice.bytes, false);
        if slice.bytes > 0 && slice.next_offset > self.segments.active.base_offset {
            let cache = self.shard_cache().cloned();
            self.recent.note_file_read(cache.as_ref());
        }
        if unwritten == Some(slice.next_offset) {
            self.add_unwritten(&mut slice, &span);
        }
        Ok(slice)
    }

    /// `None` if the span begins before the tail cache.
    fn slice_of_tail(&self, span: &Span) -> Option<ReadSlice> {
        let tail = self.tail().slice(span)?;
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
            port.cache().count_read(bytes, is_from_memory);
        }
    }

    fn look_up<T>(
        &mut self,
        find: impl FnOnce(&mut TimeLookup<'_>) -> Result<T, ScanError>,
    ) -> Result<T, ReadError> {
        self.check_online()?;
        let log_start = self.offsets.log_start();
        self.write_tail()
            .map_err(|error| self.read_error(log_start, error.into()))?;
        let mut lookup = TimeLookup {
            segments: &mut self.segments,
            log_start,
            damaged: None,
        };
        let found = find(&mut lookup);
        if let Some(base_offset) = lookup.damaged {
            self.suspect(base_offset);
        }
        found.map_err(|error| self.read_error(log_start, error))
    }

    pub(crate) fn transaction_reader(&self) -> TransactionReader<'_> {
        TransactionReader {
            indexes: &self.transactions,
            segments: &self.segments,
            is_truncating: self.flush.is_truncating(),
        }
    }

    /// Asks for a verification of the segment, if its file is not as it was written.
    pub(crate) fn read_error(&mut self, offset: Offset, error: ScanError) -> ReadError {
        if error.is_of_file() {
            self.suspect(offset);
        }
        self.error_at(offset, error)
    }

    fn error_at(&self, offset: Offset, error: ScanError) -> ReadError {
        let partition = self.partition.clone();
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

    pub(crate) fn remote_error(&self, offset: Offset) -> ReadError {
        ReadError::Remote {
            partition: self.partition.clone(),
            local_start: self.offsets.local_start(),
            found: offset,
        }
    }
}

impl CachedLog for Inner {
    fn drop_oldest_chunk(&self) {
        let state = &mut *self.state.borrow_mut();
        state.recent.drop_oldest_chunk(&mut state.segments.active.tail);
    }

    fn drop_unclaimed_chunk(&self) -> bool {
        let state = &mut *self.state.borrow_mut();
        state
            .recent
            .drop_unclaimed_chunk(&mut state.segments.active.tail, state.offsets.local_start())
    }
}
