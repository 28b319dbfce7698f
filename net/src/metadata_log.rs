//! The metadata log as lines for people: the answer to [`Question::MetadataLog`](crate::activity::Question::MetadataLog).
//!
//! The broker writes the lines, so that the secrets in the records never leave it.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPage {
    /// Earlier records exist only as a snapshot.
    pub start_offset: i64,
    pub end_offset: i64,
    pub lines: Vec<LogLine>,
}

/// One record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    pub offset: i64,
    /// By the controller's clock.
    pub timestamp: i64,
    pub controller_epoch: i32,
    /// Kafka's name of the record, or `ControlRecord`.
    pub kind: String,
    pub text: String,
}
