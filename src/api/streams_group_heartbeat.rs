//! StreamsGroupHeartbeat: an instance of a Kafka Streams application joins, stays and leaves (KIP-1071).

use std::rc::Rc;

use coordinator::group::record::{CopartitionGroup, StreamsTopic, Subtopology, Topology};
use coordinator::group::{
    Request, Response, StreamsGroupHeartbeatRequest as Heartbeat, StreamsGroupHeartbeatResponse as Answer,
    StreamsStatus as Status, TaskIds, TaskOffset,
};
use kafka_protocol::protocol::StrBytes;
use metadata::controller::{CreateTopics, NewTopic, Request as ControllerRequest, serves_streams_groups};
use net::versions_beyond_crate::{
    StreamsEndpoint, StreamsEndpointPartitions, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
    StreamsKeyValue, StreamsStatus, StreamsTaskIds, StreamsTaskOffset, StreamsTopicInfo,
    StreamsTopicPartitions, StreamsTopology,
};
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use crate::coordinators::groups;
use crate::handling::reply::{optional, text};
use crate::request::{Call, Hangup, Outcome};
use crate::shard::Shard;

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
    let mut answer = match asked(&shard, &call, request) {
        Ok(heartbeat) => {
            let group_id = heartbeat.group_id.clone();
            let request = Request::StreamsGroupHeartbeat(Box::new(heartbeat));
            match groups::ask(&shard, &call.context, &group_id, request).await {
                Ok(Response::StreamsGroupHeartbeat(answer)) => *answer,
                Ok(other) => return Err(Hangup::unexpected_response(&other)),
                Err(code) => Answer::refused(code, None),
            }
        }
        Err(refused) => *refused,
    };
    let missing = std::mem::take(&mut answer.missing_topics);
    if !missing.is_empty()
        && let Err(why) = create(&shard, &call, missing).await
    {
        tracing::warn!(group = %group, why, "topics of an application of Kafka Streams cannot be created");
        let status = answer.status.iter_mut();
        for (_, detail) in status.filter(|(status, _)| *status == Status::MissingInternalTopics) {
            detail.push_str(&format!(" {why}"));
        }
    }
    if call.version() < CLIENT_TAGS_VERSION {
        answer
            .status
            .retain(|(status, _)| *status != Status::MissingClientTags);
    }
    call.reply(&response(answer))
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
    match call.control(shard, ControllerRequest::CreateTopics(create)).await {
        Ok(answer) => {
            let created = answer.all_created();
            created.map_err(|(name, error)| format!("Topic {name} cannot be created: {error}"))
        }
        Err(error) => Err(format!("The controller cannot create them: {error}")),
    }
}

fn asked(
    shard: &Shard,
    call: &Call,
    request: StreamsGroupHeartbeatRequest,
) -> Result<Heartbeat, Box<Answer>> {
    let image = shard.image();
    if !serves_streams_groups(&image) {
        let message =
            "The cluster does not serve streams groups: the level of its feature streams.version is 0.";
        let refused = Answer::refused(ErrorCode::UnsupportedVersion, Some(message.to_owned()));
        return Err(Box::new(refused));
    }
    let string = |text: StrBytes| text.to_string();
    let topology = request.topology.map(topology);
    let topics = topology.iter().flat_map(Topology::topics);
    let may_join = call.context.authorize(ResourceType::Group, &request.group_id);
    let may_describe = may_join.and_then(|()| call.context.authorize_topics(topics));
    may_describe.map_err(|code| Box::new(Answer::refused(code, None)))?;
    let group_id = request.group_id.to_string();
    Ok(Heartbeat {
        settings: groups::streams_settings(shard, &image, &group_id),
        group_id,
        member_id: request.member_id.to_string(),
        member_epoch: request.member_epoch,
        endpoint_epoch: request.endpoint_information_epoch,
        instance_id: request.instance_id.map(string),
        rack_id: request.rack_id.map(string),
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        topology,
        owned: [request.active_tasks, request.standby_tasks, request.warmup_tasks]
            .map(|tasks| tasks.map(task_ids)),
        task_offsets: request.task_offsets.map(task_offsets),
        task_end_offsets: request.task_end_offsets.map(task_offsets),
        process_id: request.process_id.map(string),
        user_endpoint: request
            .user_endpoint
            .map(|endpoint| (endpoint.host.to_string(), endpoint.port)),
        client_tags: request.client_tags.map(pairs),
        shutdown_application: request.shutdown_application,
    })
}

fn task_ids(tasks: Vec<StreamsTaskIds>) -> TaskIds {
    let tasks = tasks.into_iter();
    tasks
        .map(|tasks| (tasks.subtopology_id.to_string(), tasks.partitions))
        .collect()
}

fn task_offsets(offsets: Vec<StreamsTaskOffset>) -> Vec<TaskOffset> {
    let offsets = offsets.into_iter();
    offsets
        .map(|task| (task.subtopology_id.to_string(), task.partition, task.offset))
        .collect()
}

fn pairs(pairs: Vec<StreamsKeyValue>) -> Vec<(String, String)> {
    let pairs = pairs.into_iter();
    pairs
        .map(|pair| (pair.key.to_string(), pair.value.to_string()))
        .collect()
}

fn topology(topology: StreamsTopology) -> Topology {
    let names = |names: Vec<StrBytes>| names.iter().map(|name| name.to_string()).collect();
    let subtopologies = topology.subtopologies.into_iter().map(|subtopology| Subtopology {
        id: subtopology.subtopology_id.to_string(),
        source_topics: names(subtopology.source_topics),
        source_topic_regex: names(subtopology.source_topic_regex),
        state_changelog_topics: topics(subtopology.state_changelog_topics),
        repartition_sink_topics: names(subtopology.repartition_sink_topics),
        repartition_source_topics: topics(subtopology.repartition_source_topics),
        copartition_groups: subtopology
            .copartition_groups
            .into_iter()
            .map(|group| CopartitionGroup {
                source_topics: group.source_topics,
                source_topic_regex: group.source_topic_regex,
                repartition_source_topics: group.repartition_source_topics,
            })
            .collect(),
    });
    Topology {
        epoch: topology.epoch,
        subtopologies: subtopologies.collect(),
    }
}

fn topics(topics: Vec<StreamsTopicInfo>) -> Vec<StreamsTopic> {
    let topics = topics.into_iter().map(|topic| StreamsTopic {
        name: topic.name.to_string(),
        partition_count: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: pairs(topic.topic_configs),
    });
    topics.collect()
}

fn response(answer: Answer) -> StreamsGroupHeartbeatResponse {
    let status = answer.status.into_iter().map(|(status, detail)| StreamsStatus {
        status_code: status as i8,
        status_detail: text(detail),
    });
    let [active_tasks, standby_tasks, warmup_tasks] = match answer.tasks {
        Some(tasks) => tasks.map(|tasks| Some(listed(tasks))),
        None => [None, None, None],
    };
    let partitions = |topics: Vec<(String, Vec<i32>)>| {
        let topics = topics.into_iter();
        topics
            .map(|(topic, partitions)| StreamsTopicPartitions {
                topic: text(topic),
                partitions,
            })
            .collect()
    };
    let endpoints = answer.endpoints.map(|endpoints| {
        let endpoints = endpoints.into_iter().map(|found| StreamsEndpointPartitions {
            user_endpoint: StreamsEndpoint {
                host: text(found.endpoint.0),
                port: found.endpoint.1,
            },
            active_partitions: partitions(found.active),
            standby_partitions: partitions(found.standby),
        });
        endpoints.collect()
    });
    StreamsGroupHeartbeatResponse {
        throttle_time_ms: 0,
        error_code: answer.error_code.code(),
        error_message: optional(answer.error_message),
        member_id: text(answer.member_id),
        member_epoch: answer.member_epoch,
        heartbeat_interval_ms: answer.heartbeat_interval_ms,
        task_offset_interval_ms: answer.task_offset_interval_ms,
        acceptable_recovery_lag: answer.acceptable_recovery_lag,
        status: Some(status.collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        topology_description_required: false,
        endpoint_information_epoch: answer.endpoint_epoch,
        partitions_by_user_endpoint: endpoints,
    }
}

pub(super) fn listed(tasks: TaskIds) -> Vec<StreamsTaskIds> {
    let tasks = tasks.into_iter().map(|(subtopology, partitions)| StreamsTaskIds {
        subtopology_id: text(subtopology),
        partitions,
    });
    tasks.collect()
}
