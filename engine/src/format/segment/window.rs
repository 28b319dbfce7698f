//! Reads a segment piece by piece, through a bounded buffer that moves over it, and from header to header.

use std::io;
use std::ops::Range;

use reactor::File;

use super::damage::{Damage, DamageAt};
use super::offset_index::{IndexEntry, relative};
use crate::batch::crc::crc32c_append;
use crate::batch::{BatchHeader, CRC_START, HEADER_BYTES, MAGIC};
use crate::format::{damaged, is_bad_file};
use types::{Offset, Timestamp};

/// Bytes by position: a file, or a slice in tests and fuzzing.
pub trait ByteSource {
    /// May read less than requested. Returns 0 at or past the end.
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize>;

    /// Reads until `buf` has at least `wanted` bytes, or the source ends. Returns their number.
    fn read_at_least(&self, buf: &mut [u8], position: u64, wanted: usize) -> io::Result<usize> {
        let mut filled = 0;
        while filled < wanted {
            match self.read_at(
                buf.get_mut(filled..).unwrap_or_default(),
                position + filled as u64,
            ) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }
}

impl ByteSource for [u8] {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        let rest = usize::try_from(position).ok().and_then(|at| self.get(at..));
        io::Read::read(&mut rest.unwrap_or_default(), buf)
    }
}

impl ByteSource for File {
    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        File::read_at(self, buf, position)
    }
}

/// Enough for the headers of a few small batches. A scan of large batches wastes little.
pub(crate) const SCAN_BYTES: usize = 4096;
/// For reading whole segments: one system call per MiB.
pub(crate) const BULK_BYTES: usize = 1 << 20;

/// A moving view of the first `end` bytes of a source.
pub(crate) struct Window<'s, S: ByteSource + ?Sized> {
    source: &'s S,
    end: u64,
    buffer: Vec<u8>,
    start: u64,
    filled: usize,
    capacity: usize,
}

impl<'s, S: ByteSource + ?Sized> Window<'s, S> {
    pub(crate) fn new(source: &'s S, end: u64, capacity: usize) -> Self {
        Window {
            source,
            end,
            buffer: Vec::new(),
            start: 0,
            filled: 0,
            capacity,
        }
    }

    /// `wanted` bytes at `position`, or fewer if the window's capacity or the end limits them.
    pub(crate) fn bytes(&mut self, position: u64, wanted: usize) -> io::Result<&[u8]> {
        let left = self.end.saturating_sub(position);
        let wanted = wanted
            .min(self.capacity)
            .min(usize::try_from(left).unwrap_or(usize::MAX));
        let held = position
            .checked_sub(self.start)
            .is_some_and(|skip| skip.saturating_add(wanted as u64) <= self.filled as u64);
        if !held {
            self.fill(position, wanted, left)?;
        }
        let from = (position - self.start) as usize; // within the buffer by now
        let to = (from + wanted).min(self.filled);
        Ok(self.buffer.get(from..to).unwrap_or_default())
    }

    fn fill(&mut self, position: u64, wanted: usize, left: u64) -> io::Result<()> {
        let room = self.capacity.min(usize::try_from(left).unwrap_or(usize::MAX));
        if self.buffer.len() < room {
            // never more than the remaining bytes: clearing a MiB for a short segment costs more than checking it
            self.buffer.resize(room, 0);
        }
        (self.start, self.filled) = (position, 0);
        self.filled = self
            .source
            .read_at_least(&mut self.buffer[..room], position, wanted)?;
        Ok(())
    }

    /// The batch header at `position`, which must be the start of a batch. Checks only the fields needed to find the
    /// next batch. `None` at the end.
    pub(crate) fn header(&mut self, position: u64) -> Result<Option<BatchAt>, ScanError> {
        let remaining = self.end.saturating_sub(position);
        if remaining == 0 {
            return Ok(None);
        }
        let bytes = self.bytes(position, HEADER_BYTES)?;
        let Some(header) = BatchHeader::peek(bytes).copied() else {
            let (expected, found) = (HEADER_BYTES as u64, remaining);
            return Err(Damage::Torn { expected, found }.at(position).into());
        };
        Ok(Some(BatchAt::new(header, position, remaining)?))
    }

    /// The first `wanted` batch from `position` on. Reads headers only.
    pub(crate) fn find(
        &mut self,
        mut position: u64,
        mut wanted: impl FnMut(&BatchAt) -> bool,
    ) -> Result<Option<BatchAt>, ScanError> {
        while let Some(batch) = self.header(position)? {
            if wanted(&batch) {
                return Ok(Some(batch));
            }
            position = batch.end();
        }
        Ok(None)
    }

    /// The first batch from `position` on that ends at or after `from`, in the segment that begins at `base_offset`.
    ///
    /// No checksum covers a batch's base offset. If a flipped bit has lowered it, its offsets would look like a gap of compaction,
    /// and the reader would skip its records. So the search fails if it ends at a batch whose offset falls, or in the gap after it.
    pub(crate) fn find_offset(
        &mut self,
        base_offset: Offset,
        position: u64,
        from: Offset,
    ) -> Result<Option<BatchAt>, ScanError> {
        let (mut expected, mut fallen) = (base_offset, None);
        let batch = self.find(position, |batch| {
            if let Err(damage) = batch.check_follows(expected) {
                fallen = Some(damage);
            } else if batch.header.base_offset() <= from {
                fallen = None;
            }
            expected = batch.header.next_offset();
            batch.header.last_offset() >= from
        })?;
        fallen.map_or(Ok(batch), |damage| Err(damage.into()))
    }

    /// Passes the bytes at these positions to `visit`, in pieces: a corrupt batch that claims 1 GiB must not allocate 1 GiB. Returns the
    /// position after the last byte, which is lower if the source ends early.
    pub(crate) fn each_piece(
        &mut self,
        positions: Range<u64>,
        mut visit: impl FnMut(&[u8]),
    ) -> io::Result<u64> {
        let mut position = positions.start;
        while position < positions.end {
            let wanted = usize::try_from(positions.end - position).unwrap_or(usize::MAX);
            let bytes = self.bytes(position, wanted)?;
            if bytes.is_empty() {
                break;
            }
            visit(bytes);
            position += bytes.len() as u64;
        }
        Ok(position)
    }

    /// Computes the CRC of a batch. Also returns the bytes of the batch that the source has.
    pub(crate) fn crc_of(&mut self, batch: &BatchAt) -> io::Result<(u32, u64)> {
        let (covered, mut crc) = (batch.position + CRC_START as u64..batch.end(), 0);
        let end = self.each_piece(covered, |bytes| crc = crc32c_append(crc, bytes))?;
        Ok((crc, end - batch.position))
    }
}

/// A batch and its position in the segment.
#[derive(Copy, Clone, Debug)]
pub struct BatchAt {
    pub position: u64,
    pub size_bytes: u64,
    pub header: BatchHeader,
}

impl BatchAt {
    /// Fails unless the header is valid, and the batch ends within `remaining` bytes.
    pub(crate) fn new(header: BatchHeader, position: u64, remaining: u64) -> Result<BatchAt, DamageAt> {
        let found = header.size_bytes();
        let damage = match u64::try_from(found) {
            _ if header.magic() != MAGIC => Damage::Magic {
                found: header.magic(),
            },
            Ok(size) if size < HEADER_BYTES as u64 => Damage::Size { found },
            Ok(expected) if expected > remaining => Damage::Torn {
                expected,
                found: remaining,
            },
            Ok(size_bytes) => {
                return Ok(BatchAt {
                    position,
                    size_bytes,
                    header,
                });
            }
            Err(_) => Damage::Size { found },
        };
        Err(damage.at(position))
    }

    /// Checks the offsets against each other, the end of the previous batch, and the reach of the segment's indexes.
    pub(crate) fn check_offsets(&self, base_offset: Offset, expected: Offset) -> Result<(), DamageAt> {
        let found = self.header.last_offset_delta();
        if found < 0 {
            return Err(Damage::OffsetDelta { found }.at(self.position));
        }
        self.check_follows(expected)?;
        self.check_in_reach(base_offset)
    }

    /// Fails if no index of the segment that begins at `base` can name the last offset.
    pub(crate) fn check_in_reach(&self, base: Offset) -> Result<(), DamageAt> {
        let found = self.header.last_offset();
        match relative(base, found) {
            None => Err(Damage::OffsetRange { base, found }.at(self.position)),
            Some(_) => Ok(()),
        }
    }

    /// Whether this batch confirms an entry of the time index: it has that offset, and that is its max timestamp.
    pub(crate) fn has_time(&self, offset: Offset, timestamp: Timestamp) -> bool {
        self.header.base_offset() <= offset && self.header.max_timestamp() == timestamp
    }

    /// Whether an entry of the offset index names this batch, in the segment that begins at `base_offset`.
    pub(crate) fn has_entry(&self, base_offset: Offset, entry: IndexEntry) -> bool {
        relative(base_offset, self.header.last_offset()) == Some(entry.relative_offset)
    }

    pub fn end(&self) -> u64 {
        self.position + self.size_bytes
    }

    /// Fails if the batch begins before `expected`, where the previous one ends. A bit has flipped in the base offset of either.
    pub(crate) fn check_follows(&self, expected: Offset) -> Result<(), DamageAt> {
        let found = self.header.base_offset();
        match found < expected {
            true => Err(Damage::OffsetFalls { expected, found }.at(self.position)),
            false => Ok(()),
        }
    }

    /// Fails if the batch ends after the offsets of its segment.
    pub(crate) fn check_within(&self, segment: &Range<Offset>) -> Result<(), DamageAt> {
        let (base, found) = (segment.start, self.header.last_offset());
        match found >= segment.end {
            true => Err(Damage::OffsetRange { base, found }.at(self.position)),
            false => Ok(()),
        }
    }
}

/// Reason why a scan stopped.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Damaged(#[from] DamageAt),
}

impl ScanError {
    /// Whether the file is not as it was written: its bytes are invalid, it is too short, or it is gone.
    pub fn is_of_file(&self) -> bool {
        match self {
            ScanError::Damaged(_) => true,
            ScanError::Io(error) => is_bad_file(error),
        }
    }

    /// For callers that report every failure as an I/O error.
    pub(crate) fn into_io(self) -> io::Error {
        match self {
            ScanError::Io(error) => error,
            ScanError::Damaged(damage) => damaged(damage),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::BatchBuilder;

    #[test]
    fn the_walk_finds_batches_larger_and_smaller_than_the_window() {
        let mut log = Vec::new();
        for (offset, size) in [(0, 10), (1, 9000), (2, 50), (3, 4090)] {
            let mut batch = BatchBuilder::new(Offset(offset));
            batch.append(Timestamp(1), None, Some(&vec![b'x'; size]));
            log.extend_from_slice(&batch.build().unwrap());
        }
        let mut window = Window::new(log.as_slice(), log.len() as u64, SCAN_BYTES);
        let mut seen = Vec::new();
        let none = window.find(0, |batch| {
            seen.push(batch.header.base_offset().0);
            false
        });
        assert!(none.unwrap().is_none());
        assert_eq!(seen, [0, 1, 2, 3]);
        let found = window
            .find(0, |batch| batch.header.last_offset() >= Offset(2))
            .unwrap()
            .unwrap();
        assert_eq!(found.header.base_offset(), Offset(2));
        let mut cut = Window::new(log.as_slice(), log.len() as u64 - 1, SCAN_BYTES);
        assert!(matches!(cut.find(0, |_| false), Err(ScanError::Damaged(_))));
    }
}
