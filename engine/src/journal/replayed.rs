//! The result of a replay.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::format::TailFindings;
use types::{Offset, TopicIdPartition};

/// Result of a replay.
#[derive(Clone, Debug, Default)]
pub struct Replayed {
    pub frames: u64,
    pub entries: u64,
    /// Batches that segments lacked.
    pub batches_appended: u64,
    pub bytes_appended: u64,
    /// Ends of the partitions with entries. Synced segments have everything below these offsets.
    pub ends: HashMap<TopicIdPartition, Offset>,
    /// Batches that do not continue their log. This alone is no loss: they may follow a batch that was never synced.
    pub batches_without_place: u64,
    /// Partitions that end before records that were durable.
    pub lost: BTreeMap<TopicIdPartition, Loss>,
    /// Signs of damage at the ends of the partitions that had entries.
    pub findings: HashMap<TopicIdPartition, TailFindings>,
    /// Frames that were durable and cannot be read. Their partitions are unknown, so any log may lack its last records. A power
    /// cut during a write over frames that were no longer needed looks the same.
    pub frames_lost: u64,
    /// Partitions whose segments still lack records, because the disk is full. Only in `JournalError::NoRoom`.
    pub waiting: BTreeSet<TopicIdPartition>,
}

impl Replayed {
    /// The recovery point with which to open a log that had entries. After a loss it is above the end of the log.
    pub fn recovery_point(&self, key: TopicIdPartition) -> Option<Offset> {
        let durable_end = self.lost.get(&key).map(|loss| loss.durable_end);
        durable_end.or(self.ends.get(&key).copied())
    }
}

/// Offsets that were durable, and that a log lacks after the replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub end: Offset,
    pub durable_end: Offset,
}
