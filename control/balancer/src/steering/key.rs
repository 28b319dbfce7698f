//! The key of a partition in the balancer's maps.

use uuid::Uuid;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PartitionKey {
    /// As a number, the id compares several times as fast as a `Uuid`.
    pub topic: u128,
    pub index: i32,
}

impl PartitionKey {
    pub const fn new(topic_id: Uuid, index: i32) -> PartitionKey {
        let topic = topic_id.as_u128();
        PartitionKey { topic, index }
    }
}
