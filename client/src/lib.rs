//! A Kafka client for a whole cluster: a layer over `net::client`, which knows one connection. It prints nothing.
//!
//! [`Cluster`] finds brokers, leaders and coordinators, and keeps a connection to each. [`retry()`] says which failures are
//! worth another try. Each question has a result without the protocol's types, so that any presentation can use it:
//!
//! | question | method of [`Cluster`] | result |
//! |---|---|---|
//! | topics | `topics`, `describe_topics` | [`Topic`], [`DescribedTopic`] |
//! | configs | `configs` | [`ConfigEntry`] |
//! | groups | `groups`, `group` | [`ListedGroup`], [`Group`] |
//! | lag | `lag` | [`PartitionLag`] |
//! | health | `health`, `describe_brokers` | [`Health`], [`Broker`] |
//!
//! [`Producer`], [`Reader`] and [`Membership`] write and read records.

mod assignment;
mod batches;
mod cause;
mod cluster;
mod configs;
mod control;
mod delete_topic;
mod described_topic;
mod endpoint;
mod error;
mod fetch;
mod group;
mod health;
mod http;
mod membership;
mod mismatch;
mod new_topic;
mod numbering;
mod offsets;
mod partitioner;
mod producer;
mod reader;
mod resource;
mod retry;
mod security;
mod token;
mod topic;

pub use assignment::{TopicPartitions, decode_assignment, encode_assignment, encode_subscription};
pub use batches::FetchedBatch;
pub use cause::Cause;
pub use cluster::{ClientConfig, Cluster};
pub use configs::{ConfigEntry, ConfigSource};
pub use described_topic::DescribedTopic;
pub use endpoint::Endpoint;
pub use error::{AskError, refused, text};
pub use fetch::{FetchConfig, Isolation, Position};
pub use group::{
    Application, Committed, Epochs, Explanation, Group, GroupType, Instance, ListedGroup, Member, MemberName,
    Offsets, PartitionLag, Subtopology, TargetAssignment,
};
pub use health::{Broker, Health, MetadataLog};
pub use http::{AdminPort, PageError};
pub use membership::{Membership, MembershipConfig};
pub use mismatch::Mismatch;
pub use new_topic::NewTopic;
pub use numbering::Numbering;
pub use offsets::{OffsetSpec, list_offsets};
pub use partitioner::partition_of_key;
pub use producer::{Acks, Producer};
pub use reader::Reader;
pub use resource::Resource;
pub use retry::{Made, Tries, change, retry};
pub use security::{Security, SecurityError};
pub use topic::{Partition, Topic};
