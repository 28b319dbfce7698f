//! AlterPartitionReassignments: starts, changes and cancels moves of partitions to other brokers (KIP-455).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use kafka_protocol::messages::alter_partition_reassignments_request::ReassignableTopic;
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};
use metadata::controller::{AlterPartitionReassignments, ApiError, ReassignedPartition, TopicReassignments};
use shard::Shard;
use types::{AclOperation, BrokerId, PartitionId, ResourceType};

use crate::handling::by_topic::by_topic;

pub static API: Api = Api::new(45, "AlterPartitionReassignments", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AlterPartitionReassignmentsRequest = call.decode()?;
    let alter = AlterPartitionReassignments {
        topics: request.topics.into_iter().map(reassignments).collect(),
        allow_replication_factor_change: request.allow_replication_factor_change,
    };
    let asked = alter.topics.clone();
    let response = AlterPartitionReassignmentsResponse::default();
    let answered = call.control(&shard, alter).await;
    let response = match answered {
        Ok(results) => response
            .with_allow_replication_factor_change(request.allow_replication_factor_change)
            .with_responses(topics(results)),
        Err(error) => {
            let (code, message) = code_and_message(Err(error.clone()));
            response
                .with_error_code(code)
                .with_error_message(message)
                .with_responses(refused(asked, &error))
        }
    };
    call.reply(&response)
}

fn reassignments(topic: ReassignableTopic) -> TopicReassignments {
    let partitions = topic.partitions.into_iter().map(|partition| {
        let replicas = partition
            .replicas
            .map(|replicas| replicas.into_iter().map(|id| BrokerId(id.0)).collect());
        (PartitionId(partition.partition_index), replicas)
    });
    TopicReassignments {
        name: topic.name.to_string(),
        partitions: partitions.collect(),
    }
}

fn topics(results: Vec<ReassignedPartition>) -> Vec<ReassignableTopicResponse> {
    let results = results.into_iter().map(|reassigned| {
        let result = reassigned.result;
        (reassigned.topic, partition(reassigned.partition, result))
    });
    by_topic(results)
        .map(|(name, partitions)| {
            ReassignableTopicResponse::default()
                .with_name(topic_name(&name))
                .with_partitions(partitions)
        })
        .collect()
}

/// Repeats the error for every partition of the request, as in Kafka: not all clients read the top-level
/// error.
fn refused(asked: Vec<TopicReassignments>, error: &ApiError) -> Vec<ReassignableTopicResponse> {
    let topic = |topic: TopicReassignments| {
        let partitions = topic.partitions.iter();
        ReassignableTopicResponse::default()
            .with_name(topic_name(&topic.name))
            .with_partitions(
                partitions
                    .map(|(index, _)| partition(*index, Err(error.clone())))
                    .collect(),
            )
    };
    asked.into_iter().map(topic).collect()
}

fn partition(index: PartitionId, result: Result<(), ApiError>) -> ReassignablePartitionResponse {
    let (code, message) = code_and_message(result);
    ReassignablePartitionResponse::default()
        .with_partition_index(index.0)
        .with_error_code(code)
        .with_error_message(message)
}
