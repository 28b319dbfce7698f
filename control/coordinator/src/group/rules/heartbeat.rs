//! Heartbeats and expired sessions.

use std::sync::Arc;

use crate::Token;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::message::Response;
use crate::group::outbox::Outbox;
use crate::group::rebalance_history::{Cause, Trigger};
use types::ErrorCode;
use wire::messages::{HeartbeatRequest, HeartbeatResponse};

use super::rebalance;

pub(in crate::group) fn heartbeat(
    coordinator: &mut GroupCoordinator,
    token: Token,
    request: HeartbeatRequest,
) {
    let error_code = match coordinator.groups.get(request.group_id.as_str()) {
        None => ErrorCode::UnknownMemberId,
        Some(group) => answer(group, &mut coordinator.out, &request)
            .err()
            .unwrap_or_default(),
    };
    let response = HeartbeatResponse {
        error_code,
        ..Default::default()
    };
    coordinator.out.respond(token, Response::Heartbeat(response));
}

fn answer(group: &Group, out: &mut Outbox, request: &HeartbeatRequest) -> Result<(), ErrorCode> {
    if group.state() == GroupState::Dead {
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    group.validate_member(&request.member_id, request.group_instance_id.as_deref())?;
    if request.generation_id != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    match group.state() {
        GroupState::Empty | GroupState::Dead => Err(ErrorCode::UnknownMemberId),
        GroupState::PreparingRebalance => {
            renew_session(group, out, &request.member_id);
            Err(ErrorCode::RebalanceInProgress)
        }
        GroupState::CompletingRebalance | GroupState::Stable => {
            renew_session(group, out, &request.member_id);
            Ok(())
        }
    }
}

/// Extends the session of a member.
pub(in crate::group) fn renew_session(group: &Group, out: &mut Outbox, member_id: &str) {
    if let Some((id, member)) = group.members().get_key_value(member_id) {
        out.start_session(&group.id, id, i64::from(member.session_timeout_ms));
    }
}

/// Removes a member whose session has expired, or a pending member id that was never used.
pub(in crate::group) fn session_expired(group: &mut Group, out: &mut Outbox, member_id: &Arc<str>) {
    if group.pending_joins.contains(member_id) {
        group.remove(member_id);
        rebalance::complete_join_if_all_joined(group, out);
        return;
    }
    match group.member(member_id) {
        // its session starts again with the response
        Some(member) if member.has_satisfied_heartbeat() => return,
        Some(_) => {}
        None => return,
    }
    tracing::info!(group = %group.id, member = %member_id, "session expired");
    let trigger = Trigger::by(group, member_id, Cause::SessionExpired, None);
    rebalance::drop_member(group, out, member_id, ErrorCode::UnknownMemberId);
    match group.state() {
        GroupState::Stable | GroupState::CompletingRebalance => drop(rebalance::prepare(group, out, trigger)),
        GroupState::PreparingRebalance => drop(rebalance::complete_join_if_all_joined(group, out)),
        GroupState::Empty | GroupState::Dead => {}
    }
}
