//! Converts the controller's errors to error codes and messages of the protocol. No other place does this.

use kafka_protocol::protocol::StrBytes;
use metadata::controller::ApiError;
use types::ErrorCode;

use super::reply::text;

/// Error code and message for a response that has fields for both.
pub fn code_and_message(result: Result<(), ApiError>) -> (i16, Option<StrBytes>) {
    match result {
        Ok(()) => (ErrorCode::None.code(), None),
        Err(error) => (error.code.code(), error.message.map(text)),
    }
}

/// The error code in a Metadata response for a topic that could not be created. As in Kafka, clients see
/// invalid names; all other errors become a code that makes every client retry. INVALID_REPLICATION_FACTOR
/// would make kafkajs give up.
pub fn metadata_code(error: &ApiError) -> ErrorCode {
    match error.code {
        ErrorCode::InvalidTopicException => ErrorCode::InvalidTopicException,
        _ => ErrorCode::UnknownTopicOrPartition,
    }
}
