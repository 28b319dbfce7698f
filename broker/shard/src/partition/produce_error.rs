//! Errors of an append, and their Kafka error codes. No other place maps storage errors to codes.

use engine::batch::{BatchError, BatchFault, BuildError};
use engine::log::{AppendError, DiskFault};
use engine::producers::ProducerError;
use net::produce::{BatchIndexError, ProducePartitionResponse};
use node::schema_ids::Refused;
use types::{ErrorCode, Offset};

use crate::partition::{Partition, TooFewInSync, Unacknowledged};

/// Why records were not appended or not acknowledged.
#[derive(Debug, thiserror::Error)]
pub enum ProduceError {
    #[error("{0}")]
    Batch(#[from] BatchError),
    #[error("{0}")]
    Append(#[from] AppendError),
    #[error("{0}")]
    Disk(#[from] DiskFault),
    #[error("{0}")]
    Build(#[from] BuildError),
    #[error("the partition is not available here: {0}")]
    Unavailable(ErrorCode),
    #[error("in-sync replicas {}, the topic requires {}", .0.in_sync, .0.minimum)]
    NotEnoughReplicas(TooFewInSync),
    #[error("appended, but in-sync replicas {}, the topic requires {}", .0.in_sync, .0.minimum)]
    NotEnoughReplicasAfterAppend(TooFewInSync),
    #[error("appended, but not replicated to the whole ISR in time")]
    TimedOut,
    #[error("earlier records are still not replicated, although their time is over")]
    Overdue,
    /// Another broker may lead already. It may keep or truncate the records.
    #[error("this broker no longer leads the partition, or may have lost it")]
    Deposed,
    /// Unlike Kafka, which writes until the disk is completely full, and then takes it offline.
    #[error("the disk is full; retry when it has free space")]
    NoRoom,
    #[error("no records for the partition")]
    NoRecords,
    /// No coordinator knows the transaction, so nobody would ever end it.
    #[error("a transactional batch needs a producer id, and a request with a transactional.id")]
    NoTransactionalId,
    #[error("the coordinator does not accept records for this transaction: {0}")]
    Transaction(ErrorCode),
    #[error("{0}")]
    SchemaIds(Refused),
    #[error("cannot check the schema ids: the schema registry is loading or has no leader; retry")]
    RegistryUnavailable,
    #[error("an earlier batch of this producer was rejected, and has to be sent first")]
    AfterRejected,
    #[error(
        "the topic is a read-only mirror of the link {0}: write to its source, or run `ringlog mirror promote {0}`"
    )]
    Mirror(Box<str>),
    #[error("the topic is a mirror of the link {0}, and is being promoted; retry")]
    Promoting(Box<str>),
    #[error("the topic is read-only since the rollback of the link {0}: write to its source")]
    Rollback(Box<str>),
}

impl From<Unacknowledged> for ProduceError {
    fn from(_: Unacknowledged) -> ProduceError {
        ProduceError::Deposed
    }
}

impl ProduceError {
    /// The error code for the client.
    pub fn code(&self) -> ErrorCode {
        match self {
            ProduceError::Batch(error) => match error.fault() {
                BatchFault::Corrupt => ErrorCode::CorruptMessage,
                BatchFault::InvalidRecord => ErrorCode::InvalidRecord,
                BatchFault::InvalidTimestamp => ErrorCode::InvalidTimestamp,
                BatchFault::TooLarge => ErrorCode::MessageTooLarge,
                BatchFault::UnsupportedCompression => ErrorCode::UnsupportedCompressionType,
            },
            ProduceError::Append(error) => match error {
                AppendError::Offline(_) | AppendError::DiskFull { .. } | AppendError::Refused { .. } => {
                    ErrorCode::KafkaStorageError
                }
                AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
                AppendError::UnexpectedOffset { .. } | AppendError::EpochAhead { .. } => {
                    ErrorCode::UnknownServerError
                }
                AppendError::StaleEpoch { .. } => ErrorCode::NotLeaderOrFollower,
                AppendError::Producer { source, .. } => match source {
                    ProducerError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
                    ProducerError::InvalidEpoch { .. } => ErrorCode::InvalidProducerEpoch,
                    ProducerError::TransactionOpen { .. } => ErrorCode::InvalidTxnState,
                },
            },
            ProduceError::Disk(_) | ProduceError::NoRoom => ErrorCode::KafkaStorageError,
            ProduceError::Build(_) => ErrorCode::UnknownServerError,
            ProduceError::Unavailable(code) => *code,
            ProduceError::NotEnoughReplicas(_) | ProduceError::Overdue => ErrorCode::NotEnoughReplicas,
            ProduceError::NotEnoughReplicasAfterAppend(_) => ErrorCode::NotEnoughReplicasAfterAppend,
            ProduceError::TimedOut => ErrorCode::RequestTimedOut,
            ProduceError::Deposed => ErrorCode::NotLeaderOrFollower,
            ProduceError::NoRecords => ErrorCode::InvalidRecord,
            ProduceError::NoTransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ProduceError::Transaction(code) => *code,
            ProduceError::SchemaIds(_) => ErrorCode::InvalidRecord,
            // All producers retry this code, and know that nothing was stored. Kafka uses it for a coordinator that loads.
            ProduceError::RegistryUnavailable | ProduceError::Promoting(_) => ErrorCode::NotEnoughReplicas,
            ProduceError::Mirror(_) | ProduceError::Rollback(_) => ErrorCode::PolicyViolation,
            ProduceError::AfterRejected => ErrorCode::OutOfOrderSequenceNumber,
        }
    }

    /// Whether Kafka sends the log start offset with this error. It does so if a working log has judged a whole batch.
    fn has_log_start(&self) -> bool {
        match self {
            ProduceError::Batch(
                BatchError::Empty
                | BatchError::Truncated { .. }
                | BatchError::Magic { .. }
                | BatchError::MoreThanOne { .. },
            )
            | ProduceError::NoRecords
            | ProduceError::NoTransactionalId => false,
            // Kafka's log checks the sequence, and its coordinator checks the rest.
            ProduceError::Transaction(code) => *code == ErrorCode::OutOfOrderSequenceNumber,
            _ => !matches!(
                self.code(),
                ErrorCode::CorruptMessage
                    | ErrorCode::MessageTooLarge
                    | ErrorCode::RecordListTooLarge
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::KafkaStorageError
            ),
        }
    }
}

/// An error as its producer gets it.
#[derive(Debug)]
pub struct Rejection {
    error: ProduceError,
    log_start_offset: Offset,
}

impl Rejection {
    #[cold]
    pub fn new(error: ProduceError, partition: &Partition) -> Rejection {
        let log_start_offset = match error.has_log_start() {
            true => partition.log.start_offset(),
            false => Offset::NONE,
        };
        Rejection {
            error,
            log_start_offset,
        }
    }

    /// The rejection for a partition whose log this broker cannot open.
    pub fn unavailable(code: ErrorCode) -> Rejection {
        Rejection {
            error: ProduceError::Unavailable(code),
            log_start_offset: Offset::NONE,
        }
    }

    /// The response for partition `index`: error code, message, log start offset, and the invalid records.
    pub fn to_response(&self, index: i32) -> ProducePartitionResponse {
        let at = |index: u32, message: String| BatchIndexError {
            batch_index: i32::try_from(index).unwrap_or(i32::MAX),
            message: Some(message),
        };
        let record_errors = match &self.error {
            ProduceError::Batch(error) => {
                let errors = error.record_errors().iter();
                errors.map(|error| at(error.index, error.to_string())).collect()
            }
            ProduceError::SchemaIds(refused) => {
                let errors = refused.records().iter();
                errors.map(|error| at(error.index, error.to_string())).collect()
            }
            _ => Default::default(),
        };
        ProducePartitionResponse {
            record_errors,
            error_message: Some(self.error.to_string()),
            log_start_offset: self.log_start_offset.0,
            ..ProducePartitionResponse::refused(index, self.error.code())
        }
    }
}
