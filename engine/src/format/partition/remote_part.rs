//! The totals of a log's records in the bucket, and their file `ringlog-remote`.
//!
//! The file is derived from a manifest. With it, an idle partition need not ask the bucket. Big endian:
//! ```text
//!  0  magic               "RNGLOGT1"
//!  8  CRC-32C             u32   of everything from byte 12 on
//! 12  log start           i64   when the file was written
//! 20  tiered end          i64
//! 28  bytes               u64
//! 36  segment count       u64
//! 44  oldest timestamp    i64
//! 52  greatest timestamp  i64
//! 60  start               i64   the manifest's log start
//! 68  oldest bytes        u64
//! 76  cleanup at          i64
//! ```
//! The file is replaced atomically. Without it the log deletes no local segment until a manifest or the leader confirms one.

use std::io;
use std::path::Path;

use bytes::{Buf, BufMut};
use reactor::disk;
use thiserror::Error;

use crate::batch::crc::crc32c;
use crate::format::{REMOTE_PART, if_found};
use types::{Offset, Timestamp};

const MAGIC: &[u8; 8] = b"RNGLOGT1";

/// The part of a log that a manifest has confirmed: the bucket has all records from the log start up to `end`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RemotePart {
    /// The tiered end: the offset after the last uploaded record.
    pub end: Offset,
    pub size_bytes: u64,
    pub segment_count: u64,
    /// The greatest timestamp of the oldest segment. The next expiry counts from it. `NONE` without segments.
    pub oldest_timestamp: Timestamp,
    /// The greatest timestamp of all segments. `NONE` without segments.
    pub greatest_timestamp: Timestamp,
    /// The manifest's log start. With the next two, a new leader knows when the bucket needs work, and need not ask it.
    pub start: Offset,
    /// Size of the oldest segment.
    pub oldest_bytes: u64,
    /// When objects are next due for deletion. `NONE`: never.
    pub cleanup_at: Timestamp,
}

impl RemotePart {
    /// Size of [`RemotePart::encode`].
    pub const BYTES: usize = 64;

    /// A manifest without segments, which continues at `end`.
    pub fn empty(end: Offset) -> RemotePart {
        RemotePart {
            end,
            size_bytes: 0,
            segment_count: 0,
            oldest_timestamp: Timestamp::NONE,
            greatest_timestamp: Timestamp::NONE,
            start: end,
            oldest_bytes: 0,
            cleanup_at: Timestamp::NONE,
        }
    }

    /// The form in the file, and in a leader's answer to a follower.
    pub fn encode(&self) -> [u8; RemotePart::BYTES] {
        let mut bytes = [0; RemotePart::BYTES];
        let mut fields = &mut bytes[..];
        fields.put_i64(self.end.0);
        fields.put_u64(self.size_bytes);
        fields.put_u64(self.segment_count);
        fields.put_i64(self.oldest_timestamp.0);
        fields.put_i64(self.greatest_timestamp.0);
        fields.put_i64(self.start.0);
        fields.put_u64(self.oldest_bytes);
        fields.put_i64(self.cleanup_at.0);
        bytes
    }

    /// Ignores further bytes, which a later version may add. `None`: too few bytes, or a negative tiered end.
    pub fn parse(bytes: &[u8]) -> Option<RemotePart> {
        let mut fields = bytes.get(..RemotePart::BYTES)?;
        let part = RemotePart {
            end: Offset(fields.get_i64()),
            size_bytes: fields.get_u64(),
            segment_count: fields.get_u64(),
            oldest_timestamp: Timestamp(fields.get_i64()),
            greatest_timestamp: Timestamp(fields.get_i64()),
            start: Offset(fields.get_i64()),
            oldest_bytes: fields.get_u64(),
            cleanup_at: Timestamp(fields.get_i64()),
        };
        (part.end >= Offset::ZERO).then_some(part)
    }
}

/// The content of `ringlog-remote`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RemoteFile {
    pub log_start: Offset,
    pub part: RemotePart,
}

/// The bytes are not those of a [`RemoteFile`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, Error)]
#[error("wrong length, version or CRC")]
pub struct RemoteFileError;

impl RemoteFile {
    pub fn encode(&self) -> Vec<u8> {
        let fields = [&self.log_start.0.to_be_bytes()[..], &self.part.encode()[..]].concat();
        [&MAGIC[..], &crc32c(&fields).to_be_bytes()[..], &fields[..]].concat()
    }

    pub fn parse(bytes: &[u8]) -> Result<RemoteFile, RemoteFileError> {
        let fields = bytes.get(12..).and_then(|fields| fields.split_first_chunk());
        let (log_start, part) = fields.ok_or(RemoteFileError)?;
        let file = RemoteFile {
            log_start: Offset(i64::from_be_bytes(*log_start)),
            part: RemotePart::parse(part).ok_or(RemoteFileError)?,
        };
        (file.encode() == bytes).then_some(file).ok_or(RemoteFileError)
    }

    /// Reads the file in a partition's directory. `None` if it is missing or damaged. Blocking.
    pub fn read(dir: &Path) -> io::Result<Option<RemoteFile>> {
        let path = dir.join(REMOTE_PART);
        let Some(bytes) = if_found(disk::read(&path))? else {
            return Ok(None);
        };
        let file = RemoteFile::parse(&bytes).ok();
        if file.is_none() {
            tracing::warn!(path = %path.display(), "ignored a damaged file; the manifest in the bucket replaces it");
        }
        Ok(file)
    }

    /// Does not sync the directory.
    pub(crate) fn remove(dir: &Path) -> io::Result<()> {
        disk::remove_if_present(&dir.join(REMOTE_PART))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a damaged file names a higher tiered end, and the log deletes segments that no bucket has.
    #[test]
    fn only_an_intact_file_counts() {
        let file = RemoteFile {
            log_start: Offset(7),
            part: RemotePart {
                end: Offset(4000),
                size_bytes: 1 << 33,
                segment_count: 9,
                oldest_timestamp: Timestamp(11),
                greatest_timestamp: Timestamp(12),
                start: Offset(5),
                oldest_bytes: 1 << 30,
                cleanup_at: Timestamp(13),
            },
        };
        let bytes = file.encode();
        assert_eq!(RemoteFile::parse(&bytes), Ok(file));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(RemoteFile::parse(&flipped).is_err(), "bit {bit}");
            assert!(RemoteFile::parse(&bytes[..bit / 8]).is_err(), "{} bytes", bit / 8);
        }
    }
}
