//! The [requests](crate::service_admin) about deleted topics whose objects are still in the bucket. Each gets a `Result` with a `Refusal`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Gets a map with the milliseconds for which the bucket would keep each of these topics after its deletion. It lacks the topics
    /// that would not be kept, and those without DESCRIBE.
    Preview { topics: Vec<String> },
    /// Gets the [`DeletedTopic`]s of one name, or all. Those without DESCRIBE are left out.
    List { topic: Option<String> },
    /// Gets `null` once the topic's objects are ordered to be deleted. Needs ALTER on the cluster, and DELETE on the topic.
    Purge {
        topic: String,
        id: String,
        deleted_ms: i64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTopic {
    pub name: String,
    pub id: String,
    /// Below the bucket's URL.
    pub folder: String,
    /// `None`: the brokers are deleting the objects.
    pub kept: Option<Kept>,
}

/// What a restore needs besides the objects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    pub deleted_ms: i64,
    pub until_ms: i64,
    pub partition_count: usize,
    pub replication_factor: usize,
    pub is_compacted: bool,
    pub next_producer_id: i64,
    /// Only if the request names the topic, and the user has DESCRIBE_CONFIGS on it.
    pub configs: Option<BTreeMap<String, String>>,
}
