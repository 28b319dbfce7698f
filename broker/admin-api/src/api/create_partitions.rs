//! CreatePartitions: adds partitions to a topic.

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse};
use metadata::controller::{ApiError, CreatePartitions, NewPartitions};
use shard::Shard;
use types::{AclOperation, BrokerId, ErrorCode, ResourceType};

pub static API: Api = Api::new(37, "CreatePartitions", (0, 3), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Topic)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: CreatePartitionsRequest = call.decode()?;
    let authorize = |name: &str| call.context.authorize(ResourceType::Topic, name);
    let (permitted, denied): (Vec<_>, Vec<_>) = request
        .topics
        .into_iter()
        .partition(|topic| authorize(&topic.name).is_ok());
    let denied = denied.into_iter().map(|topic| {
        let error = ApiError::of(ErrorCode::TopicAuthorizationFailed);
        (topic.name.to_string(), Err(error))
    });
    let names: Vec<String> = permitted.iter().map(|topic| topic.name.to_string()).collect();
    let topics = permitted.into_iter().map(new_partitions).collect();
    let create = CreatePartitions {
        topics,
        validate_only: request.validate_only,
    };
    let results: Vec<(String, Result<(), ApiError>)> = match call.control(&shard, create).await {
        Ok(results) => results
            .into_iter()
            .map(|result| (result.name, result.result))
            .collect(),
        Err(error) => names.into_iter().map(|name| (name, Err(error.clone()))).collect(),
    };
    let results = results.into_iter().chain(denied).map(|(name, result)| {
        let (code, message) = code_and_message(result);
        CreatePartitionsTopicResult::default()
            .with_name(topic_name(&name))
            .with_error_code(code)
            .with_error_message(message)
    });
    call.reply(&CreatePartitionsResponse::default().with_results(results.collect()))
}

fn new_partitions(topic: CreatePartitionsTopic) -> NewPartitions {
    let replicas =
        |ids: Vec<kafka_protocol::messages::BrokerId>| ids.into_iter().map(|id| BrokerId(id.0)).collect();
    NewPartitions {
        name: topic.name.to_string(),
        count: topic.count,
        assignments: topic.assignments.map(|assignments| {
            assignments
                .into_iter()
                .map(|assignment| replicas(assignment.broker_ids))
                .collect()
        }),
    }
}
