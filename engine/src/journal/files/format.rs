//! The bytes of a journal file, format version 1. This module opens no files.
//!
//! All numbers are little-endian. A file has a header block and then frames, each at a multiple of 4096:
//!
//! ```text
//! file        0  magic        "RNGLOGJ1"
//!             8  crc          u32   CRC-32C of bytes 12..64
//!            12  version      u32   1
//!            16  journal id   [16]  random, new for each opening; every frame repeats it
//!            32  shard        u32   0; earlier releases had a journal for each shard
//!            36  file number  u32   as in the name: 00000007.journal
//!            40  file bytes   u64   a multiple of 4096
//!            48  zeros        up to 4096
//! frame       0  magic        "RJF1"
//!             4  crc          u32   CRC-32C of bytes 8..48 + payload bytes
//!             8  journal id   [16]
//!            24  sequence     u64   grows by 1 with each frame, over all files; the empty frame that rewinds the only file repeats it
//!            32  replay from  u64   synced segments have all frames below this sequence
//!            40  payload      u32   bytes of the entries
//!            44  entries      u32   number of entries
//!            48  entries, then the trailer if it fits, then zeros up to a multiple of 4096
//! trailer     0  durable      u64   all frames up to this sequence were on stable storage when this one was written
//!             8  crc          u32   CRC-32C of journal id, sequence and durable
//! entry       0  kind         u8    1 batch, 2 reset, 3 receipt
//!             1  zeros        [3]
//!             4  partition    i32
//!             8  topic id     [16]
//!            24  offset       i64   batch: its first record; others: the end of the log
//!            32  body         u32   bytes of the body
//!            36  gap          u32   offsets between the log's end before the append and the batch;
//!                                   0 except in replicated compacted logs
//!            40  body (a batch as in the segment, or a receipt), then zeros up to a multiple of 8
//! link        0  a file header of version 2 and 64 bytes, with a count in place of the file bytes: see `external`
//! ```
//! Every later version keeps the checksum of the file header at this place, over the same bytes. So a reader can
//! distinguish a newer file from a damaged one.

use std::fmt;

use thiserror::Error;
use uuid::Uuid;
use zerocopy::byteorder::little_endian::{I32, I64, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::batch::crc::crc32c;
use crate::format::Receipt;
use types::{Offset, PartitionId, TopicIdPartition};

/// The version that is written, and the newest that can be read.
pub const VERSION: u32 = 1;
/// A release that does not know links must refuse them.
const LINK_VERSION: u32 = 2;
/// Alignment of writes to a journal file, in position and length. O_DIRECT requires it on the disks in use.
pub const BLOCK_BYTES: usize = 4096;
pub const FRAME_HEADER_BYTES: usize = 48;
pub const ENTRY_HEADER_BYTES: usize = 40;
pub const TRAILER_BYTES: usize = 12;

const FILE_SUFFIX: &str = ".journal";
const FILE_MAGIC: [u8; 8] = *b"RNGLOGJ1";
const FRAME_MAGIC: [u8; 4] = *b"RJF1";
/// Bytes that the checksum of the file header covers. The rest of the block is zeros.
const FILE_CRC: std::ops::Range<usize> = 12..64;
/// First byte that the checksum of a frame covers.
const FRAME_CRC_START: usize = 8;
const ENTRY_ALIGNMENT: usize = 8;

/// Why bytes do not match the format. Positions count from the start of the caller's bytes.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FormatError {
    #[error("{what} of {expected} bytes ends after {found}")]
    Short { what: Part, expected: u64, found: u64 },
    #[error("magic of a {what} is {found:02x?}, expected {expected:02x?}")]
    Magic {
        what: Part,
        expected: Vec<u8>,
        found: Vec<u8>,
    },
    #[error("format version {found}, expected at most {VERSION}: written by a newer ringlog")]
    NewerVersion { found: u32 },
    #[error("format version {found}, expected {VERSION}")]
    UnknownVersion { found: u32 },
    #[error("{what} has CRC {stored:#010x}, computed {computed:#010x}")]
    Crc { what: Part, stored: u32, computed: u32 },
    #[error("file size {found} is no multiple of {BLOCK_BYTES} of at least two blocks")]
    FileBytes { found: u64 },
    #[error("entry at {position} of the payload has unknown kind {found}, expected 1 to 3")]
    EntryKind { position: u64, found: u8 },
    #[error("entry at {position} of the payload has other bytes than zeros where it is padded")]
    EntryPadding { position: u64 },
    #[error("entry at {position} of the payload needs {expected} bytes, {found} are left")]
    EntryCut {
        position: u64,
        expected: u64,
        found: u64,
    },
    #[error("frame holds {found} entries, its header announces {expected}")]
    EntryCount { expected: u32, found: u32 },
    #[error("frame has sequence {found}, expected {expected}: it was written over meanwhile")]
    FrameChanged { expected: u64, found: u64 },
}

/// The part of a journal that an error is about.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Part {
    FileHeader,
    FrameHeader,
    Frame,
}

impl Part {
    fn check_magic(self, found: &[u8], expected: &[u8]) -> Result<(), FormatError> {
        if found != expected {
            return Err(FormatError::Magic {
                what: self,
                expected: expected.to_vec(),
                found: found.to_vec(),
            });
        }
        Ok(())
    }

    fn check_crc(self, stored: u32, covered: &[u8]) -> Result<(), FormatError> {
        let computed = crc32c(covered);
        if stored != computed {
            return Err(FormatError::Crc {
                what: self,
                stored,
                computed,
            });
        }
        Ok(())
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Part::FileHeader => "journal file header",
            Part::FrameHeader => "frame header",
            Part::Frame => "frame",
        })
    }
}

/// `00000007.journal`
pub fn file_name(file_number: u32) -> String {
    format!("{file_number:08}{FILE_SUFFIX}")
}

/// The number of a journal file; `None` for names of other files.
pub fn file_number(name: &str) -> Option<u32> {
    let digits = name.strip_suffix(FILE_SUFFIX)?;
    let is_number = digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().ok()).flatten()
}

/// First block of a file.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FileHeader {
    pub journal_id: Uuid,
    pub shard: u32,
    pub file_number: u32,
    pub file_bytes: u64,
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct RawFileHeader {
    magic: [u8; 8],
    crc: U32,
    version: U32,
    journal_id: [u8; 16],
    shard: U32,
    file_number: U32,
    file_bytes: U64,
    zeros: [u8; 16],
}

const _: () = assert!(size_of::<RawFileHeader>() == FILE_CRC.end);

/// Ties a journal on another disk to its log directory.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) journal_id: Uuid,
    /// Grows with the checkpoints.
    pub(super) count: u64,
}

impl Link {
    pub(super) fn encode(&self) -> Vec<u8> {
        let header = FileHeader {
            journal_id: self.journal_id,
            shard: 0,
            file_number: 0,
            file_bytes: self.count,
        };
        header.to_raw(LINK_VERSION).as_bytes().to_vec()
    }

    pub(super) fn parse(bytes: &[u8]) -> Result<Link, FormatError> {
        let raw = RawFileHeader::parse(bytes, LINK_VERSION)?;
        Ok(Link {
            journal_id: Uuid::from_bytes(raw.journal_id),
            count: raw.file_bytes.get(),
        })
    }
}

impl FileHeader {
    pub fn encode(&self) -> [u8; BLOCK_BYTES] {
        let mut block = [0; BLOCK_BYTES];
        block[..FILE_CRC.end].copy_from_slice(self.to_raw(VERSION).as_bytes());
        block
    }

    fn to_raw(self, version: u32) -> RawFileHeader {
        let mut raw = RawFileHeader {
            magic: FILE_MAGIC,
            crc: U32::ZERO,
            version: U32::new(version),
            journal_id: self.journal_id.into_bytes(),
            shard: U32::new(self.shard),
            file_number: U32::new(self.file_number),
            file_bytes: U64::new(self.file_bytes),
            zeros: [0; 16],
        };
        raw.crc = U32::new(crc32c(&raw.as_bytes()[FILE_CRC]));
        raw
    }

    /// Reads the header at the start of a file.
    pub fn parse(bytes: &[u8]) -> Result<FileHeader, FormatError> {
        let raw = RawFileHeader::parse(bytes, VERSION)?;
        let file_bytes = raw.file_bytes.get();
        if file_bytes < 2 * BLOCK_BYTES as u64 || file_bytes % BLOCK_BYTES as u64 != 0 {
            return Err(FormatError::FileBytes { found: file_bytes });
        }
        Ok(FileHeader {
            journal_id: Uuid::from_bytes(raw.journal_id),
            shard: raw.shard.get(),
            file_number: raw.file_number.get(),
            file_bytes,
        })
    }
}

impl RawFileHeader {
    /// Checks the magic, then the checksum, then the version: a flipped bit in the version is damage, not a newer format.
    fn parse(bytes: &[u8], version: u32) -> Result<&RawFileHeader, FormatError> {
        let Ok((raw, _)) = RawFileHeader::ref_from_prefix(bytes) else {
            return Err(short(Part::FileHeader, FILE_CRC.end, bytes.len()));
        };
        Part::FileHeader.check_magic(&raw.magic, &FILE_MAGIC)?;
        Part::FileHeader.check_crc(raw.crc.get(), &raw.as_bytes()[FILE_CRC])?;
        match raw.version.get() {
            found if found == version => Ok(raw),
            found if found > version => Err(FormatError::NewerVersion { found }),
            found => Err(FormatError::UnknownVersion { found }),
        }
    }
}

/// First 48 bytes of a frame.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    pub journal_id: Uuid,
    pub sequence: u64,
    pub replay_from: u64,
    pub payload_bytes: u32,
    pub entry_count: u32,
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct RawFrameHeader {
    magic: [u8; 4],
    crc: U32,
    journal_id: [u8; 16],
    sequence: U64,
    replay_from: U64,
    payload_bytes: U32,
    entry_count: U32,
}

const _: () = assert!(size_of::<RawFrameHeader>() == FRAME_HEADER_BYTES);

impl FrameHeader {
    /// Writes the header without its checksum. [`seal`](FrameHeader::seal) adds the checksum after the entries.
    pub fn write(&self, to: &mut [u8; FRAME_HEADER_BYTES]) {
        let raw = RawFrameHeader {
            magic: FRAME_MAGIC,
            crc: U32::ZERO,
            journal_id: self.journal_id.into_bytes(),
            sequence: U64::new(self.sequence),
            replay_from: U64::new(self.replay_from),
            payload_bytes: U32::new(self.payload_bytes),
            entry_count: U32::new(self.entry_count),
        };
        to.copy_from_slice(raw.as_bytes());
    }

    /// Reads the header at the start of `bytes` without verifying the checksum. Use it to learn how many bytes
    /// [`check`](FrameHeader::check) needs, and compare that number with the bytes available.
    pub fn parse(bytes: &[u8]) -> Result<FrameHeader, FormatError> {
        Ok(RawFrameHeader::peek(bytes)?.header())
    }

    /// Adds the checksum to a frame with header and entries. Other bytes may follow the payload.
    ///
    /// # Panics
    /// If `frame` does not begin with a header and its whole payload: a bug in the writer.
    pub fn seal(frame: &mut [u8]) {
        let covered = FrameHeader::parse(frame)
            .ok()
            .map(|header| header.written_bytes())
            .and_then(|end| frame.get(FRAME_CRC_START..end))
            .expect("a frame is sealed after its header and entries were written");
        let crc = crc32c(covered);
        frame[4..8].copy_from_slice(&crc.to_le_bytes());
    }

    /// Checks magic, size and checksum of a frame, and returns its header. The caller checks the journal id and the
    /// sequence.
    pub fn check(frame: &[u8]) -> Result<FrameHeader, FormatError> {
        let raw = RawFrameHeader::peek(frame)?;
        let header = raw.header();
        let Some(covered) = frame.get(FRAME_CRC_START..header.written_bytes()) else {
            return Err(short(Part::Frame, header.written_bytes(), frame.len()));
        };
        Part::Frame.check_crc(raw.crc.get(), covered)?;
        Ok(header)
    }

    /// The trailer of this frame. It lies in the padding, where earlier releases write zeros and read nothing.
    pub fn trailer(&self, durable: u64) -> [u8; TRAILER_BYTES] {
        let mut covered = [0; 32];
        covered[..16].copy_from_slice(self.journal_id.as_bytes());
        covered[16..24].copy_from_slice(&self.sequence.to_le_bytes());
        covered[24..].copy_from_slice(&durable.to_le_bytes());
        let mut trailer = [0; TRAILER_BYTES];
        trailer[..8].copy_from_slice(&durable.to_le_bytes());
        trailer[8..].copy_from_slice(&crc32c(&covered).to_le_bytes());
        trailer
    }

    /// The durable sequence in the bytes behind the payload. `None` if they are no trailer of this frame.
    pub fn parse_trailer(&self, bytes: &[u8; TRAILER_BYTES]) -> Option<u64> {
        let durable = u64::from_le_bytes(*bytes.first_chunk()?);
        (durable < self.sequence && self.trailer(durable) == *bytes).then_some(durable)
    }

    /// Bytes of header and payload.
    pub fn written_bytes(&self) -> usize {
        FRAME_HEADER_BYTES + self.payload_bytes as usize
    }

    /// Bytes that the frame takes in its file, in whole blocks.
    pub fn frame_bytes(&self) -> u64 {
        frame_bytes(u64::from(self.payload_bytes))
    }

    /// The entries of a checked frame: its bytes between header and padding.
    pub fn payload<'f>(&self, frame: &'f [u8]) -> &'f [u8] {
        frame
            .get(FRAME_HEADER_BYTES..self.written_bytes())
            .unwrap_or_default()
    }

    /// Checks that a payload has as many whole entries as the header says. The checksum has already excluded a torn
    /// write. An error here is a bug in the writer, or the frame is from a newer version.
    pub fn check_entries(&self, payload: &[u8]) -> Result<(), FormatError> {
        let mut found: u32 = 0;
        for entry in entries(payload) {
            entry?;
            found = found.saturating_add(1);
        }
        if found != self.entry_count {
            return Err(FormatError::EntryCount {
                expected: self.entry_count,
                found,
            });
        }
        Ok(())
    }
}

impl RawFrameHeader {
    fn peek(bytes: &[u8]) -> Result<&RawFrameHeader, FormatError> {
        let Ok((raw, _)) = RawFrameHeader::ref_from_prefix(bytes) else {
            return Err(short(Part::FrameHeader, FRAME_HEADER_BYTES, bytes.len()));
        };
        Part::FrameHeader.check_magic(&raw.magic, &FRAME_MAGIC)?;
        Ok(raw)
    }

    fn header(&self) -> FrameHeader {
        FrameHeader {
            journal_id: Uuid::from_bytes(self.journal_id),
            sequence: self.sequence.get(),
            replay_from: self.replay_from.get(),
            payload_bytes: self.payload_bytes.get(),
            entry_count: self.entry_count.get(),
        }
    }
}

/// Bytes that a frame with a payload of this size takes, in whole blocks.
pub fn frame_bytes(payload_bytes: u64) -> u64 {
    (FRAME_HEADER_BYTES as u64)
        .saturating_add(payload_bytes)
        .div_ceil(BLOCK_BYTES as u64)
        .saturating_mul(BLOCK_BYTES as u64)
}

/// Effect of an entry on its partition during replay.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// Appends the body.
    Batch = 1,
    /// Voids the partition's earlier entries, because the log was truncated. Synced segments have all
    /// remaining records, up to the offset.
    Reset = 2,
    /// Vouches for a direct write to a reused segment, up to the offset. See `segment::reuse`.
    Receipt = 3,
}

impl EntryKind {
    pub fn id(self) -> u8 {
        self as u8
    }

    pub fn from_id(id: u8) -> Option<EntryKind> {
        match id {
            1 => Some(EntryKind::Batch),
            2 => Some(EntryKind::Reset),
            3 => Some(EntryKind::Receipt),
            _ => None,
        }
    }
}

/// First 40 bytes of an entry.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct EntryHeader {
    pub kind: EntryKind,
    pub partition: TopicIdPartition,
    pub offset: Offset,
    pub body_bytes: u32,
    /// Offsets between the end of the log before this batch and its base offset.
    pub gap: u32,
}

impl EntryHeader {
    /// The end of the log before the batch was appended.
    pub fn end_before(&self) -> Offset {
        Offset(self.offset.0.saturating_sub(i64::from(self.gap)))
    }

    /// The header of an entry without a gap. A body is shorter than 2 GiB.
    pub(crate) fn new(
        kind: EntryKind,
        partition: TopicIdPartition,
        offset: Offset,
        body_bytes: usize,
    ) -> Self {
        EntryHeader {
            kind,
            partition,
            offset,
            body_bytes: body_bytes as u32,
            gap: 0,
        }
    }

    /// The header of a receipt for the records below `offset`.
    pub(crate) fn receipt(partition: TopicIdPartition, offset: Offset) -> EntryHeader {
        EntryHeader::new(EntryKind::Receipt, partition, offset, size_of::<Receipt>())
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct RawEntryHeader {
    kind: u8,
    zeros: [u8; 3],
    partition: I32,
    topic_id: [u8; 16],
    offset: I64,
    body_bytes: U32,
    gap: U32,
}

const _: () = assert!(size_of::<RawEntryHeader>() == ENTRY_HEADER_BYTES);

/// An entry and its position in the payload.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Entry<'p> {
    pub header: EntryHeader,
    pub position: usize,
    pub body: &'p [u8],
}

/// Bytes that an entry with a body of this size takes in the payload, with header and padding.
pub fn entry_bytes(body: usize) -> usize {
    (ENTRY_HEADER_BYTES + body).next_multiple_of(ENTRY_ALIGNMENT)
}

/// Writes an entry's header to the first 40 bytes of `to`.
///
/// # Panics
/// If `to` is shorter: a bug in the writer.
pub fn write_entry_header(to: &mut [u8], header: &EntryHeader) {
    let raw = RawEntryHeader {
        kind: header.kind.id(),
        zeros: [0; 3],
        partition: I32::new(header.partition.partition.0),
        topic_id: header.partition.topic_id.into_bytes(),
        offset: I64::new(header.offset.0),
        body_bytes: U32::new(header.body_bytes),
        gap: U32::new(header.gap),
    };
    to[..ENTRY_HEADER_BYTES].copy_from_slice(raw.as_bytes());
}

/// The entries of a payload, in order. Ends after the first error. Each step advances by at least one header, so it ends for every payload.
pub fn entries(payload: &[u8]) -> impl Iterator<Item = Result<Entry<'_>, FormatError>> {
    let mut position = 0;
    std::iter::from_fn(move || {
        let rest = payload.get(position..).filter(|rest| !rest.is_empty())?;
        let entry = entry_at(rest, position);
        position = match &entry {
            Ok(entry) => position + entry_bytes(entry.body.len()),
            Err(_) => payload.len(),
        };
        Some(entry)
    })
}

fn entry_at(rest: &[u8], position: usize) -> Result<Entry<'_>, FormatError> {
    let cut = |expected: usize| FormatError::EntryCut {
        position: position as u64,
        expected: expected as u64,
        found: rest.len() as u64,
    };
    let Ok((raw, _)) = RawEntryHeader::ref_from_prefix(rest) else {
        return Err(cut(ENTRY_HEADER_BYTES));
    };
    let Some(kind) = EntryKind::from_id(raw.kind) else {
        return Err(FormatError::EntryKind {
            position: position as u64,
            found: raw.kind,
        });
    };
    let body_end = ENTRY_HEADER_BYTES + raw.body_bytes.get() as usize;
    let end = body_end.next_multiple_of(ENTRY_ALIGNMENT);
    let (Some(body), Some(padding)) = (rest.get(ENTRY_HEADER_BYTES..body_end), rest.get(body_end..end))
    else {
        return Err(cut(end));
    };
    // A later version may give these bytes a meaning. Without it, the entry must not be read.
    if raw.zeros.iter().chain(padding).any(|byte| *byte != 0) {
        let position = position as u64;
        return Err(FormatError::EntryPadding { position });
    }
    let header = EntryHeader {
        kind,
        partition: TopicIdPartition::new(Uuid::from_bytes(raw.topic_id), PartitionId(raw.partition.get())),
        offset: Offset(raw.offset.get()),
        body_bytes: raw.body_bytes.get(),
        gap: raw.gap.get(),
    };
    Ok(Entry {
        header,
        position,
        body,
    })
}

pub(super) fn short(what: Part, expected: usize, found: usize) -> FormatError {
    FormatError::Short {
        what,
        expected: expected as u64,
        found: found as u64,
    }
}

#[cfg(test)]
mod tests;
