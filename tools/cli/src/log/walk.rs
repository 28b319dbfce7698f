//! Reads the batches of a segment file one by one, with only a part of the file in memory.

use std::io;
use std::path::Path;

use engine::batch::{Batch, BatchError, BatchHeader, HEADER_BYTES};
use reactor::{File, OpenMode};

/// Bytes per read. A larger batch is read whole.
const PIECE_BYTES: u64 = 1 << 20;
/// Bytes of the header up to and including the magic byte.
const UP_TO_MAGIC_BYTES: u64 = 17;

/// Why the next batch cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("cannot read: {0}")]
    Io(#[from] io::Error),
}

pub struct Walk {
    file: File,
    file_bytes: u64,
    position: u64,
    piece: Vec<u8>,
    piece_at: u64,
}

impl Walk {
    /// `own_bytes` is the end of the batches in a reused segment.
    pub fn open(path: &Path, own_bytes: Option<u64>) -> io::Result<Walk> {
        let file = File::open(path, OpenMode::Read)?;
        let file_bytes = file.len()?.min(own_bytes.unwrap_or(u64::MAX));
        Ok(Walk {
            file,
            file_bytes,
            position: 0,
            piece: Vec::new(),
            piece_at: 0,
        })
    }

    /// The position of the next batch, or of the damage after an error.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The next batch and its position. `None` at the end of the file, or if only zeros follow: allocated but
    /// unused space.
    pub fn next_batch(&mut self) -> Result<Option<(u64, Batch<'_>)>, WalkError> {
        let left = self.file_bytes.saturating_sub(self.position);
        if left == 0 || (self.at_zeros()? && self.rest_is_zeros()?) {
            return Ok(None);
        }
        let at = self.position;
        let header_bytes = left.min(HEADER_BYTES as u64);
        let batch_bytes = BatchHeader::peek(self.bytes(header_bytes)?).map_or(0, BatchHeader::size_bytes);
        // if the size is beyond the end of the file, pass the rest of the file: the batch then reports that
        // it is truncated
        let wanted = u64::try_from(batch_bytes).unwrap_or(0).clamp(header_bytes, left);
        self.position += wanted;
        match Batch::split_first(self.bytes_at(at, wanted)?) {
            Ok((batch, _)) => Ok(Some((at, batch))),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether zeros follow. A batch cannot start with so many zeros, because its magic byte is not zero.
    /// Fewer zeros at the end of the file are the start of a batch, or the padding of the last block.
    fn at_zeros(&mut self) -> io::Result<bool> {
        let left = self.file_bytes.saturating_sub(self.position);
        let is_long_enough =
            left >= UP_TO_MAGIC_BYTES || self.file_bytes.is_multiple_of(reactor::BLOCK_BYTES as u64);
        Ok(is_long_enough
            && self
                .bytes(left.min(UP_TO_MAGIC_BYTES))?
                .iter()
                .all(|byte| *byte == 0))
    }

    fn rest_is_zeros(&mut self) -> io::Result<bool> {
        let mut at = self.position;
        while at < self.file_bytes {
            let count = (self.file_bytes - at).min(PIECE_BYTES);
            if self.bytes_at(at, count)?.iter().any(|byte| *byte != 0) {
                return Ok(false);
            }
            at += count;
        }
        Ok(true)
    }

    fn bytes(&mut self, count: u64) -> io::Result<&[u8]> {
        self.bytes_at(self.position, count)
    }

    /// Reads `count` bytes, which must be within the file.
    fn bytes_at(&mut self, at: u64, count: u64) -> io::Result<&[u8]> {
        let has = at >= self.piece_at && at + count <= self.piece_at + self.piece.len() as u64;
        if !has {
            let piece_bytes = count.max(PIECE_BYTES).min(self.file_bytes.saturating_sub(at));
            self.piece.resize(piece_bytes as usize, 0);
            self.piece_at = at;
            self.file.read_exact_at(&mut self.piece, at)?;
        }
        let start = (at - self.piece_at) as usize;
        self.piece
            .get(start..start + count as usize)
            .ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::journals::Journals;
    use engine::batch::BatchBuilder;
    use engine::format::ReusedLength;
    use types::{Offset, Timestamp};

    fn batch(base: i64, value_bytes: usize) -> Vec<u8> {
        let mut batch = BatchBuilder::new(Offset(base));
        batch.append(Timestamp(1), None, Some(&vec![7; value_bytes]));
        batch.build().unwrap().to_vec()
    }

    fn positions(bytes: &[u8]) -> (Vec<u64>, Option<String>, u64) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("00000000000000000000.log");
        std::fs::write(&path, bytes).unwrap();
        let mut walk = Walk::open(&path, None).unwrap();
        let mut found = Vec::new();
        loop {
            match walk.next_batch() {
                Ok(Some((position, _))) => found.push(position),
                Ok(None) => return (found, None, walk.position()),
                Err(error) => return (found, Some(error.to_string()), 0),
            }
        }
    }

    #[test]
    fn batches_of_any_size_are_found_and_unused_space_is_the_end() {
        // A batch that spans two reads must not look truncated.
        let mut bytes = batch(0, 10);
        let mut expected = vec![0];
        for (offset, value_bytes) in (1..).zip([900_000, 300_000, 3_000_000, 5]) {
            expected.push(bytes.len() as u64);
            bytes.extend(batch(offset, value_bytes));
        }
        let end = bytes.len() as u64;
        assert_eq!(positions(&bytes), (expected.clone(), None, end));
        bytes.resize(bytes.len() + 2_500_000, 0);
        assert_eq!(positions(&bytes), (expected, None, end));
        assert_eq!(positions(b""), (vec![], None, 0));
    }

    #[test]
    fn a_reused_segment_ends_at_its_length() {
        // Otherwise a dump shows deleted records, and a check reports them as damage.
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("00000000000000000007.log");
        std::fs::write(&path, [batch(7, 10), batch(3, 10)].concat()).unwrap();
        let length = ReusedLength {
            base_offset: Offset(7),
            life: 1,
            bytes: batch(7, 10).len() as u64,
        };
        std::fs::write(dir.path().join("ringlog-reused-segment"), length.encode()).unwrap();
        let own_bytes = Journals::default().own_bytes(&path, Offset(7)).unwrap();
        let mut walk = Walk::open(&path, own_bytes).unwrap();
        assert!(walk.next_batch().unwrap().is_some());
        assert!(walk.next_batch().unwrap().is_none());
    }

    #[test]
    fn a_truncated_or_invalid_tail_is_an_error() {
        let mut bytes = batch(0, 10);
        let first = bytes.len();
        bytes.extend(batch(1, 100));
        for cut in [first + 1, first + 20, first + 61, bytes.len() - 1] {
            let (found, error, _) = positions(&bytes[..cut]);
            assert_eq!(found, [0]);
            assert!(error.is_some(), "cut at {cut}");
        }
        bytes.truncate(first);
        bytes.extend([0; 30]);
        bytes.extend([1; 30]);
        assert!(positions(&bytes).1.is_some());
    }
}
