//! The object `indexes`: all that a reader or a new replica needs to know about one uploaded segment.
//!
//! ```text
//!  0  magic               "RLIX"
//!  4  version             u32   1; all numbers are big-endian
//!  8  CRC-32C             u32   of everything from byte 12 on
//! 12  base offset         i64
//! 20  end                 i64
//! 28  size of the batches u64
//! 36  four counts         u32 each: chunks, aborted transactions, leader epochs, bytes of the snapshot
//! 52  chunks              24 bytes each: base offset of the first batch i64, position u64, greatest timestamp i64
//!     aborted             34 bytes each, as in Kafka's `.txnindex`
//!     leader epochs       12 bytes each: epoch i32, start offset i64
//!     producer snapshot   as Kafka's `.snapshot`
//! ```

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use engine::batch::crc::crc32c;
use engine::format::epoch_cache::EpochEntry;
use engine::format::{AbortedTransaction, transaction_index};
use types::{LeaderEpoch, Offset, Timestamp};

use super::error::require;
use super::{Entry, FormatError};

/// A new chunk begins with the first batch at or after this many bytes of a chunk. It is the least that a reader downloads.
pub const CHUNK_BYTES: u64 = 1 << 20;
/// A segment of 2 GiB that has nothing but the smallest aborted transactions needs 500 MB.
pub const INDEXES_BYTES_MAX: u64 = 1 << 30;

const MAGIC: &[u8; 4] = b"RLIX";
const VERSION: u32 = 1;
const CRC_START: usize = 12;
const HEADER_BYTES: usize = 52;
const CHUNK_ENTRY_BYTES: usize = 24;
const EPOCH_ENTRY_BYTES: usize = 12;

/// The indexes of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Indexes {
    pub base_offset: Offset,
    pub end: Offset,
    /// Size of the segment's batches.
    pub size_bytes: u64,
    /// The chunks cover all batches, in order. An empty segment has none.
    pub chunks: Vec<Chunk>,
    /// Every aborted transaction that overlaps the segment, also if its marker is in a later one. In the order of their markers.
    pub aborted: Vec<AbortedTransaction>,
    /// The log's epochs that begin below `end`, oldest first.
    pub leader_epochs: Vec<EpochEntry>,
    /// The producer state at `end`, for [`engine::producers::producer_snapshot::parse`].
    pub producer_snapshot: Bytes,
}

/// Whole batches, about [`CHUNK_BYTES`] of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// Base offset of the first batch.
    pub base_offset: Offset,
    pub position: u64,
    /// The greatest timestamp in this chunk alone, or `NONE`.
    pub max_timestamp: Timestamp,
}

impl Indexes {
    /// Index of the chunk in which the search for `offset` begins. After a compaction, the next record may be in a later chunk or
    /// segment. `None` if the segment is empty.
    pub fn chunk_of(&self, offset: Offset) -> Option<usize> {
        let after = self.chunks.partition_point(|chunk| chunk.base_offset <= offset);
        (!self.chunks.is_empty()).then(|| after.saturating_sub(1))
    }

    /// The bytes of a chunk in the segment.
    pub fn range_of(&self, chunk: usize) -> Option<Range<u64>> {
        let start = self.chunks.get(chunk)?.position;
        Some(
            start
                ..self
                    .chunks
                    .get(chunk + 1)
                    .map_or(self.size_bytes, |next| next.position),
        )
    }

    pub fn encode(&self) -> Bytes {
        let mut bytes = MAGIC.to_vec();
        bytes.put_u32(VERSION);
        bytes.put_u32(0);
        bytes.put_i64(self.base_offset.0);
        bytes.put_i64(self.end.0);
        bytes.put_u64(self.size_bytes);
        for count in [
            self.chunks.len(),
            self.aborted.len(),
            self.leader_epochs.len(),
            self.producer_snapshot.len(),
        ] {
            bytes.put_u32(u32::try_from(count).unwrap_or(u32::MAX));
        }
        for chunk in &self.chunks {
            bytes.put_i64(chunk.base_offset.0);
            bytes.put_u64(chunk.position);
            bytes.put_i64(chunk.max_timestamp.0);
        }
        bytes.extend(transaction_index::encode(&self.aborted));
        for entry in &self.leader_epochs {
            bytes.put_i32(entry.epoch.0);
            bytes.put_i64(entry.start_offset.0);
        }
        bytes.extend_from_slice(&self.producer_snapshot);
        let crc = crc32c(&bytes[CRC_START..]);
        bytes[CRC_START - 4..CRC_START].copy_from_slice(&crc.to_be_bytes());
        bytes.into()
    }

    pub fn parse(bytes: &[u8]) -> Result<Indexes, FormatError> {
        let found = bytes.len() as u64;
        let mut fields = bytes.strip_prefix(MAGIC).ok_or(FormatError::Foreign)?;
        if bytes.len() < HEADER_BYTES {
            let expected = HEADER_BYTES as u64;
            return Err(FormatError::Length { expected, found });
        }
        let version = fields.get_u32();
        if version != VERSION {
            return Err(FormatError::Version {
                expected: VERSION,
                found: version,
            });
        }
        let (stored, computed) = (fields.get_u32(), crc32c(fields));
        if stored != computed {
            return Err(FormatError::Crc { stored, computed });
        }
        let (base_offset, end) = (Offset(fields.get_i64()), Offset(fields.get_i64()));
        let size_bytes = fields.get_u64();
        let sections = [
            CHUNK_ENTRY_BYTES,
            transaction_index::ENTRY_BYTES,
            EPOCH_ENTRY_BYTES,
            1,
        ]
        .map(|entry_bytes| u64::from(fields.get_u32()) * entry_bytes as u64);
        let expected = HEADER_BYTES as u64 + sections.iter().sum::<u64>();
        if expected != found {
            return Err(FormatError::Length { expected, found });
        }
        let [chunks, aborted, epochs, snapshot] = sections.map(|section_bytes| {
            let (section, rest) = fields.split_at(section_bytes as usize);
            fields = rest;
            section
        });
        let chunks = chunks.chunks(CHUNK_ENTRY_BYTES).map(|mut entry| Chunk {
            base_offset: Offset(entry.get_i64()),
            position: entry.get_u64(),
            max_timestamp: Timestamp(entry.get_i64()),
        });
        let epochs = epochs.chunks(EPOCH_ENTRY_BYTES).map(|mut entry| EpochEntry {
            epoch: LeaderEpoch(entry.get_i32()),
            start_offset: Offset(entry.get_i64()),
        });
        let indexes = Indexes {
            base_offset,
            end,
            size_bytes,
            chunks: chunks.collect(),
            aborted: transaction_index::parse(aborted)
                .map_err(|error| FormatError::Content(format!("aborted transactions: {error}")))?,
            leader_epochs: epochs.collect(),
            producer_snapshot: Bytes::copy_from_slice(snapshot),
        };
        indexes.check()?;
        Ok(indexes)
    }

    /// Checks that these are the indexes of the entry's segment.
    pub fn check_against(&self, entry: &Entry) -> Result<(), FormatError> {
        let found = (self.base_offset, self.end, self.size_bytes);
        require(found == (entry.base_offset, entry.end, entry.size_bytes), || {
            format!(
                "these are the indexes of another segment, from offset {} to {}",
                found.0, found.1
            )
        })
    }

    fn check(&self) -> Result<(), FormatError> {
        let are_inside = match (self.chunks.first(), self.chunks.last()) {
            (Some(first), Some(last)) => {
                first.position == 0 && last.position < self.size_bytes && last.base_offset < self.end
            }
            _ => self.size_bytes == 0,
        };
        let grows = |a: &Chunk, b: &Chunk| a.position < b.position && a.base_offset < b.base_offset;
        require(are_inside && self.chunks.is_sorted_by(grows), || {
            "the chunks do not cover the segment in order".to_owned()
        })?;
        let grows = |a: &EpochEntry, b: &EpochEntry| a.epoch < b.epoch && a.start_offset <= b.start_offset;
        require(self.leader_epochs.is_sorted_by(grows), || {
            "the leader epochs are out of order".to_owned()
        })
    }
}

/// Collects the chunks of a segment from its batches.
#[derive(Clone, Debug, Default)]
pub struct ChunkTable {
    pub chunks: Vec<Chunk>,
    /// Size of the batches so far.
    pub size_bytes: u64,
}

impl ChunkTable {
    /// Notes the next batch.
    pub fn push(&mut self, base_offset: Offset, size_bytes: usize, max_timestamp: Timestamp) {
        let (position, max_timestamp) = (self.size_bytes, max_timestamp.max(Timestamp::NONE));
        match self.chunks.last_mut() {
            Some(last) if position - last.position < CHUNK_BYTES => {
                last.max_timestamp = last.max_timestamp.max(max_timestamp);
            }
            _ => self.chunks.push(Chunk {
                base_offset,
                position,
                max_timestamp,
            }),
        }
        self.size_bytes += size_bytes as u64;
    }

    /// The greatest timestamp of all batches, or `NONE`.
    pub fn max_timestamp(&self) -> Timestamp {
        let all = self.chunks.iter().map(|chunk| chunk.max_timestamp);
        all.max().unwrap_or(Timestamp::NONE)
    }
}
