//! The commands' client of a whole cluster: a thin layer over `net::client`, which knows one connection.
//!
//! [`Cluster`] finds brokers, leaders and coordinators and keeps a connection to each; [`retry`] says which failures
//! are worth another try. The rest is one file per conversation: [`offsets`], [`producer`], [`fetch`], [`membership`].

mod assignment;
mod batches;
mod cluster;
mod control;
mod endpoint;
mod error;
mod fetch;
mod http;
mod membership;
mod new_topic;
mod offsets;
mod partitioner;
mod producer;
mod retry;
mod security;
mod token;
mod topic;

pub use assignment::{
    TopicPartitions, decode_assignment, decode_subscription, encode_assignment, encode_subscription,
};
pub use batches::for_each_record;
pub use cluster::{ClientConfig, Cluster};
pub use endpoint::Endpoint;
pub use error::{AskError, refused, text};
pub use fetch::{FetchConfig, Position, fetch};
pub use http::{AdminPort, encode_segment};
pub use membership::{Membership, MembershipConfig, commit_topics};
pub use new_topic::NewTopic;
pub use offsets::{OffsetSpec, list_offsets};
pub use partitioner::partition_of_key;
pub use producer::{Acks, Producer};
pub use retry::{Made, Tries, change, retry};
pub use security::{Security, SecurityError};
pub use topic::{Partition, Topic};
