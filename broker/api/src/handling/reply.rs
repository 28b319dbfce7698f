//! Conversions from our types to the protocol's strings and ids.

use kafka_protocol::messages::{BrokerId, TopicName};
use kafka_protocol::protocol::StrBytes;
pub use net::text;

pub fn topic_name(value: &str) -> TopicName {
    TopicName(text(value))
}

pub fn broker_ids(ids: &[types::BrokerId]) -> Vec<BrokerId> {
    ids.iter().map(|id| BrokerId(id.0)).collect()
}

pub fn optional(value: Option<String>) -> Option<StrBytes> {
    value.map(text)
}
