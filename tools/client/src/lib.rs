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
//! | sizes and rates | `usage`, `sample`, `rates` | [`Usage`], [`Sample`], [`Rate`] |
//! | bytes on the disks and in the bucket | `tiers` | [`Tiers`] |
//! | deleted topics that the bucket still has | `deleted_topics` | [`DeletedTopic`] |
//! | lag | `lag`, `lags` | [`PartitionLag`], [`Lags`] |
//! | lag as a time, and its history | `time_lags`, `lag_histories` | [`TimeLags`], [`LagPoint`] |
//! | health | `health`, `describe_brokers`, `observe` | [`Health`], [`Broker`], [`Observation`] and its [`Verdict`] |
//! | fitness for production | `checklist` | [`CheckOutcome`] |
//! | traffic, latency, throttled clients | `activity` | [`Activity`], [`Flow`] |
//! | connected clients, the use of the disks | `clients`, `disks` | [`Clients`], [`Disks`] |
//! | transactions | `transactions`, `transaction`, `producers` | [`ListedTransaction`], [`Transaction`], [`ProducerState`] |
//! | a glance, also while brokers fail | `survey_groups`, `known_lag`, `known_offsets`, `open_transactions` | [`Survey`], [`OpenTransactions`] |
//! | delegation tokens | `tokens` | [`DelegationToken`] |
//! | mirrors of other clusters | `mirror` | the types of the crate `mirror` |
//! | the balancer and decommissions | `balance`, `balance_status` | the types of the crate `balancer` |
//!
//! [`Producer`], [`Reader`] and [`Membership`] write and read records.

mod access;
mod activity;
mod assignment;
mod balance;
mod batches;
mod brokers;
mod cause;
mod checklist;
mod cluster;
mod configs;
mod control;
mod delegation_token;
mod delete_topic;
mod deleted_topics;
mod described_topic;
mod dialer;
mod endpoint;
mod error;
mod fetch;
mod glance;
mod group;
mod health;
mod http;
mod listing;
mod membership;
mod mirror;
mod mismatch;
mod new_topic;
mod numbering;
mod offsets;
mod partitioner;
mod portable_acls;
mod producer;
mod reader;
mod registry;
mod resource;
mod retry;
mod security;
mod service_api;
mod store;
mod tiers;
mod token;
mod topic;
mod transaction;
mod transaction_outcome;
mod usage;

pub use access::{ClientQuota, has_authorizer};
pub use activity::{Activity, BrokerActivity, Clients, Disks, Flow, Report, Store, Throttled};
pub use assignment::{TopicPartitions, decode_assignment, encode_assignment, encode_subscription};
pub use balance::balance_status_of;
pub use batches::FetchedBatch;
pub use cause::Cause;
pub use checklist::{CheckOutcome, CheckStatus};
pub use cluster::{ClientConfig, Cluster};
pub use configs::{ConfigEntry, ConfigSource};
pub use delegation_token::DelegationToken;
pub use deleted_topics::{DeletedTopic, Kept};
pub use described_topic::DescribedTopic;
pub use dialer::Dialer;
pub use endpoint::Endpoint;
pub use error::{AskError, refused, text};
pub use fetch::{FetchConfig, FetchedBatches, Isolation, Position, Wanted, fetch};
pub use group::{
    Application, Committed, Epochs, Explanation, Group, GroupLag, GroupType, Instance, Lags, ListedGroup,
    Member, MemberName, Offsets, Participant, PartitionLag, Rebalance, Subtopology, Survey, SurveyedGroup,
    TargetAssignment,
};
pub use group::{Commits, FoundCommits, GroupListing, LagPoint, TimeLags};
pub use health::{
    AddedReplicas, Broker, Directory, Fact, Health, MetadataLog, MirrorLag, NoAnswer, Note, Observation,
    Reason, Status, Unanswered, Verdict,
};
pub use http::{AdminPort, PageError};
pub use listing::TopicListing;
pub use membership::{Membership, MembershipConfig};
pub use mirror::{is_lasting_stop, link_statuses, problem_name};
pub use mismatch::Mismatch;
pub use new_topic::NewTopic;
pub use numbering::Numbering;
pub use offsets::{OffsetSpec, list_offsets};
pub use partitioner::{Partitioner, partition_of_key};
pub use producer::{Acks, Producer};
pub use reader::Reader;
pub use registry::NoRegistry;
pub use resource::Resource;
pub use retry::{Made, Tries, change, retry, wait_silently};
pub use security::{Security, SecurityError};
pub use tiers::{Tail, Tiers, Upload};
pub use topic::{Partition, Topic};
pub use transaction::{
    HeldPartition, ListedTransaction, OpenTransactions, ProducerState, Transaction, TransactionWriter,
};
pub use transaction_outcome::TransactionOutcome;
pub use usage::{Rate, Sample, Size, Usage};
