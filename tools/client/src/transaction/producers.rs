//! Producers and their open transactions, as the leaders of partitions know them.

use kafka_protocol::messages::DescribeProducersRequest;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use types::LeanSort;

use crate::brokers::Batch;
use crate::{AskError, Cluster, Topic, refused, retry};

/// One producer in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerState {
    pub topic: String,
    pub partition: i32,
    pub producer_id: i64,
    pub producer_epoch: i32,
    /// Coordinator epoch of the producer's last marker; -1 without one.
    pub coordinator_epoch: i32,
    pub last_sequence: i32,
    /// The timestamp of its last record, which the producer may have chosen.
    pub last_timestamp_ms: i64,
    /// The first offset of its open transaction.
    pub start_offset: Option<i64>,
}

impl Cluster {
    /// The producers of one topic or of all, in all partitions or in some. Waits for the leaders of these partitions.
    #[reactor::boxed(?Send)]
    pub async fn producers(
        &self,
        topic: Option<&str>,
        partitions: Option<&[i32]>,
    ) -> Result<Vec<ProducerState>, AskError> {
        retry(self.timeout(), async || {
            producers_now(self, topic, partitions).await
        })
        .await
    }
}

async fn producers_now(
    cluster: &Cluster,
    topic: Option<&str>,
    partitions: Option<&[i32]>,
) -> Result<Vec<ProducerState>, AskError> {
    let topics = cluster.topics(topic.as_ref().map(std::slice::from_ref)).await?;
    for topic in &topics {
        let leaderless = match partitions {
            None => topic.leaderless(),
            Some(indexes) => {
                let named: Result<Vec<_>, _> = indexes.iter().map(|index| topic.partition(*index)).collect();
                let leaderless = named?.into_iter().find(|partition| !partition.has_leader());
                leaderless.map(|partition| partition.index)
            }
        };
        if let Some(partition) = leaderless {
            let topic = topic.name.clone();
            return Err(AskError::NoLeader { topic, partition });
        }
    }
    let is_wanted = |_: &str, index| partitions.is_none_or(|indexes| indexes.contains(&index));
    producers_of(cluster, &topics, is_wanted).await
}

/// One try. Partitions without a leader are left out.
pub(super) async fn producers_of(
    cluster: &Cluster,
    topics: &[Topic],
    is_wanted: impl Fn(&str, i32) -> bool,
) -> Result<Vec<ProducerState>, AskError> {
    let mut producers = Vec::new();
    let answers = cluster.ask_leaders(topics, is_wanted, request).await?;
    for topic in answers.iter().flat_map(|answer| &answer.topics) {
        for partition in &topic.partitions {
            let what = format!("producers of {}-{}", &*topic.name.0, partition.partition_index);
            refused(what, partition.error_code, partition.error_message.as_ref())?;
            producers.extend(partition.active_producers.iter().map(|producer| ProducerState {
                topic: topic.name.to_string(),
                partition: partition.partition_index,
                producer_id: producer.producer_id.0,
                producer_epoch: producer.producer_epoch,
                coordinator_epoch: producer.coordinator_epoch,
                last_sequence: producer.last_sequence,
                last_timestamp_ms: producer.last_timestamp,
                start_offset: Some(producer.current_txn_start_offset).filter(|offset| *offset >= 0),
            }));
        }
    }
    producers.lean_sort_by(|a, b| {
        (&a.topic, a.partition, a.producer_id).cmp(&(&b.topic, b.partition, b.producer_id))
    });
    Ok(producers)
}

fn request(batch: Batch) -> DescribeProducersRequest {
    let topics = batch.into_iter().map(|(name, indexes)| {
        TopicRequest::default()
            .with_name(name)
            .with_partition_indexes(indexes)
    });
    DescribeProducersRequest::default().with_topics(topics.collect())
}
