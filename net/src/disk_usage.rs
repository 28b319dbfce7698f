//! The answer to the [question](crate::activity::Question) about the use of a broker's disks. Fields that a broker of another version
//! lacks have their default.

use serde::{Deserialize, Serialize};

/// The bytes in use on the file system of one directory. The broker's files count with their allocated blocks, as in `du`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskUsage {
    pub path: String,
    /// The directory is `ringlog.journal.dir`, and no log directory.
    pub is_journal_disk: bool,
    /// All files of the file system, as in `df`.
    pub used: u64,
    /// Blocks that only root may use. They are neither used nor usable.
    pub reserved: u64,
    /// The record batches of the broker's replicas.
    pub logs: u64,
    /// The other files of those replicas, and blocks that are allocated ahead of their writes.
    pub indexes: u64,
    /// Segments and partitions that wait for `file.delete.delay.ms`.
    pub deleted: u64,
    /// Deleted segments that wait for reuse, and the old bytes in reused segments.
    pub spares: u64,
    pub strays: u64,
    /// The unfinished output of compaction, and of moves between log directories.
    pub copies: u64,
    pub journal: u64,
    /// The metadata log, its kept predecessors, and the checkpoints.
    pub metadata: u64,
    /// Damaged and truncated records that are left to the operator.
    pub saved: u64,
    /// The largest strays first.
    pub largest_strays: Vec<StrayUsage>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StrayUsage {
    /// The name of its folder.
    pub name: String,
    pub bytes: u64,
    /// The cluster has a topic with its id. The broker never deletes other strays.
    pub has_topic: bool,
}
