//! Checks the base offsets in a slice of a segment while the slice is sent.
//!
//! No checksum covers a batch's base offset, so a consumer accepts a flipped bit there, and skips all records up to the raised offset.
//! The check compares each header with its neighbours. A failure closes the connection, because the response has begun. The log
//! remembers the place, and walks over it before it answers the retry. That reader gets an error, and the segment is verified.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use reactor::{File, Inspect, Inspector, SendChunk};

use crate::batch::{BatchHeader, HEADER_BYTES};
use crate::format::{BatchAt, DamageAt, SCAN_BYTES, ScanError, Window};
use crate::planted::{self, Bug};
use types::Offset;

/// Whole batches of a segment file.
#[derive(Clone, Debug)]
pub(crate) struct FileSlice {
    /// Less than 4 GiB.
    pub(super) positions: Range<u64>,
    /// No batch begins before the segment's base offset.
    pub(crate) segment: Offset,
    /// Each batch ends within these offsets.
    pub(crate) offsets: Range<Offset>,
}

/// The offset at which the last check of a log's slices has failed. The shard of the connection sets it.
#[derive(Clone, Debug)]
pub(crate) struct FailedCheck(Arc<AtomicI64>);

impl Default for FailedCheck {
    fn default() -> FailedCheck {
        FailedCheck(Arc::new(Offset::NONE.0.into()))
    }
}

impl FileSlice {
    /// Waits for the disk if an earlier check has failed within the slice.
    pub(super) fn into_chunk(self, file: File, failed: &FailedCheck) -> Result<SendChunk, ScanError> {
        let Range { start, end } = self.positions;
        let check = SliceCheck {
            expected: self.segment,
            slice: self,
            header: [0; HEADER_BYTES],
            header_bytes: 0,
            failed: failed.clone(),
        };
        if check.slice.offsets.contains(&Offset(failed.0.load(Relaxed))) {
            check.clone().walk(&file)?;
            failed.0.store(Offset::NONE.0, Relaxed);
        }
        let inspector = match planted::is(Bug::SentOffsetsNotChecked) {
            true => Inspector::NONE,
            false => Inspector::new(check),
        };
        Ok(SendChunk::File {
            file,
            offset: start,
            len: (end - start) as u32,
            inspector,
        })
    }
}

#[derive(Clone, Debug)]
struct SliceCheck {
    /// The part of the slice that begins at the next batch.
    slice: FileSlice,
    /// The offset after the previous batch.
    expected: Offset,
    /// A header may arrive in parts.
    header: [u8; HEADER_BYTES],
    header_bytes: usize,
    failed: FailedCheck,
}

impl SliceCheck {
    fn walk(mut self, file: &File) -> Result<(), ScanError> {
        let mut window = Window::new(file, self.slice.positions.end, SCAN_BYTES);
        while let Some(batch) = window.header(self.slice.positions.start)? {
            self.pass(&batch)?;
        }
        Ok(())
    }

    fn pass_header(&mut self, header: BatchHeader) -> Result<(), DamageAt> {
        let Range { start: position, end } = self.slice.positions;
        self.pass(&BatchAt::new(header, position, end - position)?)
    }

    /// Checks the next batch, and moves behind it.
    fn pass(&mut self, batch: &BatchAt) -> Result<(), DamageAt> {
        let header = &batch.header;
        let offsets = &self.slice.offsets;
        // The first batch may begin before the reader's offset, but must reach it.
        let ends_early = header.last_offset() < offsets.start;
        batch.check_follows(if ends_early { offsets.start } else { self.expected })?;
        batch.check_within(&(self.slice.segment..offsets.end))?;
        (self.slice.positions.start, self.expected) = (batch.end(), header.next_offset());
        Ok(())
    }
}

impl Inspect for SliceCheck {
    fn wanted(&self) -> u64 {
        self.slice.positions.start + self.header_bytes as u64
    }

    fn inspect(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        let missing = self.header.get_mut(self.header_bytes..).unwrap_or_default();
        self.header_bytes += io::Read::read(&mut bytes, missing)?;
        let arrived = self.header.get(..self.header_bytes);
        let Some(&header) = arrived.and_then(BatchHeader::peek) else {
            return Ok(());
        };
        self.header_bytes = 0;
        self.pass_header(header).map_err(|damage| {
            // Within this slice, so that no read of an intact neighbour clears the failure.
            let Range { start, end } = self.slice.offsets;
            let offset = self.expected.min(end.saturating_add(-1)).max(start);
            self.failed.0.store(offset.0, Relaxed);
            ScanError::from(damage).into_io()
        })
    }

    fn boxed_clone(&self) -> Box<dyn Inspect> {
        Box::new(self.clone())
    }
}
