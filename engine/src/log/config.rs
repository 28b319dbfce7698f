//! The configuration of one partition, with Kafka's names, units and defaults.

use crate::batch::TimestampType;
use crate::clock::Clock;
use crate::recovery::RecoveryRules;
use types::Timestamp;

/// How old records are removed (`cleanup.policy`). Both ways may apply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Remove whole segments by age and size.
    pub delete: bool,
    /// Keep the last record of every key.
    pub compact: bool,
}

impl CleanupPolicy {
    pub const DELETE: CleanupPolicy = CleanupPolicy {
        delete: true,
        compact: false,
    };
    pub const COMPACT: CleanupPolicy = CleanupPolicy {
        delete: false,
        compact: true,
    };
    pub const COMPACT_DELETE: CleanupPolicy = CleanupPolicy {
        delete: true,
        compact: true,
    };
}

/// The failure that an acknowledged record survives (`ringlog.durability`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// A power failure: the record is on stable storage.
    #[default]
    Journal,
    /// The end of the process: the record is in the page cache, as with Kafka. `flush_messages` and `flush_ms` limit
    /// the loss when power fails.
    PageCache,
}

/// The topic configuration that the log needs. `-1` means "no limit" where Kafka defines it so.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// Largest size of a segment file. Smaller: retention and compaction act sooner, but there are more files.
    pub segment_bytes: u32,
    /// Age at which a segment is closed even if it is not full.
    pub segment_ms: i64,
    /// A random part of this is subtracted from `segment_ms`, so that many partitions do not roll in the same second.
    pub segment_jitter_ms: i64,
    /// Largest size of each index of a segment. A full index closes the segment.
    pub segment_index_bytes: u32,
    /// Bytes of log between two index entries. Smaller: bigger index, shorter scans.
    pub index_interval_bytes: u32,
    pub retention_ms: i64,
    pub retention_bytes: i64,
    /// `None` if `remote.storage.enable` is false. A log that had remote records then gives them up, so the value must not
    /// depend on whether the broker can reach a bucket.
    pub tiering: Option<Tiering>,
    pub cleanup_policy: CleanupPolicy,
    pub durability: Durability,
    /// Number of unsynced records that starts a sync.
    pub flush_messages: i64,
    /// Age of unsynced records that starts a sync.
    pub flush_ms: i64,
    pub message_timestamp_type: TimestampType,
    /// How long a compacted log keeps a tombstone.
    pub delete_retention_ms: i64,
    /// Age below which a record is not compacted.
    pub min_compaction_lag_ms: i64,
    /// Age at which a record is compacted regardless of `min_cleanable_dirty_ratio`.
    pub max_compaction_lag_ms: i64,
    /// Share of uncompacted bytes at which compaction runs.
    pub min_cleanable_dirty_ratio: f64,
    /// How long a removed file stays on the disk, for readers that still use its name.
    pub file_delete_delay_ms: i64,
    /// Reserve the disk space of the whole segment at once.
    pub preallocate: bool,
    /// `producer.id.expiration.ms`: how long the log remembers the sequence of an idle producer.
    pub producer_id_expiration_ms: i64,
    /// `log.cleaner.dedupe.buffer.size`: memory for the key map of one compaction round.
    pub cleaner_dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: how full the key map may get. Fuller: fewer rounds, but longer searches.
    pub cleaner_load_factor: f64,
    /// Bytes that a compaction may read and write. No limit unless the number is positive.
    pub cleaner_bytes_per_second: f64,
    /// Corrects the time that callers pass, wherever it decides when data expires.
    pub clock: Clock,
}

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

impl Default for LogConfig {
    fn default() -> Self {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            retention_ms: 7 * DAY_MS,
            retention_bytes: -1,
            tiering: None,
            cleanup_policy: CleanupPolicy::DELETE,
            durability: Durability::Journal,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            message_timestamp_type: TimestampType::CreateTime,
            delete_retention_ms: DAY_MS,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            min_cleanable_dirty_ratio: 0.5,
            file_delete_delay_ms: 60_000,
            preallocate: false,
            producer_id_expiration_ms: DAY_MS,
            cleaner_dedupe_buffer_bytes: 128 << 20,
            cleaner_load_factor: 0.9,
            cleaner_bytes_per_second: f64::INFINITY,
            clock: Clock::default(),
        }
    }
}

impl LogConfig {
    /// Age at which the active segment is closed. A compacted log closes it in time for `max_compaction_lag_ms`,
    /// because the active segment is never compacted.
    pub(super) fn roll_after_ms(&self) -> i64 {
        if self.cleanup_policy.compact {
            self.segment_ms.min(self.max_compaction_lag_ms.max(1))
        } else {
            self.segment_ms
        }
    }

    pub(super) fn recovery_rules(&self, now: Timestamp) -> RecoveryRules {
        RecoveryRules {
            index_interval_bytes: self.index_interval_bytes,
            is_compacted: self.cleanup_policy.compact,
            is_tiered: self.tiering.is_some(),
            producer_id_expiration_ms: self.producer_id_expiration_ms,
            now,
            earliest: self.clock.earliest(now),
        }
    }
}

/// The settings of a log with `remote.storage.enable`. `-1` means "no limit".
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Tiering {
    /// `local.retention.ms`, with -2 resolved.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, with -2 resolved.
    pub local_retention_bytes: i64,
}
