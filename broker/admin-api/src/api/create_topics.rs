//! CreateTopics: answered when the topics are durable and every shard of this broker serves them.

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::{optional, text, topic_name};
use api::request::{Call, Outcome};
use config::{Detail, RESTORED};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use kafka_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, TopicName};
use metadata::controller::{ApiError, CreateTopics, CreatedTopic, NamedResult, NewTopic};
use shard::Shard;
use shard::topic_config::view;
use types::{AclOperation, BrokerId, ErrorCode, PartitionId, ResourceType};

pub static API: Api = Api::new(19, "CreateTopics", (2, 7), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Create, ResourceType::Topic)])
.or_on_cluster(AclOperation::Create);

const CONFIGS_SINCE: i16 = 5;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let version = call.version();
    let request: CreateTopicsRequest = call.decode()?;
    let (mut permitted, mut denied) = (Vec::new(), Vec::new());
    for topic in request.topics {
        match authorize(&call, &topic) {
            Ok(()) => permitted.push(topic),
            Err(error) => denied.push(refused(&topic.name, error, version)),
        }
    }
    if permitted.is_empty() && !denied.is_empty() {
        return call.reply(&CreateTopicsResponse::default().with_topics(denied));
    }
    let names: Vec<TopicName> = permitted.iter().map(|topic| topic.name.clone()).collect();
    let topics = permitted.into_iter().map(new_topic).collect();
    let create = CreateTopics {
        topics,
        validate_only: request.validate_only,
    };
    let results = match call.control(&shard, create).await {
        Ok(results) => results,
        Err(error) => {
            let results = names.iter().map(|name| refused(name, error.clone(), version));
            let results = results.chain(denied).collect();
            return call.reply(&CreateTopicsResponse::default().with_topics(results));
        }
    };
    let results = results
        .into_iter()
        .map(|result| topic_result(&shard, &call, result))
        .chain(denied);
    call.reply(&CreateTopicsResponse::default().with_topics(results.collect()))
}

fn authorize(call: &Call, topic: &CreatableTopic) -> Result<(), ApiError> {
    let may_create = call.context.authorize(ResourceType::Topic, &topic.name);
    may_create.map_err(ApiError::of)?;
    // A restored topic reads, changes and finally deletes the folder of any other topic.
    if topic.configs.iter().any(|config| &*config.name == RESTORED) {
        let may_restore = call.context.require_on_cluster(AclOperation::Alter);
        may_restore
            .map_err(|code| ApiError::new(code, "A restore needs the permission ALTER on the cluster."))?;
    }
    Ok(())
}

/// -1 selects the broker's default in every version, as in Kafka. KIP-464 documents it from version 4 on, but
/// kafkajs relies on it with version 3.
fn new_topic(topic: CreatableTopic) -> NewTopic {
    NewTopic {
        name: topic.name.to_string(),
        partition_count: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic
            .assignments
            .into_iter()
            .map(|assignment| {
                let replicas = assignment
                    .broker_ids
                    .into_iter()
                    .map(|id| BrokerId(id.0))
                    .collect();
                (PartitionId(assignment.partition_index), replicas)
            })
            .collect(),
        configs: topic
            .configs
            .into_iter()
            .map(|config| {
                (
                    config.name.to_string(),
                    config.value.map(|value| value.to_string()),
                )
            })
            .collect(),
    }
}

fn topic_result(shard: &Shard, call: &Call, result: NamedResult<CreatedTopic>) -> CreatableTopicResult {
    let version = call.version();
    let answer = CreatableTopicResult::default().with_name(topic_name(&result.name));
    match result.result {
        Ok(created) => {
            let answer = if version >= 7 {
                answer.with_topic_id(created.id)
            } else {
                answer
            };
            if version < CONFIGS_SINCE {
                return answer;
            }
            let describes = AclOperation::DescribeConfigs;
            if !call.context.allows(describes, ResourceType::Topic, &result.name) {
                return answer
                    .with_topic_config_error_code(ErrorCode::TopicAuthorizationFailed.code())
                    .with_num_partitions(-1)
                    .with_replication_factor(-1)
                    .with_configs(Some(Vec::new()));
            }
            let image = shard.image();
            let detail = Detail {
                names: None,
                synonyms: false,
                documentation: false,
            };
            let view = view(&shard.node, &image).among(created.replication_factor);
            let rows = view.describe_topic(&created.configs, detail);
            let configs = rows.into_iter().map(|row| {
                CreatableTopicConfigs::default()
                    .with_name(text(row.name))
                    .with_value(optional(row.value))
                    .with_read_only(row.read_only)
                    .with_config_source(row.source.code())
                    .with_is_sensitive(row.sensitive)
            });
            answer
                .with_num_partitions(created.partition_count as i32)
                .with_replication_factor(created.replication_factor as i16)
                .with_configs(Some(configs.collect()))
        }
        Err(error) => refused(&topic_name(&result.name), error, version),
    }
}

fn refused(name: &TopicName, error: ApiError, version: i16) -> CreatableTopicResult {
    let (code, message) = code_and_message(Err(error));
    let answer = CreatableTopicResult::default()
        .with_name(name.clone())
        .with_error_code(code)
        .with_error_message(message);
    if version < CONFIGS_SINCE {
        return answer;
    }
    answer
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_configs(Some(Vec::new()))
}
