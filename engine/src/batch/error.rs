//! Errors of batches and records, with the expected and the found values.
//!
//! No wire codes here: the broker maps [`BatchError::fault`] to Kafka's error codes, one to one.

use std::fmt;

use thiserror::Error;

use super::codec::CodecError;
use types::{Offset, ProducerId, Sequence, Timestamp};

/// The kinds of error that Kafka returns for a bad batch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum BatchFault {
    /// Damaged in transit. The client may send the batch again (CORRUPT_MESSAGE).
    Corrupt,
    /// Written wrongly by the client (INVALID_RECORD).
    InvalidRecord,
    /// A record's timestamp is outside the topic's bounds (INVALID_TIMESTAMP).
    InvalidTimestamp,
    /// The batch as sent is larger than the topic allows (MESSAGE_TOO_LARGE).
    TooLarge,
    /// An undefined codec number (UNSUPPORTED_COMPRESSION_TYPE).
    UnsupportedCompression,
}

/// Why a batch was rejected, or why bytes are not a batch.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BatchError {
    #[error("no record batch")]
    Empty,
    #[error("batch has {expected} bytes, but only {found} are there")]
    Truncated { expected: usize, found: usize },
    #[error("batch length is {size_bytes} bytes, less than its header of 61")]
    SizeTooSmall { size_bytes: i64 },
    #[error("record format {magic}, expected 2")]
    Magic { magic: i8 },
    #[error("batch has {size_bytes} bytes, but the maximum is {max_bytes}")]
    TooLarge { size_bytes: usize, max_bytes: usize },
    #[error("expected exactly one batch, but {trailing_bytes} bytes follow it")]
    MoreThanOne { trailing_bytes: usize },
    #[error("stored CRC {stored:#010x}, computed {computed:#010x}")]
    Crc { stored: u32, computed: u32 },
    #[error("base offset {found}, expected 0 in a producer's batch")]
    BaseOffset { found: Offset },
    #[error("base offset {base_offset} and last offset delta {last_offset_delta} leave no next offset")]
    OffsetOverflow {
        base_offset: Offset,
        last_offset_delta: i32,
    },
    #[error("invalid record count {count}")]
    RecordCount { count: i32 },
    #[error("record count {count}, but the last offset delta is {last_offset_delta}")]
    CountMismatch { count: i32, last_offset_delta: i32 },
    #[error("batch has {count} records, but the maximum is {max}")]
    TooManyRecords { count: i32, max: i32 },
    #[error("clients may not write control batches")]
    Control,
    #[error("clients may not set a delete horizon")]
    DeleteHorizon,
    #[error("invalid base sequence {sequence} in a batch of producer {producer}")]
    Sequence {
        producer: ProducerId,
        sequence: Sequence,
    },
    #[error("unknown codec {id}")]
    UnknownCodec { id: u8 },
    #[error("{0}")]
    Codec(#[from] CodecError),
    #[error("record {index}: {what}")]
    Malformed { index: u32, what: RecordFault },
    #[error("{bytes} bytes follow the last of {count} records")]
    Remaining { count: i32, bytes: usize },
    /// The batch is well formed, but some of its records break the topic's rules. Never empty.
    #[error("{}", Refused(.0))]
    Records(Box<[RecordError]>),
    #[error("control record key is too short ({0} bytes) or has a negative version")]
    ControlKey(usize),
    #[error("control record value: expected {expected} bytes, found {found}")]
    ControlValue { expected: usize, found: usize },
}

impl BatchError {
    /// The kind of error in Kafka's terms.
    pub fn fault(&self) -> BatchFault {
        match self {
            // Magic 0 and 1 are old formats that clients may no longer send. Any other number is not a batch at all.
            BatchError::Magic { magic: 0 | 1 } => BatchFault::InvalidRecord,
            BatchError::Magic { .. } | BatchError::SizeTooSmall { .. } | BatchError::Crc { .. } => {
                BatchFault::Corrupt
            }
            BatchError::TooLarge { .. } => BatchFault::TooLarge,
            BatchError::UnknownCodec { .. } => BatchFault::UnsupportedCompression,
            BatchError::Records(errors) => {
                if errors.iter().any(|error| error.what.is_about_time()) {
                    BatchFault::InvalidTimestamp
                } else {
                    BatchFault::InvalidRecord
                }
            }
            BatchError::Empty
            | BatchError::Truncated { .. }
            | BatchError::MoreThanOne { .. }
            | BatchError::BaseOffset { .. }
            | BatchError::OffsetOverflow { .. }
            | BatchError::RecordCount { .. }
            | BatchError::CountMismatch { .. }
            | BatchError::TooManyRecords { .. }
            | BatchError::Control
            | BatchError::DeleteHorizon
            | BatchError::Sequence { .. }
            | BatchError::Codec(_)
            | BatchError::Malformed { .. }
            | BatchError::Remaining { .. }
            | BatchError::ControlKey(_)
            | BatchError::ControlValue { .. } => BatchFault::InvalidRecord,
        }
    }

    /// The rejected records, for the record errors of a produce response (BatchIndexAndErrorMessage).
    pub fn record_errors(&self) -> &[RecordError] {
        match self {
            BatchError::Records(errors) => errors,
            _ => &[],
        }
    }
}

/// One record that breaks the topic's rules.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("record {index}: {what}")]
pub struct RecordError {
    /// Position in the batch, from 0.
    pub index: u32,
    pub what: RecordFault,
}

/// The defect of an invalid record.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RecordFault {
    #[error("ends inside a field")]
    Truncated,
    #[error("a number has too many bytes")]
    Varint,
    #[error("length is {announced} bytes, but only {available} are left")]
    Size { announced: i32, available: usize },
    #[error("length is {announced} bytes, but the fields have {found}")]
    SizeMismatch { announced: usize, found: usize },
    #[error("a field has {length} bytes, but only {available} are left")]
    Length { length: i32, available: usize },
    #[error("{count} headers do not fit into the {available} bytes left")]
    HeaderCount { count: i32, available: usize },
    #[error("offset delta {found}, expected {expected}")]
    OffsetDelta { expected: i64, found: i32 },
    #[error("a compacted topic does not accept records without a key")]
    NoKey,
    #[error("timestamp {found} is outside [{earliest}, {latest}]")]
    Timestamp {
        found: Timestamp,
        earliest: Timestamp,
        latest: Timestamp,
    },
    #[error("a producer may not set the timestamp type LogAppendTime")]
    TimestampType,
}

impl RecordFault {
    fn is_about_time(&self) -> bool {
        matches!(self, RecordFault::Timestamp { .. } | RecordFault::TimestampType)
    }
}

/// Prints at most three rejected records, as Kafka's message does.
struct Refused<'a>(&'a [RecordError]);

impl fmt::Display for Refused<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} records rejected", self.0.len())?;
        for error in self.0.iter().take(3) {
            write!(f, "; {error}")?;
        }
        Ok(())
    }
}
