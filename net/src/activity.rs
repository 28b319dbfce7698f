//! Facts that Kafka's protocol has no field for: a broker's recent traffic, its throttled clients, and why a group
//! rebalanced. The admin port has them, too, but is often reachable only from the broker's own machine.
//!
//! A [`Question`] travels as JSON in a tagged field of DescribeCluster, like [`control_state`](crate::control_state).
//! The response has the answer in the same field. An earlier broker skips the field, and its response has none.
//! Requests about mirrors and the balancer have [their own API key](crate::service_admin). Releases up to 0.4.0 use the field for them.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::client_list::Selection;
use crate::lag::{Cursor, Lookup};
use crate::source_commit::{Partitions, Search};

/// Kafka numbers its tags from 0. This one leaves room for them.
pub const TAG: i32 = 10_100;

/// Brokers end their intervals at multiples of this time by the wall clock, so that those of a cluster can be added.
pub const INTERVAL_MS: i64 = 5_000;

/// The longest group id, if JSON escapes each of its bytes.
const QUESTION_BYTES_MAX: usize = 6 * i16::MAX as usize + 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "about", rename_all = "snake_case")]
pub enum Question {
    /// Gets a [`Report`]. Needs DESCRIBE on the cluster.
    Broker { with_history: bool },
    /// Gets a [`ClientList`](crate::client_list::ClientList). Needs DESCRIBE on the cluster.
    Clients { selection: Selection },
    /// Gets a [`DiskUsage`](crate::disk_usage::DiskUsage) for each online directory. Needs DESCRIBE on the cluster. Strays of topics
    /// without DESCRIBE are counted, but not named.
    DiskUsage,
    /// Gets the page `/groups/GROUP` of the admin port, or `null`. Needs DESCRIBE on the group.
    Group { group: String },
    /// Gets a [`tiers::Bucket`](crate::tiers::Bucket), or `null` from a broker without one. Needs DESCRIBE on the cluster.
    Bucket,
    /// Gets the [`tiers::Partition`](crate::tiers::Partition)s that the broker leads. Topics without DESCRIBE are left out.
    Tiers { topics: Vec<String> },
    /// Makes the broker upload its records and write its backups now, for as long as the question is repeated. `is_first` includes
    /// the records up to this moment. Gets a [`tiers::Upload`](crate::tiers::Upload), or `null` from a broker without a bucket.
    /// Needs ALTER on the cluster. Topics without DESCRIBE are counted, but not named.
    Upload { is_first: bool },
    /// Gets the [`MissingOffsets`](crate::damage::MissingOffsets) of the broker's replicas. Needs DESCRIBE on the cluster. Topics
    /// without DESCRIBE are left out.
    Damage,
    /// Gets the [`StalledWork`](crate::stalls::StalledWork) of the broker's replicas. Needs DESCRIBE on the cluster. Topics without
    /// DESCRIBE are left out.
    Stalls,
    /// Gets the milliseconds by which the broker's clock is ahead of most brokers, or 0 if they agree. Needs DESCRIBE on the cluster.
    Clock,
    /// Gets the number of tasks that have panicked since the broker's start. Needs DESCRIBE on the cluster.
    Panics,
    /// Gets the id of each impaired broker, with the cause as text. Needs DESCRIBE on the cluster.
    Impairments,
    /// Gets [`HiddenTopics`](crate::hidden_topics::HiddenTopics). Needs DESCRIBE on the cluster.
    HiddenTopics,
    /// Gets id and logged address of each voter that does not answer there: this broker, or a dedicated controller. Needs DESCRIBE on the cluster.
    WrongAddress,
    /// Gets a [`config::SettingsComparison`] of all live brokers. Needs DESCRIBE_CONFIGS on the cluster.
    Settings,
    /// Gets a [`BrokerSetup`](crate::setup::BrokerSetup). Needs DESCRIBE and DESCRIBE_CONFIGS on the cluster.
    Setup,
    /// Gets a [`LogPage`](crate::metadata_log::LogPage) that begins at this offset. Needs CLUSTER_ACTION, as a fetch of that log does.
    MetadataLog { from: i64 },
    /// Gets an [`Unread`](crate::lag::Unread) for each cursor, or `null` if the broker does not lead the partition. Topics without
    /// DESCRIBE get `null`, too.
    Unread { cursors: Vec<Cursor>, lookup: Lookup },
    /// Gets the [`Sample`](crate::lag::Sample)s of the last `span_ms`, by group. Groups and topics without DESCRIBE are left out.
    LagHistory { groups: Vec<String>, span_ms: u64 },
    /// Gets the [`Evidence`](crate::source_commit::Evidence) of promoted partitions that the broker leads. Needs CLUSTER_ACTION.
    SourceCommit { search: Search, partitions: Partitions },
    /// Holds a `mirror::MirrorRequest`, and gets a `Result<mirror::MirrorResponse, types::Refusal>`. The ACLs depend on the request.
    Mirror { request: serde_json::Value },
    /// Holds a `balancer::BalanceRequest`, and gets a `Result<balancer::BalanceResponse, types::Refusal>`. The ACLs depend on the request.
    Balance {
        request: serde_json::Value,
        /// Another broker has authorized the request and audits it. It needs CLUSTER_ACTION, and is not forwarded again.
        #[serde(default)]
        is_forwarded: bool,
    },
    /// Gets a `Result<types::StoreStatus, types::Refusal>`. Needs DESCRIBE on the cluster for a status, otherwise ALTER.
    Store { action: types::StoreAction },
    /// The result and the ACLs depend on the request.
    DeletedTopics { request: crate::deleted_topics::Request },
    /// Gets a `Result<Vec<types::StopCheck>, types::Refusal>` from the controller. Needs DESCRIBE on the cluster. Partitions of topics
    /// without DESCRIBE are counted, but not named.
    Stop { stops: types::StopQuestion },
}

impl Question {
    pub fn decode(bytes: &[u8]) -> Option<Question> {
        (bytes.len() <= QUESTION_BYTES_MAX).then(|| decode(bytes))?
    }
}

/// The activity of one broker. Fields that a broker of another version lacks have their default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub version: String,
    pub io_backend: String,
    pub uptime_ms: u64,
    pub connection_count: u64,
    pub store: Store,
    /// The last few seconds, up to the question.
    pub recent: Interval,
    /// The load of each shard's core during `recent`, in thousandths.
    pub core_loads: Vec<u16>,
    /// Oldest first.
    pub history: Vec<Interval>,
    /// Upper bounds of the buckets of [`Interval::produce_counts`]. One more bucket has no bound.
    pub latency_bounds_us: Vec<u64>,
    /// Longest delay first.
    pub throttled: Vec<Throttled>,
}

/// The metadata log, as one broker knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Store {
    /// The scheme of `ringlog.store`.
    pub kind: String,
    /// The last offset that the broker has applied.
    pub offset: i64,
    pub controller_epoch: i32,
    pub last_write_age_ms: Option<u64>,
}

/// Traffic of producers and consumers. Replication is not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Interval {
    /// By the broker's wall clock.
    pub end_ms: i64,
    pub length_ms: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub records_in: u64,
    pub records_out: u64,
    /// Produce requests by their latency, without the empty buckets at the end. Unlike percentiles, counts can be added.
    pub produce_counts: Vec<u64>,
    /// The load of the busiest core, in thousandths.
    pub core_load_max: u16,
}

/// Clients that a quota has delayed in the last seconds. Without user and client id: those beyond the broker's table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Throttled {
    pub user: Option<String>,
    pub client_id: Option<String>,
    /// Kafka's name, such as `producer_byte_rate`.
    pub quota: String,
    /// The last delay that a client was told.
    pub delay_ms: u64,
    /// The waits of its connections since the broker's start. Delays that overlap on one connection count once.
    pub total_ms: u64,
}

pub fn encode(message: &impl Serialize) -> Bytes {
    // Only a map with keys other than strings can fail, and no message has one.
    Bytes::from(serde_json::to_vec(message).unwrap_or_default())
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client stops a shard with a question, or a group with an odd name has no explanation.
    #[test]
    fn a_question_reads_back_and_other_bytes_are_none() {
        let group = "\u{1}".repeat(i16::MAX as usize);
        let request = serde_json::json!({ "alter": { "bytes_per_second": u64::MAX, "source": null } });
        for question in [
            Question::Broker { with_history: true },
            Question::Group { group },
            Question::Mirror { request },
        ] {
            assert_eq!(Question::decode(&encode(&question)), Some(question));
        }
        let nested = format!("{{\"a\":{}", "[".repeat(100_000));
        for bytes in ["", "{}", "7", "{\"about\":\"group\"}", &nested] {
            assert_eq!(Question::decode(bytes.as_bytes()), None);
        }
    }
}
