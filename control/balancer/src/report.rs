//! A broker's description of its disks and its replicas. Reports stay in the memory of the controller's broker.

use serde::{Deserialize, Serialize};
use types::DirectoryId;
use uuid::Uuid;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    pub shard_count: usize,
    pub file_systems: Vec<FileSystemReport>,
    /// All of `log.dirs`.
    pub directories: Vec<DirectoryReport>,
    /// Replicas without bytes and without traffic are left out.
    pub topics: Vec<TopicReport>,
    /// The broker has object storage, and cannot reach it.
    pub is_bucket_away: bool,
    /// The broker's configuration lets it be a voter of the metadata quorum. Brokers of 0.7.0 do not tell.
    #[serde(default)]
    pub can_vote: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FileSystemReport {
    /// Used and available bytes together, as `df` counts them. Blocks that are reserved for root are in neither.
    pub capacity_bytes: u64,
    /// Without the spares for reuse, which are freed on demand.
    pub used_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DirectoryReport {
    /// `None`: it was unreadable at the start.
    pub id: Option<DirectoryId>,
    pub path: String,
    /// The position in [`Report::file_systems`]. `None`: the directory is offline.
    pub file_system: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopicReport {
    pub id: Uuid,
    pub replicas: Vec<ReplicaReport>,
}

/// The keys are short, because a report has ten thousand of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicaReport {
    #[serde(rename = "p")]
    pub partition: i32,
    /// The size of the local log.
    #[serde(rename = "b")]
    pub bytes: u64,
    #[serde(rename = "e")]
    pub end_offset: i64,
    /// Bytes that the replica has appended as the leader. This counter begins at 0 whenever the log is opened.
    #[serde(rename = "i", skip_serializing_if = "is_zero")]
    pub bytes_in: u64,
    /// Bytes that it has sent to consumers, not to followers. This counter also begins at 0 whenever the log is opened.
    #[serde(rename = "o", skip_serializing_if = "is_zero")]
    pub bytes_out: u64,
    /// The size of the copy, while the replica moves to another log directory.
    #[serde(rename = "f", skip_serializing_if = "Option::is_none")]
    pub future_bytes: Option<u64>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}
