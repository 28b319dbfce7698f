//! ConsumerGroupDescribe: state, epochs and members of consumer groups (KIP-848).

use std::rc::Rc;

use coordinator::group::{
    ConsumerGroupDescribeRequest as Describe, DescribedConsumer, DescribedConsumerGroup,
    NamedTopicPartitions, Request, Response,
};
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ErrorCode, ResourceType};

use super::Api;
use super::describe_groups::authorized_operations;
use crate::handling::reply::{optional, text, topic_name};
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(69, "ConsumerGroupDescribe", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

const MEMBER_TYPE_SINCE: i16 = 1;
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;
const UNKNOWN: i8 = -1;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ConsumerGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group_id in request.group_ids {
        let group_id = group_id.to_string();
        let describe = Request::ConsumerGroupDescribe(Describe {
            group_id: group_id.clone(),
        });
        let group = match groups::ask(&shard, &call.context, &group_id, describe).await {
            Ok(Response::ConsumerGroupDescribe(answer)) => visible(&call, answer.group),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(error_code) => refused(group_id, error_code, None),
        };
        let is_asked = request.include_authorized_operations && group.error_code.is_ok();
        let operations = authorized_operations(&call, is_asked, &group.group_id);
        groups.push(described(group, call.version()).with_authorized_operations(operations));
    }
    call.reply(&ConsumerGroupDescribeResponse::default().with_groups(groups))
}

/// A client that may not describe one of the topics gets no members at all, as in Kafka.
pub(super) fn visible(call: &Call, group: DescribedConsumerGroup) -> DescribedConsumerGroup {
    let topics = group
        .members
        .iter()
        .flat_map(|member| member.assignment.iter().chain(&member.target_assignment));
    match call
        .context
        .authorize_topics(topics.map(|topic| &topic.topic_name))
    {
        Ok(()) => group,
        Err(code) => {
            let message = "The group has described topic(s) that the client is not authorized to describe.";
            refused(group.group_id, code, Some(message.to_owned()))
        }
    }
}

pub(super) fn refused(
    group_id: String,
    error_code: ErrorCode,
    error_message: Option<String>,
) -> DescribedConsumerGroup {
    DescribedConsumerGroup {
        error_code,
        error_message,
        group_id,
        ..DescribedConsumerGroup::default()
    }
}

fn described(group: DescribedConsumerGroup, version: i16) -> DescribedGroup {
    let members = group
        .members
        .into_iter()
        .map(|member| described_member(member, version));
    DescribedGroup::default()
        .with_error_code(group.error_code.code())
        .with_error_message(optional(group.error_message))
        .with_group_id(GroupId(text(group.group_id)))
        .with_group_state(text(group.group_state))
        .with_group_epoch(group.group_epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(text(group.assignor_name))
        .with_members(members.collect())
}

fn described_member(member: DescribedConsumer, version: i16) -> Member {
    let names = member.subscribed_topic_names.iter();
    Member::default()
        .with_member_id(text(member.member_id))
        .with_instance_id(optional(member.instance_id))
        .with_rack_id(optional(member.rack_id))
        .with_member_epoch(member.member_epoch)
        .with_client_id(text(member.client_id))
        .with_client_host(text(member.client_host))
        .with_subscribed_topic_names(names.map(|name| topic_name(name)).collect())
        .with_subscribed_topic_regex(optional(member.subscribed_topic_regex))
        .with_assignment(assignment(member.assignment))
        .with_target_assignment(assignment(member.target_assignment))
        .with_member_type(match member.is_classic {
            _ if version < MEMBER_TYPE_SINCE => UNKNOWN,
            true => CLASSIC,
            false => CONSUMER,
        })
}

fn assignment(topics: Vec<NamedTopicPartitions>) -> Assignment {
    let topics = topics.into_iter().map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_topic_name(topic_name(&topic.topic_name))
            .with_partitions(topic.partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
