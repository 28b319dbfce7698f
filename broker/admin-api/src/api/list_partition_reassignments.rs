//! ListPartitionReassignments: partitions that are moving to other brokers (KIP-455). Any broker can answer.

use std::rc::Rc;

use api::Api;
use api::handling::reply::{broker_ids, topic_name};
use api::request::{Call, Outcome};
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::{ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse};
use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use shard::{Shard, TimeSlice};
use types::{AclOperation, PartitionId, ResourceType};

pub static API: Api = Api::new(46, "ListPartitionReassignments", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ListPartitionReassignmentsRequest = call.decode()?;
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&ListPartitionReassignmentsResponse::default().with_error_code(code.code()));
    }
    let topics = ongoing(&shard.image(), &request).await;
    call.reply(&ListPartitionReassignmentsResponse::default().with_topics(topics))
}

/// Partitions that do not exist or do not move are omitted without an error, as in Kafka.
async fn ongoing(
    image: &ClusterImage,
    request: &ListPartitionReassignmentsRequest,
) -> Vec<OngoingTopicReassignment> {
    let mut topics: Vec<OngoingTopicReassignment> = match &request.topics {
        None => {
            let (mut all, mut slice) = (Vec::new(), TimeSlice::begin());
            for topic in image.topics() {
                slice.pause_if_over().await;
                all.push(of_topic(topic, topic.partitions.keys().copied()));
            }
            all
        }
        Some(asked) => asked
            .iter()
            .filter_map(|asked| {
                let topic = image.topic_by_name(&asked.name)?;
                let indexes = asked.partition_indexes.iter();
                Some(of_topic(topic, indexes.map(|index| PartitionId(*index))))
            })
            .collect(),
    };
    topics.retain(|topic| !topic.partitions.is_empty());
    topics
}

fn of_topic(topic: &TopicImage, indexes: impl Iterator<Item = PartitionId>) -> OngoingTopicReassignment {
    let partitions = indexes.filter_map(|index| of_partition(index, topic.partitions.get(&index)?));
    OngoingTopicReassignment::default()
        .with_name(topic_name(&topic.name))
        .with_partitions(partitions.collect())
}

fn of_partition(index: PartitionId, partition: &PartitionImage) -> Option<OngoingPartitionReassignment> {
    if partition.adding_replicas.is_empty() && partition.removing_replicas.is_empty() {
        return None;
    }
    Some(
        OngoingPartitionReassignment::default()
            .with_partition_index(index.0)
            .with_replicas(broker_ids(&partition.replicas))
            .with_adding_replicas(broker_ids(&partition.adding_replicas))
            .with_removing_replicas(broker_ids(&partition.removing_replicas)),
    )
}

#[cfg(test)]
mod tests {
    use api::handling::reply::text;
    use kafka_protocol::messages::TopicName;
    use kafka_protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
    use metadata::record::{PartitionRecord, Record, TopicRecord};
    use types::BrokerId;
    use uuid::Uuid;

    use super::*;

    /// Topic `still` has a partition at rest. Topic `moving` has one at rest, one that adds broker 3, and one
    /// that removes broker 2.
    fn image() -> ClusterImage {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
        let topic = |name: &str, id| {
            Record::from(TopicRecord {
                name: name.to_owned(),
                topic_id: Uuid::from_u128(id),
                ..TopicRecord::default()
            })
        };
        let partition = |id, index, replicas: &[i32], adding: &[i32], removing: &[i32]| {
            Record::from(PartitionRecord {
                topic_id: Uuid::from_u128(id),
                partition_id: PartitionId(index),
                replicas: ids(replicas),
                adding_replicas: ids(adding),
                removing_replicas: ids(removing),
                ..PartitionRecord::default()
            })
        };
        let records = [
            topic("still", 1000),
            partition(1000, 0, &[1], &[], &[]),
            topic("moving", 1001),
            partition(1001, 0, &[1], &[], &[]),
            partition(1001, 1, &[1, 3, 2], &[3], &[2]),
            partition(1001, 2, &[1, 2], &[], &[2]),
        ];
        ClusterImage::empty("cluster").apply(&records).unwrap().0
    }

    fn listed(topics: Option<&[(&str, &[i32])]>) -> Vec<(String, Vec<i32>)> {
        let asked = topics.map(|topics| {
            let topics = topics.iter().map(|(name, indexes)| {
                ListPartitionReassignmentsTopics::default()
                    .with_name(TopicName(text(*name)))
                    .with_partition_indexes(indexes.to_vec())
            });
            topics.collect()
        });
        let request = ListPartitionReassignmentsRequest::default().with_topics(asked);
        let row = |topic: OngoingTopicReassignment| {
            let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
            (topic.name.to_string(), indexes.collect())
        };
        let found = reactor::run(reactor::Config::default(), async move {
            ongoing(&image(), &request).await
        });
        found.expect("a reactor").into_iter().map(row).collect()
    }

    /// Breaks in production: kafka-reassign-partitions reports running moves as complete, and removes their
    /// throttles.
    #[test]
    fn only_moving_partitions_are_listed() {
        let moving = |indexes: &[i32]| vec![("moving".to_owned(), indexes.to_vec())];
        assert_eq!(listed(None), moving(&[1, 2]));
        assert_eq!(
            listed(Some(&[("moving", &[0, 2, 9]), ("still", &[0]), ("absent", &[0])])),
            moving(&[2])
        );
        assert_eq!(listed(Some(&[])), vec![]);
    }
}
