//! Reads a whole segment, batch by batch, and verifies each CRC: a damaged batch must not get a new CRC.
//!
//! It also checks the offsets. A raised one would make an old value replace the newer ones, and a merge would hide a lost segment.

use super::{CompactError, Source};
use crate::batch::{Batch, BatchError, HEADER_BYTES};
use crate::format::{BULK_BYTES, BatchAt, Damage, ScanError, Window};
use crate::segment::{OnceRead, read_batch};
use types::Offset;

/// Reads an opened segment from batch to batch.
pub(super) struct Reader<'s> {
    source: &'s Source,
    file: &'s OnceRead,
    window: Window<'s, OnceRead>,
    /// A batch that does not fit into the window.
    large: Vec<u8>,
}

impl<'s> Reader<'s> {
    pub(super) fn new(source: &'s Source, file: &'s OnceRead) -> Reader<'s> {
        Reader {
            source,
            file,
            window: Window::new(file, source.size_bytes, BULK_BYTES),
            large: Vec::new(),
        }
    }

    /// The batch at a position, and the position of its end; `None` at the end of the segment.
    pub(super) fn batch(&mut self, position: u64) -> Result<Option<(Batch<'_>, u64)>, CompactError> {
        let source = self.source;
        let found = self.window.header(position).map_err(|error| source.scan(error))?;
        let Some(found) = found else {
            if position == 0 {
                self.check_end(source.base_offset)
                    .map_err(|error| source.scan(error))?;
            }
            return Ok(None);
        };
        self.check_offsets(&found).map_err(|error| source.scan(error))?;
        let bytes = self.bytes(&found).map_err(|error| source.io(error))?;
        match Batch::only(bytes).and_then(|batch| batch.verify_crc().map(|()| batch)) {
            Ok(batch) => Ok(Some((batch, found.end()))),
            Err(BatchError::Crc { stored, computed }) => {
                Err(source.scan(Damage::Crc { stored, computed }.at(position).into()))
            }
            Err(error) => Err(source.undecodable(position, error)),
        }
    }

    fn check_offsets(&mut self, batch: &BatchAt) -> Result<(), ScanError> {
        batch.check_follows(self.source.base_offset)?;
        batch.check_within(&(self.source.base_offset..self.source.end))?;
        match self.header_after(batch)? {
            Some(next) => Ok(next.check_follows(batch.header.next_offset())?),
            None => self.check_end(batch.header.next_offset()),
        }
    }

    /// Fails if the segment has lost batches after `expected`, where its last one ends.
    fn check_end(&self, expected: Offset) -> Result<(), ScanError> {
        let found = self.source.end;
        if self.source.must_reach_end && expected < found {
            return Err(Damage::Gap { expected, found }.at(self.source.size_bytes).into());
        }
        Ok(())
    }

    fn header_after(&mut self, batch: &BatchAt) -> Result<Option<BatchAt>, ScanError> {
        // The window takes both at once, so that it need not move back for the records.
        let both_bytes = batch.size_bytes as usize + HEADER_BYTES; // a segment has less than 2 GiB
        if both_bytes <= BULK_BYTES {
            self.window.bytes(batch.position, both_bytes)?;
        }
        self.window.header(batch.end())
    }

    fn bytes(&mut self, found: &BatchAt) -> std::io::Result<&[u8]> {
        match usize::try_from(found.size_bytes) {
            Ok(size) if size <= BULK_BYTES => self.window.bytes(found.position, size),
            _ => {
                self.large = read_batch(&self.file.0, found)?;
                Ok(&self.large)
            }
        }
    }
}
