//! StreamsGroupDescribe: topology, members and tasks of Kafka Streams applications (KIP-1071).

use std::rc::Rc;

use coordinator::group::record::{StreamsTopic, Topology};
use coordinator::group::{
    DescribedStreamsGroup as Group, DescribedStreamsMember as Member, Request, Response, TaskIds, TaskOffset,
};
use net::versions_beyond_crate::{
    DescribedStreamsGroup, DescribedStreamsMember, DescribedSubtopology, DescribedTopology,
    StreamsAssignment, StreamsEndpoint, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    StreamsKeyValue, StreamsTaskOffset, StreamsTopicInfo,
};
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use super::describe_groups::authorized_operations;
use super::streams_group_heartbeat::listed;
use crate::coordinators::groups;
use crate::handling::reply::{optional, text};
use crate::request::{Call, Hangup, Outcome};
use crate::shard::Shard;

pub static API: Api = Api::new(89, "StreamsGroupDescribe", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

const ASSIGNOR: &str = "sticky";

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: StreamsGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group_id in request.group_ids {
        let group_id = group_id.to_string();
        let describe = Request::StreamsGroupDescribe {
            group_id: group_id.clone(),
        };
        let group = match groups::ask(&shard, &call.context, &group_id, describe).await {
            Ok(Response::StreamsGroupDescribe(group)) => visible(&call, *group),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(error_code) => refused(group_id, error_code, None),
        };
        let is_asked = request.include_authorized_operations && group.error_code.is_ok();
        groups.push(DescribedStreamsGroup {
            authorized_operations: authorized_operations(&call, is_asked, &group.group_id),
            ..described(group)
        });
    }
    call.reply(&StreamsGroupDescribeResponse {
        throttle_time_ms: 0,
        groups,
    })
}

/// A client that may not describe one of the topics gets neither topology nor members, as in Kafka.
fn visible(call: &Call, group: Group) -> Group {
    let topics = group.topology.iter().flat_map(Topology::topics);
    match call.context.authorize_topics(topics) {
        Ok(()) => group,
        Err(code) => {
            let message = "The described group uses topics that the client is not authorized to describe.";
            refused(group.group_id, code, Some(message.to_owned()))
        }
    }
}

fn refused(group_id: String, error_code: ErrorCode, error_message: Option<String>) -> Group {
    Group {
        error_code,
        error_message,
        group_id,
        ..Group::default()
    }
}

fn described(group: Group) -> DescribedStreamsGroup {
    DescribedStreamsGroup {
        error_code: group.error_code.code(),
        error_message: optional(group.error_message),
        group_id: text(group.group_id),
        group_state: text(group.group_state),
        group_epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        topology: group.topology.map(topology),
        members: group.members.into_iter().map(member).collect(),
        assignor_name: Some(text(ASSIGNOR)),
        ..DescribedStreamsGroup::default()
    }
}

fn topology(topology: Topology) -> DescribedTopology {
    let names = |names: Vec<String>| names.into_iter().map(text).collect();
    let subtopologies = topology
        .subtopologies
        .into_iter()
        .map(|subtopology| DescribedSubtopology {
            subtopology_id: text(subtopology.id),
            source_topics: names(subtopology.source_topics),
            repartition_sink_topics: names(subtopology.repartition_sink_topics),
            state_changelog_topics: topics(subtopology.state_changelog_topics),
            repartition_source_topics: topics(subtopology.repartition_source_topics),
        });
    DescribedTopology {
        epoch: topology.epoch,
        subtopologies: Some(subtopologies.collect()),
    }
}

fn pairs(pairs: Vec<(String, String)>) -> Vec<StreamsKeyValue> {
    let pairs = pairs.into_iter().map(|(key, value)| StreamsKeyValue {
        key: text(key),
        value: text(value),
    });
    pairs.collect()
}

fn topics(topics: Vec<StreamsTopic>) -> Vec<StreamsTopicInfo> {
    let topics = topics.into_iter().map(|topic| StreamsTopicInfo {
        name: text(topic.name),
        partitions: topic.partition_count,
        replication_factor: topic.replication_factor,
        topic_configs: pairs(topic.configs),
    });
    topics.collect()
}

fn task_offsets(offsets: Vec<TaskOffset>) -> Vec<StreamsTaskOffset> {
    let offsets = offsets
        .into_iter()
        .map(|(subtopology, partition, offset)| StreamsTaskOffset {
            subtopology_id: text(subtopology),
            partition,
            offset,
        });
    offsets.collect()
}

fn member(member: Member) -> DescribedStreamsMember {
    let assignment = |tasks: [TaskIds; 3]| {
        let [active_tasks, standby_tasks, warmup_tasks] = tasks.map(listed);
        StreamsAssignment {
            active_tasks,
            standby_tasks,
            warmup_tasks,
        }
    };
    let (consumer, streams) = (member.consumer, member.streams);
    DescribedStreamsMember {
        member_id: text(consumer.member_id),
        member_epoch: consumer.member_epoch,
        instance_id: optional(consumer.instance_id),
        rack_id: optional(consumer.rack_id),
        client_id: text(consumer.client_id),
        client_host: text(consumer.client_host),
        topology_epoch: streams.topology_epoch,
        process_id: text(streams.process_id),
        user_endpoint: streams.user_endpoint.map(|(host, port)| StreamsEndpoint {
            host: text(host),
            port,
        }),
        client_tags: pairs(streams.client_tags),
        assignment: assignment(member.tasks),
        target_assignment: assignment(member.target_tasks),
        task_offsets: task_offsets(member.progress.offsets),
        task_end_offsets: task_offsets(member.progress.end_offsets),
        ..DescribedStreamsMember::default()
    }
}
