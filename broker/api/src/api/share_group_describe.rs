//! ShareGroupDescribe: state, epochs and members of share groups (KIP-932).

use std::rc::Rc;

use coordinator::group::{DescribedConsumerGroup, NamedTopicPartitions, Request, Response};
use kafka_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{GroupId, ShareGroupDescribeRequest, ShareGroupDescribeResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::Api;
use super::consumer_group_describe::{refused, visible};
use super::describe_groups::authorized_operations;
use crate::handling::reply::{optional, text, topic_name};
use crate::handling::share_version;
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(77, "ShareGroupDescribe", (1, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ShareGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group_id in request.group_ids {
        let group_id = group_id.to_string();
        if let Err(code) = share_version::check(&shard) {
            groups.push(described(refused(
                group_id,
                code,
                Some(share_version::DISABLED.to_owned()),
            )));
            continue;
        }
        let describe = Request::ShareGroupDescribe {
            group_id: group_id.clone(),
        };
        let group = match groups::ask(&shard, &call.context, &group_id, describe).await {
            Ok(Response::ShareGroupDescribe(answer)) => visible(&call, answer.group),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(error_code) => refused(group_id, error_code, None),
        };
        let is_asked = request.include_authorized_operations && group.error_code.is_ok();
        let operations = authorized_operations(&call, is_asked, &group.group_id);
        groups.push(described(group).with_authorized_operations(operations));
    }
    call.reply(&ShareGroupDescribeResponse::default().with_groups(groups))
}

fn described(group: DescribedConsumerGroup) -> DescribedGroup {
    let members = group.members.into_iter().map(|member| {
        let names = member.subscribed_topic_names.iter();
        Member::default()
            .with_member_id(text(member.member_id))
            .with_rack_id(optional(member.rack_id))
            .with_member_epoch(member.member_epoch)
            .with_client_id(text(member.client_id))
            .with_client_host(text(member.client_host))
            .with_subscribed_topic_names(names.map(|name| topic_name(name)).collect())
            .with_assignment(assignment(member.assignment))
    });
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

fn assignment(topics: Vec<NamedTopicPartitions>) -> Assignment {
    let topics = topics.into_iter().map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_topic_name(topic_name(&topic.topic_name))
            .with_partitions(topic.partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
