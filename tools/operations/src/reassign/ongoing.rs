//! Requests about reassignments: list, start and cancel them, and elect leaders afterwards.

use std::collections::BTreeMap;

use balancer::assignment::Assignment;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, ListPartitionReassignmentsRequest,
    TopicName,
};
use net::client::ClientError;
use types::ErrorCode;

use crate::Error;

/// A partition: topic and index.
pub type Key = (String, i32);

/// A partition that is being reassigned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ongoing {
    /// All current replicas, including those in `adding` and `removing`.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// The result for each partition of a request.
pub type Outcomes = Vec<(Key, Result<(), AskError>)>;

/// Partitions per request: Kafka's controller rejects more than some thousands of changes at once.
const PARTITIONS_PER_REQUEST: usize = 1_000;
/// Kafka's code for an election of the preferred leader.
const PREFERRED: i8 = 0;

/// The current reassignments, of `keys` or of all partitions.
pub async fn ongoing(cluster: &Cluster, keys: Option<&[Key]>) -> Result<BTreeMap<Key, Ongoing>, AskError> {
    let asked = keys.map(|keys| {
        let topics = by_topic(keys.iter().map(|key| (key.0.clone(), key.1)));
        topics
            .map(|(topic, partitions)| {
                ListPartitionReassignmentsTopics::default()
                    .with_name(TopicName(text(&topic)))
                    .with_partition_indexes(partitions)
            })
            .collect()
    });
    let request = ListPartitionReassignmentsRequest::default()
        .with_topics(asked)
        .with_timeout_ms(cluster.timeout().as_millis() as i32);
    let answer = retry(cluster.timeout(), async || {
        let answer = cluster.ask_any(&request).await?;
        refused("reassignments", answer.error_code, answer.error_message.as_ref())?;
        Ok(answer)
    })
    .await?;
    let ids = |brokers: Vec<BrokerId>| brokers.into_iter().map(|id| id.0).collect();
    let mut ongoing = BTreeMap::new();
    for topic in answer.topics {
        for partition in topic.partitions {
            let key = (topic.name.0.to_string(), partition.partition_index);
            let found = Ongoing {
                replicas: ids(partition.replicas),
                adding: ids(partition.adding_replicas),
                removing: ids(partition.removing_replicas),
            };
            ongoing.insert(key, found);
        }
    }
    Ok(ongoing)
}

/// Starts the moves.
pub async fn start(cluster: &Cluster, assignments: &[Assignment]) -> Result<Outcomes, Error> {
    let wanted = assignments.iter().map(|assignment| {
        let key = (assignment.topic.clone(), assignment.partition);
        (key, Some(assignment.replicas.clone()))
    });
    alter(cluster, wanted.collect()).await
}

/// Cancels moves. A partition whose move has ended meanwhile has no outcome.
pub async fn cancel(cluster: &Cluster, keys: &[Key]) -> Result<Outcomes, Error> {
    let mut outcomes = alter(cluster, keys.iter().map(|key| (key.clone(), None)).collect()).await?;
    let has_ended = |error: &AskError| error.code() == Some(ErrorCode::NoReassignmentInProgress);
    outcomes.retain(|(_, result)| !result.as_ref().is_err_and(has_ended));
    Ok(outcomes)
}

async fn alter(cluster: &Cluster, wanted: Vec<(Key, Option<Vec<i32>>)>) -> Result<Outcomes, Error> {
    let mut outcomes = Outcomes::new();
    for part in wanted.chunks(PARTITIONS_PER_REQUEST) {
        let partitions = part.iter().map(|((topic, index), replicas)| {
            let replicas = replicas
                .as_ref()
                .map(|replicas| replicas.iter().copied().map(BrokerId).collect());
            let partition = ReassignablePartition::default()
                .with_partition_index(*index)
                .with_replicas(replicas);
            (topic.clone(), partition)
        });
        let topics = by_topic(partitions).map(|(topic, partitions)| {
            ReassignableTopic::default()
                .with_name(TopicName(text(&topic)))
                .with_partitions(partitions)
        });
        let request = AlterPartitionReassignmentsRequest::default()
            .with_topics(topics.collect())
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let answer = retry(cluster.timeout(), async || {
            let answer = cluster.ask_controller(&request).await?;
            refused("reassignment", answer.error_code, answer.error_message.as_ref())?;
            Ok(answer)
        })
        .await;
        // The earlier requests have had their effect, and the error must say so.
        let answer =
            answer.map_err(
                |error| match outcomes.iter().filter(|(_, result)| result.is_ok()).count() {
                    0 => Error::Ask(error),
                    changed => Error::Partitions {
                        failed: wanted.len().saturating_sub(changed),
                        total: wanted.len(),
                        first: Box::new(error),
                    },
                },
            )?;
        for topic in answer.responses {
            for partition in topic.partitions {
                let key = (topic.name.0.to_string(), partition.partition_index);
                let what = format!("{}-{}", key.0, key.1);
                let result = refused(what, partition.error_code, partition.error_message.as_ref());
                outcomes.push((key, result));
            }
        }
    }
    Ok(outcomes)
}

/// Elects the first replicas as leaders. Brokers that are too old for this request do it themselves, some
/// minutes later.
pub async fn elect_preferred(cluster: &Cluster, keys: &[Key]) -> Result<(), AskError> {
    let topics = by_topic(keys.iter().map(|key| (key.0.clone(), key.1)));
    let topics = topics.map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic(TopicName(text(&topic)))
            .with_partitions(partitions)
    });
    let request = ElectLeadersRequest::default()
        .with_election_type(PREFERRED)
        .with_topic_partitions(Some(topics.collect()))
        .with_timeout_ms(cluster.timeout().as_millis() as i32);
    let answer = match cluster.ask_controller(&request).await {
        Err(AskError::Connection(ClientError::NotServed { .. })) => return Ok(()),
        answer => answer?,
    };
    refused("election", answer.error_code, None)
}

/// Groups items by topic, because a request names each topic once.
pub fn by_topic<T>(items: impl Iterator<Item = (String, T)>) -> impl Iterator<Item = (String, Vec<T>)> {
    let mut topics: BTreeMap<String, Vec<T>> = BTreeMap::new();
    for (topic, item) in items {
        topics.entry(topic).or_default().push(item);
    }
    topics.into_iter()
}
