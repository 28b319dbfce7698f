//! The settings that the rules follow.

use config::{RemoteConfig, TopicConfig};
use types::{Offset, Timestamp};

/// The purpose of a partition's folder in the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// `remote.storage.enable`: the bucket has the older part of the log.
    Tiered,
    /// The bucket has a copy of a compacted log, which stays whole on the disks.
    Backup,
    /// Tiered storage or the backup was switched off. The leader deletes what the bucket still has.
    Off,
}

/// The settings of a topic and of the broker. They may change between any two calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    pub mode: Mode,
    pub is_copy_disabled: bool,
    /// The log copies another cluster, and may have been truncated to follow it.
    pub is_mirror: bool,
    /// The limits of the whole log. `None`: no limit.
    pub retention_ms: Option<u64>,
    pub retention_bytes: Option<u64>,
    /// A closed segment is uploaded when it reaches either lag. Without any, it is never uploaded, as in Kafka.
    pub copy_lag_ms: Option<u64>,
    pub copy_lag_bytes: Option<u64>,
    /// An operator waits for the records below this offset. They wait for no lag and no age.
    pub urgent_below: Offset,
    /// Age at which the active segment is closed for its upload.
    pub roll_ms: u64,
    /// The least time between two replacements of a backup that only save space.
    pub replace_ms: u64,
    pub delete_retention_ms: u64,
    pub delete_delay_ms: u64,
    /// The least time between two deletions, and the longest pause after a failure.
    pub task_interval_ms: u64,
}

impl Policy {
    pub fn new(mode: Mode, topic: &TopicConfig, remote: &RemoteConfig) -> Policy {
        let is_tiered = mode == Mode::Tiered;
        // The list of a backup follows the log start, which the log's own retention moves. That of a mirror follows its source.
        let is_mirror = topic
            .mirror
            .as_ref()
            .is_some_and(|mark| mark.phase.is_read_only());
        let expires = is_tiered && topic.cleanup_policy.delete && !is_mirror;
        Policy {
            mode,
            is_copy_disabled: mode == Mode::Off || (is_tiered && topic.remote.is_copy_disabled),
            is_mirror,
            retention_ms: topic.retention_ms.filter(|_| expires),
            retention_bytes: topic.retention_bytes.filter(|_| expires),
            copy_lag_ms: if is_tiered {
                topic.remote.copy_lag_ms
            } else {
                Some(0)
            },
            copy_lag_bytes: topic.remote.copy_lag_bytes.filter(|_| is_tiered),
            urgent_below: Offset::ZERO,
            roll_ms: if is_tiered {
                remote.upload_ms
            } else {
                remote.backup_ms
            },
            replace_ms: remote.upload_ms,
            delete_retention_ms: topic.delete_retention_ms,
            delete_delay_ms: remote.delete_delay_ms,
            task_interval_ms: remote.task_interval_ms,
        }
    }
}

/// The time `ms` later. Saturates.
pub(super) fn after(time: Timestamp, ms: u64) -> Timestamp {
    Timestamp(time.0.saturating_add_unsigned(ms))
}
