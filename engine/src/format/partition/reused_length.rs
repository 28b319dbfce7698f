//! The file that says how much of a reused segment is its own.
//!
//! Little endian, twice in a row. A write that fails half-way, or a flipped bit, then leaves one valid copy:
//! ```text
//!  0  magic        "RNGLOGR1"
//!  8  CRC-32C      u32   of the next 24 bytes
//! 12  base offset  i64   of the segment
//! 20  life         u64   as in the journal's receipts
//! 28  bytes        u64   the segment has its own batches below this position, on stable storage
//! ```
//! A file without a valid copy was never completed, and its segment is an ordinary one.
//!
//! The size of the spare follows, as a u64 at position 72. It is written once, and the files of 0.3.0 lack it.

use std::io;

use reactor::File;

use crate::batch::crc::crc32c;
use types::Offset;

const MAGIC: &[u8; 8] = b"RNGLOGR1";
const COPY_BYTES: usize = 36;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReusedLength {
    pub base_offset: Offset,
    pub life: u64,
    pub bytes: u64,
}

impl ReusedLength {
    pub fn parse(bytes: &[u8]) -> Option<ReusedLength> {
        let (copies, _) = bytes.as_chunks::<COPY_BYTES>();
        copies.iter().take(2).find_map(|copy| {
            let field = |at: usize| copy.get(at..)?.first_chunk().copied();
            let length = ReusedLength {
                base_offset: Offset(i64::from_le_bytes(field(12)?)),
                life: u64::from_le_bytes(field(20)?),
                bytes: u64::from_le_bytes(field(28)?),
            };
            (length.encode_once() == copy).then_some(length)
        })
    }

    pub fn encode(&self) -> Vec<u8> {
        self.encode_once().repeat(2)
    }

    fn encode_once(&self) -> Vec<u8> {
        let fields = [self.base_offset.0 as u64, self.life, self.bytes];
        let fields = fields.map(u64::to_le_bytes).concat();
        [&MAGIC[..], &crc32c(&fields).to_le_bytes(), &fields].concat()
    }

    /// Does not sync the file.
    pub(crate) fn write(&self, file: &File) -> io::Result<()> {
        file.write_all_at(&self.encode(), 0)
    }

    /// The first write to the file. Does not sync it.
    pub(crate) fn write_first(&self, file: &File, spare_bytes: u64) -> io::Result<()> {
        file.write_all_at(&[&self.encode()[..], &spare_bytes.to_le_bytes()].concat(), 0)
    }

    /// Position of the size of the spare in the file.
    pub(crate) const SPARE_SIZE_AT: usize = 2 * COPY_BYTES;
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: ReusedLength = ReusedLength {
        base_offset: Offset(0x0102),
        life: 3,
        bytes: 0x0405,
    };

    /// Breaks in production: a start cuts acknowledged batches off, or keeps those of a former segment.
    #[test]
    fn one_flipped_bit_or_half_a_write_leaves_a_true_length() {
        let bytes = LENGTH.encode();
        assert_eq!(
            (
                &bytes[..8],
                &bytes[12..14],
                bytes[20],
                &bytes[28..30],
                bytes.len()
            ),
            (&MAGIC[..], &[2, 1][..], 3, &[5, 4][..], 72)
        );
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(ReusedLength::parse(&flipped), Some(LENGTH), "bit {bit}");
        }
        let next = ReusedLength {
            bytes: 1 << 40,
            ..LENGTH
        };
        for written in 0..=bytes.len() {
            let mut torn = bytes.clone();
            torn[..written].copy_from_slice(&next.encode()[..written]);
            let expected = if torn[..COPY_BYTES] == next.encode_once() {
                next
            } else {
                LENGTH
            };
            assert_eq!(ReusedLength::parse(&torn), Some(expected), "{written} bytes");
        }
        assert_eq!(ReusedLength::parse(&bytes[..COPY_BYTES - 1]), None);
        assert_eq!(ReusedLength::parse(&[0; 72]), None);
    }
}
