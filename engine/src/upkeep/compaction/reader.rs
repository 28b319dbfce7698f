//! Reads a whole segment, batch by batch, and verifies each CRC: a damaged batch must not get a new CRC.
//!
//! It also checks the offsets. A raised one would make an old value replace the newer ones, and a merge would hide a lost segment.

use reactor::File;

use super::{CompactError, Source};
use crate::batch::{Batch, HEADER_BYTES};
use crate::format::{BULK_BYTES, BatchAt, Damage, ScanError, Window};
use crate::segment::{OnceRead, read_batch};
use types::Offset;

/// A segment that is read once. Reading it leaves no new pages in the page cache.
pub(super) struct Opened {
    file: OnceRead,
    size_bytes: u64,
}

impl Opened {
    pub(super) fn new(source: &Source) -> std::io::Result<Opened> {
        Ok(Opened {
            file: OnceRead(File::open_once(&source.path)?),
            size_bytes: source.size_bytes,
        })
    }

    pub(super) fn reader(&self) -> Reader<'_> {
        Reader {
            file: &self.file.0,
            window: Window::new(&self.file, self.size_bytes, BULK_BYTES),
            large: Vec::new(),
        }
    }
}

/// Reads an opened segment from batch to batch.
pub(super) struct Reader<'o> {
    file: &'o File,
    window: Window<'o, OnceRead>,
    /// A batch that does not fit into the window.
    large: Vec<u8>,
}

impl Reader<'_> {
    /// The batch at a position, and the position of its end; `None` at the end of the segment.
    pub(super) fn batch(
        &mut self,
        source: &Source,
        position: u64,
    ) -> Result<Option<(Batch<'_>, u64)>, CompactError> {
        let found = self.window.header(position).map_err(|error| source.scan(error))?;
        let Some(found) = found else {
            if position == 0 {
                check_end(source, source.base_offset)?;
            }
            return Ok(None);
        };
        self.check_offsets(source, &found)?;
        let bytes = self.bytes(&found).map_err(|error| source.io(error))?;
        let batch = Batch::only(bytes)
            .and_then(|batch| batch.verify_crc().map(|()| batch))
            .map_err(|error| source.batch(position, error))?;
        Ok(Some((batch, found.end())))
    }

    fn check_offsets(&mut self, source: &Source, batch: &BatchAt) -> Result<(), CompactError> {
        let next_offset = batch.header.next_offset();
        batch
            .check_follows(source.base_offset)
            .and_then(|()| batch.check_within(&(source.base_offset..source.end)))
            .map_err(|damage| source.scan(damage.into()))?;
        match self.header_after(batch).map_err(|error| source.scan(error))? {
            Some(next) => next
                .check_follows(next_offset)
                .map_err(|damage| source.scan(damage.into())),
            None => check_end(source, next_offset),
        }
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
                self.large = read_batch(self.file, found)?;
                Ok(&self.large)
            }
        }
    }
}

/// Fails if the segment has lost batches after `next_offset`, where its last one ends.
fn check_end(source: &Source, next_offset: Offset) -> Result<(), CompactError> {
    if source.must_reach_end && next_offset < source.end {
        let (expected, found) = (next_offset, source.end);
        return Err(source.damaged(source.size_bytes, Damage::Gap { expected, found }));
    }
    Ok(())
}
