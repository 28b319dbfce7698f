//! The answer to the [question](crate::activity::Question) about the topics that a client's metadata lacks.

use serde::{Deserialize, Serialize};

/// Counts of the topics that the client may not describe. It names none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenTopics {
    pub topic_count: usize,
    /// Partitions without a leader, or with fewer in-sync replicas than `acks=all` needs.
    pub unavailable_partition_count: usize,
    /// Partitions with a leader, and with a replica that is out of sync although no reassignment is adding it.
    pub under_replicated_partition_count: usize,
}
