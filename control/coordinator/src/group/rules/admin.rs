//! DescribeGroups and ListGroups.

use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{CONSUMER_PROTOCOL_TYPE, Group, GroupState};
use crate::group::message::Response;
use crate::group::record::GroupKind;
use crate::{RequestContext, Token};
use types::ErrorCode;
use wire::messages::{
    DescribedGroup, DescribedGroupMember, ListGroupsRequest, ListGroupsResponse, ListedGroup,
};

/// First version that gets an error for an unknown group (KIP-1043). Older versions get a group in state
/// `Dead`.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 6;

const CLASSIC: &str = "classic";
const CONSUMER: &str = "consumer";
const SHARE: &str = "share";
const STREAMS: &str = "streams";

pub(in crate::group) fn describe(
    coordinator: &mut GroupCoordinator,
    token: Token,
    context: &RequestContext,
    group_id: String,
) {
    let group = match coordinator.groups.get(group_id.as_str()) {
        Some(group) => described(group),
        None => absent(coordinator, group_id, context.api_version),
    };
    coordinator.out.respond(token, Response::DescribeGroup(group));
}

fn absent(coordinator: &GroupCoordinator, group_id: String, api_version: i16) -> DescribedGroup {
    let has_error_code = api_version >= GROUP_ID_NOT_FOUND_SINCE;
    DescribedGroup {
        error_code: if has_error_code {
            ErrorCode::GroupIdNotFound
        } else {
            ErrorCode::None
        },
        error_message: has_error_code.then(|| coordinator.not_found(&group_id, "classic")),
        group_state: GroupState::Dead.name().to_owned(),
        group_id,
        ..Default::default()
    }
}

fn described(group: &Group) -> DescribedGroup {
    // the members are sure to support the chosen protocol only once the group is stable
    let protocol = group
        .protocol_name
        .as_deref()
        .filter(|_| group.state() == GroupState::Stable);
    DescribedGroup {
        group_id: group.id.to_string(),
        group_state: group.state().name().to_owned(),
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        protocol_data: protocol.unwrap_or_default().to_owned(),
        members: group
            .members()
            .iter()
            .map(|(id, member)| DescribedGroupMember {
                member_id: id.to_string(),
                group_instance_id: member.group_instance_id.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                member_metadata: protocol
                    .and_then(|p| member.metadata(p))
                    .cloned()
                    .unwrap_or_default(),
                member_assignment: member.assignment.clone(),
            })
            .collect(),
        ..DescribedGroup::default()
    }
}

pub(in crate::group) fn list(coordinator: &mut GroupCoordinator, token: Token, request: ListGroupsRequest) {
    let names = |filter: &[String], name: &str| {
        filter.is_empty() || filter.iter().any(|f| f.trim().eq_ignore_ascii_case(name))
    };
    let classic = coordinator.groups.values().map(|group| ListedGroup {
        group_id: group.id.to_string(),
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        group_state: group.state().name().to_owned(),
        group_type: CLASSIC.to_owned(),
    });
    let modern = coordinator.modern.values().map(|group| ListedGroup {
        group_id: group.state.id().to_string(),
        protocol_type: match group.state.kind {
            GroupKind::Consumer => CONSUMER_PROTOCOL_TYPE.to_owned(),
            GroupKind::Share => SHARE.to_owned(),
            GroupKind::Streams => STREAMS.to_owned(),
        },
        group_state: coordinator.state_name(group).to_owned(),
        group_type: match group.state.kind {
            GroupKind::Consumer => CONSUMER.to_owned(),
            GroupKind::Share => SHARE.to_owned(),
            GroupKind::Streams => STREAMS.to_owned(),
        },
    });
    let groups = classic
        .chain(modern)
        .filter(|group| names(&request.states_filter, &group.group_state))
        .filter(|group| names(&request.types_filter, &group.group_type))
        .collect();
    let listed = ListGroupsResponse {
        groups,
        ..Default::default()
    };
    coordinator.out.respond(token, Response::ListGroups(listed));
}
