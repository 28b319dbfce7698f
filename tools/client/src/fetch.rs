//! One Fetch request to one leader.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{BrokerId, FetchRequest, TopicName};
use types::ProducerId;

use super::{AskError, Cluster, OffsetSpec, refused, text};

/// The last version that names topics instead of giving their ids.
const VERSION_BY_NAME_MAX: i16 = 12;

#[derive(Debug, Clone, Copy)]
pub struct FetchConfig {
    pub max_wait: Duration,
    pub min_bytes: i32,
    pub max_bytes: i32,
    pub partition_max_bytes: i32,
}

impl Default for FetchConfig {
    /// Kafka's defaults of a consumer.
    fn default() -> Self {
        FetchConfig {
            max_wait: Duration::from_millis(500),
            min_bytes: 1,
            max_bytes: 50 << 20,
            partition_max_bytes: 1 << 20,
        }
    }
}

/// Where the next fetch of a partition begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    pub partition: i32,
    pub offset: i64,
}

/// One partition of a fetch request.
#[derive(Debug, Clone, Copy)]
pub struct Wanted<'a> {
    pub topic: &'a str,
    pub position: Position,
    /// In place of [`FetchConfig::partition_max_bytes`].
    pub max_bytes: Option<i32>,
}

/// Kafka's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    ReadUncommitted,
    /// Without aborted transactions, and only up to the first open one.
    ReadCommitted,
}

impl Isolation {
    /// The end of a partition for a reader at this level.
    pub fn end(self) -> OffsetSpec {
        match self {
            Isolation::ReadUncommitted => OffsetSpec::Latest,
            Isolation::ReadCommitted => OffsetSpec::LastStable,
        }
    }
}

/// The result of a fetch for one partition.
#[derive(Debug)]
pub struct FetchedBatches {
    pub topic: String,
    pub partition: i32,
    pub isolation: Isolation,
    /// See [`Isolation::end`].
    pub end: i64,
    pub last_stable_offset: i64,
    /// Whole batches, perhaps with a cut one at the end; they may begin before the asked offset.
    pub records: Bytes,
    /// The aborted transactions, in the order of their first offsets. Only readers of committed records get
    /// them.
    pub aborted: Vec<AbortedTransaction>,
    /// The partition-level error of the response, if any.
    pub outcome: Result<(), AskError>,
}

#[derive(Debug, Clone, Copy)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: i64,
}

/// Asks a leader once, in the order of `wanted`. Only the first partition with records may get a batch above the limits.
#[reactor::boxed(?Send)]
pub async fn fetch<'a>(
    cluster: &Cluster,
    leader: i32,
    wanted: &[Wanted<'a>],
    config: FetchConfig,
    isolation: Isolation,
) -> Result<Vec<FetchedBatches>, AskError> {
    let mut topics = Vec::new();
    let mut places = BTreeMap::new();
    for Wanted {
        topic,
        position,
        max_bytes,
    } in wanted
    {
        let place = *places.entry(*topic).or_insert_with(|| {
            topics.push(FetchTopic::default().with_topic(TopicName(text(topic))));
            topics.len() - 1
        });
        let partition = FetchPartition::default()
            .with_partition(position.partition)
            .with_current_leader_epoch(-1)
            .with_fetch_offset(position.offset)
            .with_last_fetched_epoch(-1)
            .with_log_start_offset(-1)
            .with_partition_max_bytes(max_bytes.unwrap_or(config.partition_max_bytes));
        topics[place].partitions.push(partition);
    }
    let is_committed = isolation == Isolation::ReadCommitted;
    let request = FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_max_wait_ms(config.max_wait.as_millis() as i32)
        .with_min_bytes(config.min_bytes)
        .with_max_bytes(config.max_bytes)
        .with_isolation_level(is_committed.into())
        .with_session_epoch(-1)
        .with_topics(topics);
    let client = cluster.broker(leader).await?;
    let version = client.version_of::<FetchRequest>()?.min(VERSION_BY_NAME_MAX);
    let answer = cluster.ask_broker_at(leader, version, &request).await?;
    refused("fetch", answer.error_code, None)?;
    let mut fetched = Vec::new();
    for response in answer.responses {
        let topic = response.topic.0.to_string();
        for partition in response.partitions {
            let aborted = partition.aborted_transactions.into_iter().flatten();
            let mut aborted: Vec<_> = aborted
                .map(|transaction| AbortedTransaction {
                    producer_id: ProducerId(transaction.producer_id.0),
                    first_offset: transaction.first_offset,
                })
                .collect();
            aborted.sort_by_key(|transaction| transaction.first_offset);
            let what = format!("{topic}-{}", partition.partition_index);
            fetched.push(FetchedBatches {
                topic: topic.clone(),
                partition: partition.partition_index,
                isolation,
                end: match is_committed {
                    true => partition.last_stable_offset,
                    false => partition.high_watermark,
                },
                last_stable_offset: partition.last_stable_offset,
                records: partition.records.unwrap_or_default(),
                aborted,
                outcome: refused(what, partition.error_code, None),
            });
        }
    }
    Ok(fetched)
}
