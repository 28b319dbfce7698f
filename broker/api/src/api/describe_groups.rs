//! DescribeGroups: state, protocol and members of classic groups.

use std::rc::Rc;

use coordinator::group::{DescribeGroupsRequest as Describe, DescribedGroup as Described, Request, Response};
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};
use shard::coordinators::groups;
use shard::{Shard, TimeSlice};
use types::{AclOperation, ResourceType};

use super::Api;
use super::describe_cluster::OPERATIONS_NOT_ASKED;
use crate::handling::reply::{optional, text};
use crate::request::{Call, Hangup, Outcome};

pub static API: Api = Api::new(15, "DescribeGroups", (0, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Group)]);

const ERROR_MESSAGE_SINCE: i16 = 6;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeGroupsRequest = call.decode()?;
    let mut groups = Vec::with_capacity(request.groups.len());
    let mut slice = TimeSlice::begin();
    for group_id in request.groups {
        slice.pause_if_over().await;
        let group_id = group_id.to_string();
        let describe = Describe {
            groups: vec![group_id.clone()],
        };
        match groups::ask(
            &shard,
            &call.context,
            &group_id,
            Request::DescribeGroups(describe),
        )
        .await
        {
            Ok(Response::DescribeGroups(answer)) => groups.extend(answer.groups),
            Ok(other) => return Err(Hangup::unexpected_response(&other)),
            Err(error_code) => groups.push(Described {
                group_id,
                error_code,
                ..Described::default()
            }),
        }
    }
    let with_message = call.version() >= ERROR_MESSAGE_SINCE;
    let groups = groups.into_iter().map(|group| {
        let is_asked = request.include_authorized_operations && group.error_code.is_ok();
        let operations = authorized_operations(&call, is_asked, &group.group_id);
        let members = group.members.into_iter().map(|member| {
            DescribedGroupMember::default()
                .with_member_id(text(member.member_id))
                .with_group_instance_id(optional(member.group_instance_id))
                .with_client_id(text(member.client_id))
                .with_client_host(text(member.client_host))
                .with_member_metadata(member.member_metadata)
                .with_member_assignment(member.member_assignment)
        });
        DescribedGroup::default()
            .with_error_code(group.error_code.code())
            .with_error_message(optional(group.error_message.filter(|_| with_message)))
            .with_group_id(GroupId(text(group.group_id)))
            .with_group_state(text(group.group_state))
            .with_protocol_type(text(group.protocol_type))
            .with_protocol_data(text(group.protocol_data))
            .with_members(members.collect())
            .with_authorized_operations(operations)
    });
    call.reply(&DescribeGroupsResponse::default().with_groups(groups.collect()))
}

/// The operations that the client may perform on a group, if it has asked.
pub(super) fn authorized_operations(call: &Call, is_asked: bool, group_id: &str) -> i32 {
    match is_asked {
        true => call.context.authorized_operations(ResourceType::Group, group_id),
        false => OPERATIONS_NOT_ASKED,
    }
}
