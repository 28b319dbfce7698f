//! Names of partitions: by topic name, and by topic id.

use std::fmt;

use uuid::Uuid;

use crate::number::number;

number! {
    /// Number of a partition within its topic, from 0.
    PartitionId(i32)
}
number! {
    /// Counts the changes of a partition's state. AlterPartition compares and increments it (KIP-497).
    PartitionEpoch(i32)
}

impl PartitionId {
    /// Index in a list of all partitions of the topic. `None` for negative numbers, which the wire format allows.
    pub fn index(self) -> Option<usize> {
        usize::try_from(self.0).ok()
    }
}

/// A partition by topic name. A topic that is deleted and created again keeps its name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: PartitionId,
}

impl TopicPartition {
    pub fn new(topic: impl Into<String>, partition: PartitionId) -> Self {
        TopicPartition {
            topic: topic.into(),
            partition,
        }
    }
}

/// The name of the partition's directory in Kafka: `topic-partition`.
impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A partition by topic id. A topic that is deleted and created again gets a new id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TopicIdPartition {
    pub topic_id: Uuid,
    pub partition: PartitionId,
}

impl TopicIdPartition {
    pub const fn new(topic_id: Uuid, partition: PartitionId) -> Self {
        TopicIdPartition { topic_id, partition }
    }
}
