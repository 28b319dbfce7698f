//! A coordinator's question to the leaders of promoted mirrors: has the source committed this transaction?

use serde::{Deserialize, Serialize};
use types::ProducerId;
use uuid::Uuid;

/// The most partitions in one question.
pub const PARTITIONS_MAX: usize = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    pub producer_id: ProducerId,
    /// The epoch of the transaction's records.
    pub producer_epoch: i16,
    /// How far to read back from the promotion, in each partition.
    pub depth_bytes: u64,
}

/// Topic ids and partition indexes.
pub type Partitions = Vec<(Uuid, i32)>;

/// The evidence in the logs about a transaction. The evidence of several partitions is the greatest of
/// theirs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    #[default]
    Absent,
    Committed,
    /// A transaction of this epoch is committed, but a failover may have lost a part of it, or a later one.
    Ambiguous,
    /// A log is still being read, or has no leader.
    Pending,
    /// The source or the promotion has aborted a transaction of this epoch.
    Aborted,
}
