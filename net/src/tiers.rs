//! Answers to the [questions](crate::activity::Question) about tiered storage. Fields that a broker of another version
//! lacks have their default.

use serde::{Deserialize, Serialize};

/// The most topics in one question.
pub const TOPICS_MAX: usize = 500;

/// A broker's bucket, and the sums over the partitions that the broker leads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Bucket {
    /// Why the broker writes nothing to it.
    pub problem: Option<String>,
    pub remote_bytes: u64,
    pub lag_bytes: u64,
    /// The first of the partitions whose uploads are late.
    pub late: Vec<Late>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Late {
    pub topic: String,
    pub partition: i32,
    pub cause: Option<String>,
}

/// A tiered partition, or a compacted one with a backup, as its leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Partition {
    pub topic: String,
    pub partition: i32,
    pub local_bytes: u64,
    pub remote_bytes: u64,
    /// The offset after the last uploaded record.
    pub tiered_end: Option<i64>,
    /// Closed segments that are not uploaded.
    pub lag_bytes: u64,
    /// How long the oldest of them has been due.
    pub lag_ms: u64,
    /// What holds their upload back.
    pub cause: Option<String>,
}
