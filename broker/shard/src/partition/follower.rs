//! How a partition notifies the followers that fetch it.

use types::TopicIdPartition;

/// A follower's fetch session, as one shard's partitions see it.
pub trait Follower {
    /// The partition has records for this follower.
    fn records_available(&self, partition: &TopicIdPartition);

    /// The high watermark has advanced, or the remote part has changed.
    fn watermarks_changed(&self, partition: &TopicIdPartition);

    /// The session has ended.
    fn is_closed(&self) -> bool;
}
