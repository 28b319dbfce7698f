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
    /// Why its backups of the metadata or of the groups' offsets fail or are late.
    pub backup_problem: Option<String>,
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
    /// How long the oldest closed segment has been due for upload.
    pub lag_ms: u64,
    /// The reason why their upload is delayed.
    pub cause: Option<String>,
}

/// The most partitions, and the most topics, that an [`Upload`] names.
pub const NAMES_MAX: usize = 100;

/// How far a broker has come with the records and offsets that it had when `ringlog cluster upload` began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Upload {
    /// All shards have looked at their partitions, so the numbers are complete.
    pub is_counted: bool,
    /// Partitions of the whole cluster that are tiered or have a backup.
    pub partition_count: usize,
    /// Partitions that this broker leads and has uploaded.
    pub uploaded_count: usize,
    /// Uploaded partitions that have newer records by now.
    pub grown_count: usize,
    /// The first of the partitions that are not uploaded, and that this broker leads or nobody does.
    pub missing: Vec<Tail>,
    /// The broker has written its backups of the metadata and of the groups' offsets.
    pub has_backups: bool,
    /// Why it has not.
    pub backup_problem: Option<String>,
    /// Topics whose records never go to the bucket, and the first of their names.
    pub local_topic_count: usize,
    pub local_topics: Vec<String>,
}

/// The records of a partition that the bucket lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Tail {
    pub topic: String,
    pub partition: i32,
    /// The first offset that is not uploaded, and the end of the log when the command began. `None`: unknown.
    pub from: Option<i64>,
    pub below: Option<i64>,
    pub cause: Option<String>,
}
