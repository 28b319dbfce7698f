//! StreamsGroupHeartbeat: an instance of a Kafka Streams application joins, stays and leaves (KIP-1071).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use metadata::controller::{CreateTopics, NewTopic, Response, serves_streams_groups};
use net::messages::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, StreamsStatus, StreamsTopic, Topology,
};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

pub static API: Api = Api::new(88, "StreamsGroupHeartbeat", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Read, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

/// Clients of older versions do not know the status of missing client tags.
const CLIENT_TAGS_VERSION: i16 = 1;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: StreamsGroupHeartbeatRequest = call.decode()?;
    let group = request.group_id.clone();
    let refused = StreamsGroupHeartbeatResponse::refused;
    let image = shard.image();
    if !serves_streams_groups(&image) {
        let message =
            "The cluster does not serve streams groups: the level of its feature streams.version is 0.";
        return call.reply(&refused(ErrorCode::UnsupportedVersion, Some(message.to_owned())));
    }
    let topics = request.topology.iter().flat_map(Topology::topics);
    let may_join = call.context.authorize(ResourceType::Group, &group);
    if let Err(code) = may_join.and_then(|()| call.context.authorize_topics(topics)) {
        return call.reply(&refused(code, None));
    }
    let settings = groups::streams_settings(&shard, &image, &group);
    let (mut answer, missing) = match groups::ask(&shard, &call.context, (Box::new(request), settings)).await
    {
        Ok((answer, missing)) => (*answer, missing),
        Err(code) => return call.reply(&refused(code, None)),
    };
    if !missing.is_empty()
        && let Err(why) = create(&shard, &call, missing).await
    {
        tracing::warn!(group = %group, why, "topics of an application of Kafka Streams cannot be created");
        let status = answer.status.iter_mut().flatten();
        for (_, detail) in status.filter(|(status, _)| *status == StreamsStatus::MissingInternalTopics) {
            detail.push_str(&format!(" {why}"));
        }
    }
    if call.version() < CLIENT_TAGS_VERSION
        && let Some(status) = &mut answer.status
    {
        status.retain(|(status, _)| *status != StreamsStatus::MissingClientTags);
    }
    call.reply(&answer)
}

/// Creates topics of the application, with the rights of the client. The next heartbeat finds them.
async fn create(shard: &Rc<Shard>, call: &Call, missing: Vec<StreamsTopic>) -> Result<(), String> {
    let names = missing.iter().map(|topic| topic.name.as_str());
    let denied: Vec<&str> = names
        .filter(|name| call.context.authorize_creation(name).is_err())
        .collect();
    if !denied.is_empty() {
        return Err(format!("Unauthorized to CREATE on topics {}.", denied.join(", ")));
    }
    let mut configs = missing.iter().flat_map(|topic| &topic.configs);
    if configs.any(|(name, _)| name == config::RESTORED) {
        return Err(format!("Only a restore may set {}.", config::RESTORED));
    }
    let topics = missing.into_iter().map(|topic| NewTopic {
        name: topic.name,
        partition_count: topic.partition_count,
        replication_factor: if topic.replication_factor == 0 {
            -1
        } else {
            topic.replication_factor
        },
        assignments: Vec::new(),
        configs: topic
            .configs
            .into_iter()
            .map(|(name, value)| (name, Some(value)))
            .collect(),
    });
    let create = CreateTopics {
        topics: topics.collect(),
        validate_only: false,
    };
    match call.control(shard, create).await {
        Ok(results) => {
            let created = Response::CreateTopics(results).all_created();
            created.map_err(|(name, error)| {
                shard.log_failed_creation(&name, &error);
                format!("Topic {name} cannot be created: {error}")
            })
        }
        Err(error) => Err(format!("The controller cannot create them: {error}")),
    }
}
