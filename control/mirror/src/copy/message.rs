//! The inputs of a [`PartitionCopy`](super::PartitionCopy), its requests to the source, and its actions.

use std::ops::Range;
use std::time::Duration;

use config::MirrorStop;
use reactor::Instant;
use types::{ErrorCode, LeaderEpoch, Offset};
use uuid::Uuid;

/// The facts that hold for one leadership of a mirror partition.
#[derive(Clone, Copy, Debug)]
pub struct Leadership {
    /// The epoch in which this broker leads.
    pub leader_epoch: LeaderEpoch,
    /// From the topic's mark. Nil if the source had no topic ids.
    pub source_topic_id: Uuid,
    /// When the topic became a mirror.
    pub created_ms: i64,
    /// The log may have records from before the topic became a mirror.
    pub may_be_adopted: bool,
}

/// The facts that a closed log has, too. `start <= end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogFacts {
    pub start: Offset,
    pub end: Offset,
    /// The epoch of the last batch. `NONE` without one.
    pub last_epoch: LeaderEpoch,
}

/// The open log of the mirror.
pub trait MirrorLog {
    /// Whether the log has ever had records, even if retention has deleted them all.
    fn has_had_records(&self) -> bool;

    /// The greatest epoch at or below `epoch`, and its end offset, as in OffsetForLeaderEpoch.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)>;

    /// The records below it are in object storage, where no truncation reaches them.
    fn tiered_end(&self) -> Option<Offset>;

    /// `delete.retention.ms` if the topic is compacted.
    fn delete_retention(&self) -> Option<Duration>;
}

/// The response needs the open log, and the timestamp of its last batch. The peer is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeedsLog;

/// The next request to the source's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceRequest {
    Fetch(Position),
    /// ListOffsets, for the earliest and the latest offset.
    Offsets,
    /// OffsetForLeaderEpoch.
    EpochEnd(LeaderEpoch),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub offset: Offset,
    /// `LastFetchedEpoch`.
    pub last_epoch: LeaderEpoch,
    /// The last records could not be appended. One batch is enough to find out whether that has changed.
    pub is_probe: bool,
}

/// The source's response for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// A fetch has succeeded, with or without records.
    Fetched {
        high_watermark: Offset,
        log_start: Offset,
    },
    /// A fetch has a `DivergingEpoch`.
    Diverging,
    Offsets {
        start: Offset,
        end: Offset,
    },
    EpochEnd {
        epoch: LeaderEpoch,
        end: Offset,
    },
    Refused(ErrorCode),
}

/// While an action has not ended, the partition is in no request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Append these bytes of the response's records, which are whole batches. Then call `handle_appended`.
    Append(Range<usize>),
    /// Begin the empty log there. Then call `handle_log`, and pass the same response again.
    StartEmptyAt(Offset),
    /// Adopt this log start. It is not above the log end.
    FollowStart(Offset),
    /// Wait until the high watermark has reached this offset.
    AwaitReplicas(Offset),
    /// Ask the controller for at least this leader epoch.
    RaiseEpochs(LeaderEpoch),
    /// Have the controller record the stop.
    Stop(MirrorStop),
    /// From this time on, ask Metadata for the partition's leader. Then call `handle_route` or `handle_failure`.
    PauseUntil(Instant),
}

/// The change of the log that ends a stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncation {
    To(Offset),
    StartOverAt(Offset),
    /// All replicas discard their logs, and the whole partition is copied again.
    CopyAnew {
        /// No replica's log ends beyond this offset. A former leader that is away may have copied more than the present one.
        old_end: Offset,
    },
}
