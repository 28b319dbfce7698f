//! The file that tells a start which closed segments were on stable storage.
//!
//! The checkpoint of recovery points is some seconds old. Timeline of the loss without this file: a segment is closed and
//! synced, and later batches are acknowledged. The process is killed, and a byte of that segment flips. The start takes the
//! byte for a torn write, and truncates all later batches.
//!
//! Little endian:
//! ```text
//!  0  magic     "RNGLOGS1"
//!  8  CRC-32C   u32   of the offset
//! 12  offset    i64   all records below were synced
//! ```
//! The file is written after the sync that it reports, and is not synced itself. A power cut may leave an older offset, or
//! none, which is still true. The offset becomes false only if the log is truncated below it. So recovery, which follows
//! every truncation, removes such a file durably before the next append.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode, disk};

use crate::batch::crc::crc32c;
use crate::format::file_name::SYNCED_SEGMENTS;
use types::Offset;

const MAGIC: &[u8; 8] = b"RNGLOGS1";

pub(crate) fn write(dir: &Path, synced: Offset) -> io::Result<()> {
    File::open(&dir.join(SYNCED_SEGMENTS), OpenMode::Create)?.write_all_at(&encode(synced), 0)
}

/// `None` if the file is torn, or of another version.
pub(crate) fn read(dir: &Path) -> io::Result<Option<Offset>> {
    Ok(parse(&disk::read(&dir.join(SYNCED_SEGMENTS))?))
}

/// Does not sync the directory.
pub(crate) fn remove(dir: &Path) -> io::Result<()> {
    disk::remove_if_present(&dir.join(SYNCED_SEGMENTS))
}

fn encode(synced: Offset) -> Vec<u8> {
    let offset = synced.0.to_le_bytes();
    [&MAGIC[..], &crc32c(&offset).to_le_bytes()[..], &offset[..]].concat()
}

fn parse(bytes: &[u8]) -> Option<Offset> {
    let synced = Offset(i64::from_le_bytes(*bytes.last_chunk()?));
    (encode(synced) == bytes).then_some(synced)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a start keeps a torn write in the log, because a damaged file says that it was synced.
    #[test]
    fn only_an_intact_file_counts() {
        let bytes = encode(Offset(0x0102));
        assert_eq!(
            (&bytes[..8], &bytes[12..]),
            (&MAGIC[..], &[2, 1, 0, 0, 0, 0, 0, 0][..])
        );
        assert_eq!(parse(&bytes), Some(Offset(0x0102)));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(parse(&flipped), None, "bit {bit}");
            assert_eq!(parse(&bytes[..bit / 8]), None, "{} bytes", bit / 8);
        }
    }
}
