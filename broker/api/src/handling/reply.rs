//! The protocol's strings and ids in responses.

use kafka_protocol::messages::{BrokerId, TopicName};
use kafka_protocol::protocol::StrBytes;
pub use net::text;

/// Leader id of a partition without a leader.
pub const NO_LEADER: i32 = -1;
pub const NO_CONTROLLER: BrokerId = BrokerId(-1);
/// The client did not ask for the authorized operations.
pub const OPERATIONS_NOT_ASKED: i32 = i32::MIN;

pub fn topic_name(value: &str) -> TopicName {
    TopicName(text(value))
}

pub fn broker_ids(ids: &[types::BrokerId]) -> Vec<BrokerId> {
    ids.iter().map(|id| BrokerId(id.0)).collect()
}

pub fn optional(value: Option<String>) -> Option<StrBytes> {
    value.map(text)
}
