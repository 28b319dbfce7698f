//! The lag of groups as a time, and its history: the answers to two questions of [`activity`](crate::activity).

use serde::{Deserialize, Serialize};

/// Cursors in one question. They fit into it also with the longest topic names.
pub const CURSORS_MAX: usize = 500;
/// Groups in one question about the history.
pub const GROUPS_MAX: usize = 500;
/// A group with a longer id has no history.
pub const GROUP_BYTES_MAX: usize = 255;

/// The position of a group in a partition.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cursor {
    pub topic: String,
    pub partition: i32,
    /// An offset below the log start stands for the log start.
    pub offset: i64,
}

/// The work that a leader may do for an [`Unread`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lookup {
    /// Reads no record, and sets [`Unread::has_transactions`].
    Offsets,
    /// Reads a timestamp if the log is open.
    OpenLogs,
    /// Reads a timestamp, and opens an idle log if necessary.
    AllLogs,
}

/// The records of a partition from a [`Cursor`] on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unread {
    /// The log start offset.
    pub start: i64,
    /// The high watermark.
    pub end: i64,
    pub oldest: Oldest,
    /// The log is open, and remembers a transactional producer.
    pub has_transactions: bool,
    /// The log has stayed closed since a clean shutdown, so ListOffsets would open it only to tell the same start and end.
    pub is_unopened: bool,
}

/// The oldest unread record of some partitions. The default stands for none. Transaction markers are no records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Oldest {
    pub timestamp_ms: Option<i64>,
    /// An older record may be unread, too.
    pub is_partial: bool,
}

impl Oldest {
    pub const UNKNOWN: Oldest = Oldest {
        timestamp_ms: None,
        is_partial: true,
    };

    /// Kafka's -1 means that the record has no timestamp.
    pub fn at(timestamp_ms: i64) -> Oldest {
        Oldest {
            timestamp_ms: (timestamp_ms >= 0).then_some(timestamp_ms),
            is_partial: timestamp_ms < 0,
        }
    }

    pub fn and(self, other: Oldest) -> Oldest {
        Oldest {
            timestamp_ms: self.timestamp_ms.into_iter().chain(other.timestamp_ms).min(),
            is_partial: self.is_partial || other.is_partial,
        }
    }

    /// `None` if nothing is known. A timestamp in the future has the age 0.
    pub fn age_ms(self, now_ms: i64) -> Option<u64> {
        match self.timestamp_ms {
            Some(timestamp_ms) => Some(now_ms.saturating_sub(timestamp_ms).max(0).cast_unsigned()),
            None => (!self.is_partial).then_some(0),
        }
    }

    /// Like [`Oldest::age_ms`], and `None` instead of a lower bound.
    pub fn exact_age_ms(self, now_ms: i64) -> Option<u64> {
        self.age_ms(now_ms).filter(|_| !self.is_partial)
    }
}

/// The lag of a group at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// Time before the answer, so that the clocks of two machines need not agree.
    pub ago_ms: u64,
    pub records: u64,
    /// The age of the oldest unread record, if it was known.
    pub age_ms: Option<u64>,
}
