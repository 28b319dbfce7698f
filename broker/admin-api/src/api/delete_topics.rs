//! DeleteTopics: by name, or from version 6 on by id.

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse};
use metadata::controller::{ApiError, DeleteTopics, DeletedTopic, TopicSelector};
use metadata::image::ClusterImage;
use shard::Shard;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

pub static API: Api = Api::new(20, "DeleteTopics", (1, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Delete, ResourceType::Topic)])
.or_on_cluster(AclOperation::Delete);

const IDS_SINCE: i16 = 6;

/// Name, id and result of a topic.
type Deleted = (Option<String>, Uuid, Result<(), ApiError>);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let version = call.version();
    let request: DeleteTopicsRequest = call.decode()?;
    let topics: Vec<TopicSelector> = if version >= IDS_SINCE {
        let select =
            |topic: kafka_protocol::messages::delete_topics_request::DeleteTopicState| TopicSelector {
                name: topic.name.map(|name| name.to_string()),
                id: topic.topic_id,
            };
        request.topics.into_iter().map(select).collect()
    } else {
        request
            .topic_names
            .iter()
            .map(|name| TopicSelector {
                name: Some(name.to_string()),
                id: Uuid::nil(),
            })
            .collect()
    };
    let image = shard.image();
    let (topics, denied): (Vec<_>, Vec<_>) = topics
        .into_iter()
        .partition(|topic| may_delete(&call, &image, topic));
    let denied = denied.into_iter().map(|topic| {
        let name = name_of(&image, &topic);
        let is_visible = name.is_some_and(|name| {
            call.context
                .allows(AclOperation::Describe, ResourceType::Topic, name)
        });
        let error = ApiError::of(match name {
            // A client that may describe the topic can learn this from Metadata, too.
            Some(name) if is_visible && image.topic_by_name(name).is_none() => {
                ErrorCode::UnknownTopicOrPartition
            }
            Some(_) => ErrorCode::TopicAuthorizationFailed,
            None => ErrorCode::UnknownTopicId,
        });
        // The name of an id stays hidden.
        let name = name
            .filter(|_| is_visible || topic.name.is_some())
            .map(str::to_owned);
        (name, topic.id, Err(error))
    });
    let denied: Vec<Deleted> = denied.collect();
    let delete = DeleteTopics {
        topics: topics.clone(),
    };
    let deleted: Vec<Deleted> = match call.control(&shard, delete).await {
        Ok(results) => results
            .into_iter()
            .map(|DeletedTopic { name, id, result }| (name, id, result))
            .collect(),
        Err(error) => topics
            .into_iter()
            .map(|topic| (topic.name, topic.id, Err(error.clone())))
            .collect(),
    };
    let results = deleted.into_iter().chain(denied).map(|(name, id, result)| {
        let (code, message) = code_and_message(result);
        let code = call.for_client(ErrorCode::from_code(code));
        let answer = DeletableTopicResult::default().with_error_code(code.code());
        let answer = if version >= 5 {
            answer.with_error_message(message)
        } else {
            answer
        };
        if version >= IDS_SINCE {
            answer
                .with_name(name.map(|name| topic_name(&name)))
                .with_topic_id(id)
        } else {
            answer.with_name(Some(topic_name(&name.unwrap_or_default())))
        }
    });
    call.reply(&DeleteTopicsResponse::default().with_responses(results.collect()))
}

/// The name of an existing id, or the name that the client has sent.
fn name_of<'a>(image: &'a ClusterImage, topic: &'a TopicSelector) -> Option<&'a str> {
    let named = topic.name.as_deref();
    named.or_else(|| image.topic(topic.id).map(|topic| &*topic.name))
}

/// The controller may know an id that this broker does not know yet. Without its name, nobody can check the permission.
fn may_delete(call: &Call, image: &ClusterImage, topic: &TopicSelector) -> bool {
    match name_of(image, topic) {
        Some(name) => call.context.authorize(ResourceType::Topic, name).is_ok(),
        None => !call.context.has_authorizer() || topic.id.is_nil(),
    }
}
