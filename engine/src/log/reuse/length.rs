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
use std::path::Path;

use reactor::{File, OpenMode, disk};

use super::receipt::{self, Receipt};
use super::stale;
use crate::batch::crc::crc32c;
use crate::log::OpenState;
use crate::log::file_name::{FileKind, FileName, REUSED_SEGMENT, Suffix};
use crate::planted::{self, Bug};
use types::Offset;

const MAGIC: &[u8; 8] = b"RNGLOGR1";
const COPY_BYTES: usize = 36;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Length {
    pub base_offset: Offset,
    pub life: u64,
    pub bytes: u64,
}

impl Length {
    pub fn parse(bytes: &[u8]) -> Option<Length> {
        bytes.chunks_exact(COPY_BYTES).take(2).find_map(|copy| {
            let field = |at: usize| copy.get(at..)?.first_chunk().copied();
            let length = Length {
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
        let fields = [
            self.base_offset.0.to_le_bytes(),
            self.life.to_le_bytes(),
            self.bytes.to_le_bytes(),
        ]
        .concat();
        [&MAGIC[..], &crc32c(&fields).to_le_bytes(), &fields].concat()
    }

    /// Does not sync the file.
    pub(crate) fn write(&self, file: &File) -> io::Result<()> {
        file.write_all_at(&self.encode(), 0)
    }

    /// The first write to the file. Does not sync it.
    pub(super) fn write_first(&self, file: &File, spare_bytes: u64) -> io::Result<()> {
        file.write_all_at(&[&self.encode()[..], &spare_bytes.to_le_bytes()].concat(), 0)
    }
}

/// Makes an ordinary segment of a reused one whose own bytes end at `bytes`. Can be interrupted and repeated. Blocking.
pub(super) fn cut_and_forget(dir: &Path, segment: &File, bytes: u64) -> io::Result<()> {
    // At the same length, this frees the blocks that are reserved behind it.
    if segment.len()? >= bytes && !planted::is(Bug::FormerLifeKept) {
        segment.set_len(bytes)?;
    }
    if !planted::is(Bug::ReuseEndsBeforeSync) {
        segment.sync_data_blocking()?;
    }
    forget(dir)
}

/// If a power cut brought the file back, a start would cut the batches off that have followed since.
pub(crate) fn forget(dir: &Path) -> io::Result<()> {
    disk::remove_if_present(&dir.join(REUSED_SEGMENT))?;
    disk::sync_dir(dir)
}

/// The reused segment of a partition, with the end of its own bytes. `None`: no segment is reused. `receipts` are the journal's
/// for this log. Changes nothing.
pub(crate) fn own_bytes(dir: &Path, start: &OpenState, receipts: &[Receipt]) -> io::Result<Option<Length>> {
    let bytes = match disk::read(&dir.join(REUSED_SEGMENT)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    let Some(length) = Length::parse(&bytes) else {
        return Ok(None);
    };
    if stale::is_left_behind(dir, length, start)? {
        return Ok(None);
    }
    let segment = match open_segment(dir, length, OpenMode::Read) {
        // A truncation has removed the segment.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        segment => segment?,
    };
    let mut own = Length {
        bytes: receipt::follow(&segment, length, receipts)?,
        ..length
    };
    let spare_bytes = bytes.get(2 * COPY_BYTES..).and_then(<[u8]>::first_chunk);
    if stale::was_appended_to(&segment, own, spare_bytes.copied().map(u64::from_le_bytes), start)? {
        own.bytes = segment.len()?;
    }
    Ok(Some(own))
}

/// The first step of recovery: ends the reuse that a crash has interrupted. `receipts` are the journal's for this log.
pub(crate) fn recover(dir: &Path, start: &OpenState, receipts: &[Receipt]) -> io::Result<()> {
    if !disk::is_there(&dir.join(REUSED_SEGMENT))? {
        return Ok(());
    }
    match own_bytes(dir, start, receipts)? {
        Some(own) => cut_and_forget(dir, &open_segment(dir, own, OpenMode::ReadWrite)?, own.bytes),
        None => forget(dir),
    }
}

fn open_segment(dir: &Path, length: Length, mode: OpenMode) -> io::Result<File> {
    let name = FileName::new(length.base_offset, FileKind::Log, Suffix::Live);
    File::open(&name.in_dir(dir), mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: Length = Length {
        base_offset: Offset(0x0102),
        life: 3,
        bytes: 0x0405,
    };

    /// Breaks in production: the way back from Kafka cuts off what Kafka has appended.
    #[test]
    fn a_length_that_another_broker_has_ignored_cuts_nothing() {
        for (is_clean, has_later, expected) in
            [(false, false, 0x0405), (true, false, 5000), (false, true, 5000)]
        {
            let dir = tempfile::tempdir().unwrap();
            let segment = |base| FileName::new(Offset(base), FileKind::Log, Suffix::Live).in_dir(dir.path());
            std::fs::write(segment(0x0102), [7; 5000]).unwrap();
            std::fs::write(dir.path().join(REUSED_SEGMENT), LENGTH.encode()).unwrap();
            if has_later {
                std::fs::write(segment(0x0200), []).unwrap();
            }
            let start = OpenState {
                clean: is_clean,
                ..OpenState::default()
            };
            recover(dir.path(), &start, &[]).unwrap();
            assert_eq!(std::fs::metadata(segment(0x0102)).unwrap().len(), expected);
            assert!(!dir.path().join(REUSED_SEGMENT).exists());
        }
    }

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
            assert_eq!(Length::parse(&flipped), Some(LENGTH), "bit {bit}");
        }
        let next = Length {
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
            assert_eq!(Length::parse(&torn), Some(expected), "{written} bytes");
        }
        assert_eq!(Length::parse(&bytes[..COPY_BYTES - 1]), None);
        assert_eq!(Length::parse(&[0; 72]), None);
    }
}
