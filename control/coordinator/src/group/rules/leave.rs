//! LeaveGroup: removes one or more members, at their own request or an administrator's.

use std::sync::Arc;

use crate::Token;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::message::Response;
use crate::group::outbox::Outbox;
use crate::group::rebalance_history::{Cause, Trigger};
use types::ErrorCode;
use wire::messages::{LeaveGroupRequest, LeaveGroupResponse, LeaveGroupResponseMember, MemberIdentity};

use super::rebalance;

pub(in crate::group) fn leave(coordinator: &mut GroupCoordinator, token: Token, request: LeaveGroupRequest) {
    let out = &mut coordinator.out;
    let respond = |error_code, members| {
        Response::LeaveGroup(LeaveGroupResponse {
            error_code,
            members,
            ..Default::default()
        })
    };
    let Some(group) = coordinator.groups.get_mut(request.group_id.as_str()) else {
        let members = request
            .members
            .into_iter()
            .map(|m| answer_for(m, Err(ErrorCode::UnknownMemberId)))
            .collect();
        return out.respond(token, respond(ErrorCode::None, members));
    };
    if group.state() == GroupState::Dead {
        return out.respond(token, respond(ErrorCode::CoordinatorNotAvailable, Vec::new()));
    }

    let mut members = Vec::with_capacity(request.members.len());
    let mut first_removed = None;
    for identity in request.members {
        let result = remove(group, out, &identity).map(|trigger| {
            first_removed.get_or_insert(trigger);
        });
        members.push(answer_for(identity, result));
    }
    let ticket = match (group.state(), first_removed) {
        (GroupState::Stable | GroupState::CompletingRebalance, Some(trigger)) => {
            rebalance::prepare(group, out, trigger)
        }
        (GroupState::PreparingRebalance, Some(_)) => rebalance::complete_join_if_all_joined(group, out),
        _ => None,
    };
    let response = respond(ErrorCode::None, members);
    match ticket {
        // the group became empty: the last member gets its response when that is in the log
        Some(ticket) => out.appends.answer_after(ticket, token, response),
        None => out.respond(token, response),
    }
    coordinator.remove_if_unused(&request.group_id);
}

/// Returns the trigger of the rebalance that this may cause.
fn remove(group: &mut Group, out: &mut Outbox, identity: &MemberIdentity) -> Result<Trigger, ErrorCode> {
    let instance_id = identity.group_instance_id.as_deref();
    let member_id: Arc<str> = if identity.member_id.is_empty() {
        // an administrator knows the instance id, not the member id
        instance_id
            .and_then(|i| group.static_member_id(i))
            .cloned()
            .ok_or(ErrorCode::UnknownMemberId)?
    } else {
        if !group.pending_joins.contains(identity.member_id.as_str()) {
            group.validate_member(&identity.member_id, instance_id)?;
        }
        identity.member_id.as_str().into()
    };
    tracing::info!(group = %group.id, member = %member_id, reason = identity.reason.as_deref(), "member leaves");
    let trigger = Trigger::by(group, &member_id, Cause::MemberLeft, identity.reason.as_deref());
    rebalance::drop_member(group, out, &member_id, ErrorCode::UnknownMemberId);
    Ok(trigger)
}

fn answer_for(identity: MemberIdentity, result: Result<(), ErrorCode>) -> LeaveGroupResponseMember {
    LeaveGroupResponseMember {
        member_id: identity.member_id,
        group_instance_id: identity.group_instance_id,
        error_code: result.err().unwrap_or_default(),
    }
}
