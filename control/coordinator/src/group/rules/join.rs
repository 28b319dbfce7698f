//! JoinGroup: admits members, assigns member ids and decides whether the group rebalances.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::group::appends::{NextStep, StaticReplacement};
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::member::{Member, distinct};
use crate::group::message::Response;
use crate::group::outbox::Outbox;
use crate::group::outcome::Outcome;
use crate::group::rebalance_history::{Cause, Trigger};
use crate::group::record::Record;
use crate::group::subscription::add_subscribed_topics;
use crate::{RequestContext, Token};
use types::ErrorCode;
use wire::messages::{JoinGroupProtocol, JoinGroupRequest, JoinGroupResponse, SyncGroupResponse};
use wire::prefix;

use super::rebalance::{self, ToLeader};

/// Session timeout of a new member, which cannot send heartbeats while its first JoinGroup is parked. If the
/// client is dead, the group stops waiting for it; otherwise the client joins again. Kafka's constant.
const NEW_MEMBER_JOIN_TIMEOUT_MS: i64 = 5 * 60 * 1000;

/// First version in which a dynamic member must join again with the member id from the first response
/// (KIP-394).
pub(in crate::group) const MEMBER_ID_REQUIRED_SINCE: i16 = 4;

/// First version in which the response can ask the leader to keep the assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;

/// Most pending member ids of a group; no real group needs as many. Without this limit, a client that joins
/// in a loop would fill the memory until the session timeout.
const PENDING_JOINS_MAX: usize = 100_000;

/// Most bytes of the protocols of a member, which stays in memory for at least its session timeout. With Kafka's default
/// `max.message.bytes`, a group with a larger member never becomes stable.
const PROTOCOL_BYTES_MAX: usize = 1 << 20;

/// Most bytes of the client id in a member id. The member id also has a uuid, and must fit a record.
const CLIENT_ID_BYTES_IN_MEMBER_ID: usize = 16 * 1024;

pub(in crate::group) fn join(
    coordinator: &mut GroupCoordinator,
    token: Token,
    context: &RequestContext,
    mut request: JoinGroupRequest,
    member_uuid: Uuid,
) {
    if let Err(code) = normalize(context, &mut request) {
        let answer = JoinGroupResponse::refused(&request.member_id, code);
        return coordinator.out.respond(token, Response::JoinGroup(answer));
    }
    let config = &coordinator.out.config;
    if !(config.min_session_timeout_ms..=config.max_session_timeout_ms).contains(&request.session_timeout_ms)
    {
        let answer = JoinGroupResponse::refused(&request.member_id, ErrorCode::InvalidSessionTimeout);
        return coordinator.out.respond(token, Response::JoinGroup(answer));
    }
    let group_id = request.group_id.clone();
    // the first member of a group has no member id yet
    if !request.member_id.is_empty() && !coordinator.groups.contains_key(group_id.as_str()) {
        let answer = JoinGroupResponse::refused(&request.member_id, ErrorCode::UnknownMemberId);
        return coordinator.out.respond(token, Response::JoinGroup(answer));
    }
    let now = coordinator.out.now.wall;
    let id: Arc<str> = group_id.as_str().into();
    let group = coordinator
        .groups
        .entry(id.clone())
        .or_insert_with(|| Group::new(id, now));
    if let Err(refused) = admit(group, &mut coordinator.out, token, context, request, member_uuid) {
        let answer = JoinGroupResponse::refused(&refused.member_id, refused.error_code);
        coordinator.out.respond(token, Response::JoinGroup(answer));
    }
    coordinator.remove_if_unused(&group_id);
}

/// Makes the timeouts and protocols fit to be kept as long as the member.
pub(in crate::group) fn normalize(
    context: &RequestContext,
    request: &mut JoinGroupRequest,
) -> Result<(), ErrorCode> {
    // Version 0 has one field for both timeouts.
    if context.api_version == 0 {
        request.rebalance_timeout_ms = request.session_timeout_ms;
    }
    let bytes = request.protocols.iter().map(|p| p.name.len() + p.metadata.len());
    if bytes.sum::<usize>() > PROTOCOL_BYTES_MAX {
        return Err(ErrorCode::InvalidRequest);
    }
    request.protocols = distinct(std::mem::take(&mut request.protocols));
    for protocol in &mut request.protocols {
        // why a copy: a slice would keep the whole request in memory, which can be a hundred times as long
        protocol.metadata = Bytes::copy_from_slice(&protocol.metadata);
    }
    Ok(())
}

/// The error of a JoinGroup that is answered at once, and the member id for the response.
struct Refused {
    member_id: String,
    error_code: ErrorCode,
}

fn refused(member_id: &str, error_code: ErrorCode) -> Refused {
    Refused {
        member_id: member_id.to_owned(),
        error_code,
    }
}

fn admit(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    context: &RequestContext,
    request: JoinGroupRequest,
    member_uuid: Uuid,
) -> Result<(), Refused> {
    if !has_room_for(group, out, &request.member_id) {
        if let Some(id) = group.member_key(&request.member_id) {
            rebalance::drop_member(group, out, &id, ErrorCode::UnknownMemberId);
        }
        group.pending_joins.remove(request.member_id.as_str());
        rebalance::complete_join_if_all_joined(group, out);
        return Err(refused("", ErrorCode::GroupMaxSizeReached));
    }
    if group.state() == GroupState::Dead {
        return Err(refused(&request.member_id, ErrorCode::CoordinatorNotAvailable));
    }
    if !group.supports_protocols(&request.protocol_type, &request.protocols) {
        return Err(refused(&request.member_id, ErrorCode::InconsistentGroupProtocol));
    }
    if request.member_id.is_empty() {
        join_without_member_id(group, out, token, context, request, member_uuid)
    } else {
        join_with_member_id(group, out, token, context, request)
    }
}

/// Whether the member fits `group.max.size`. While a rebalance waits for members, only those that have joined
/// count, and they are never rejected. So the next generation has the right size, even if the limit was
/// lowered.
fn has_room_for(group: &Group, out: &Outbox, member_id: &str) -> bool {
    let max_size = out.config.max_size;
    match group.state() {
        GroupState::Empty | GroupState::Dead => true,
        GroupState::PreparingRebalance => {
            group.member(member_id).is_some_and(|m| m.awaiting_join.is_some())
                || group.awaiting_join_count() < max_size
        }
        GroupState::CompletingRebalance | GroupState::Stable => {
            group.has_member(member_id) || group.members().len() < max_size
        }
    }
}

fn join_without_member_id(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    context: &RequestContext,
    request: JoinGroupRequest,
    member_uuid: Uuid,
) -> Result<(), Refused> {
    let new_member_id = new_member_id(context, &request, member_uuid);
    if let Some(instance_id) = &request.group_instance_id {
        match group.static_member_id(instance_id).cloned() {
            Some(old) => replace_static_member(group, out, token, context, request, old, new_member_id),
            None => add_member(group, out, token, context, request, new_member_id),
        }
        return Ok(());
    }
    if context.api_version < MEMBER_ID_REQUIRED_SINCE {
        add_member(group, out, token, context, request, new_member_id);
        return Ok(());
    }
    if group.pending_joins.len() >= PENDING_JOINS_MAX {
        return Err(refused("", ErrorCode::GroupMaxSizeReached));
    }
    // If a client timed out and sent this request again, its first member would stay in the group and never
    // answer. So the client first gets an id, and becomes a member when it joins with that id (KIP-394).
    out.start_session(&group.id, &new_member_id, i64::from(request.session_timeout_ms));
    let answer = refused(&new_member_id, ErrorCode::MemberIdRequired);
    group.pending_joins.insert(new_member_id);
    Err(answer)
}

pub(in crate::group) fn new_member_id(
    context: &RequestContext,
    request: &JoinGroupRequest,
    uuid: Uuid,
) -> Arc<str> {
    let name = request.group_instance_id.as_deref().unwrap_or(&context.client_id);
    let name = prefix(name, CLIENT_ID_BYTES_IN_MEMBER_ID);
    format!("{name}-{uuid}").into()
}

fn join_with_member_id(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    context: &RequestContext,
    request: JoinGroupRequest,
) -> Result<(), Refused> {
    let member_id = request.member_id.clone();
    if let Some(pending) = group.pending_joins.get(member_id.as_str()).cloned() {
        if request.group_instance_id.is_some() {
            // only dynamic members get pending ids
            return Err(refused(&member_id, ErrorCode::UnknownMemberId));
        }
        add_member(group, out, token, context, request, pending);
        return Ok(());
    }
    group
        .validate_member(&member_id, request.group_instance_id.as_deref())
        .map_err(|code| refused(&member_id, code))?;

    let changed = group
        .member(&member_id)
        .is_some_and(|m| m.protocols != request.protocols);
    let rejoins = match group.state() {
        GroupState::PreparingRebalance => true,
        // with the same metadata, the response was lost, and this generation is still valid
        GroupState::CompletingRebalance => changed,
        // a leader that joins again requests a new assignment, for example because it sees new partitions
        GroupState::Stable => changed || group.is_leader(&member_id),
        GroupState::Empty | GroupState::Dead => {
            return Err(refused(&member_id, ErrorCode::UnknownMemberId));
        }
    };
    if rejoins {
        // not during a rebalance, which most members join: comparing large subscriptions takes time
        let trigger = group.can_rebalance().then(|| {
            let cause = cause_of_rejoin(group, &member_id, &request.protocols);
            Trigger::by(group, &member_id, cause, request.reason.as_deref())
        });
        update_member(group, out, token, &member_id, request);
        match trigger {
            Some(trigger) => rebalance::prepare(group, out, trigger),
            None => rebalance::complete_join_if_all_joined(group, out),
        };
    } else {
        let to = match group.state() {
            GroupState::CompletingRebalance => ToLeader::Members,
            _ => ToLeader::NoMembers,
        };
        out.respond(
            token,
            Response::JoinGroup(rebalance::join_response(group, &member_id, to)),
        );
    }
    Ok(())
}

/// The metadata of a consumer also has the partitions that it owns, so it changes with every assignment. Only
/// other topics are a new subscription.
fn cause_of_rejoin(group: &Group, member_id: &str, protocols: &[JoinGroupProtocol]) -> Cause {
    let before = group
        .member(member_id)
        .map_or(&[][..], |member| &member.protocols);
    // a member from the log has only the protocol that the group chose
    let has_same_topics = before.iter().all(|old| {
        let new = protocols.iter().find(|new| new.name == old.name);
        new.is_some_and(|new| subscribed_topics(new) == subscribed_topics(old))
    });
    if group.is_consumer_group() && !has_same_topics {
        Cause::SubscriptionChanged
    } else if group.is_leader(member_id) {
        Cause::LeaderRejoined
    } else {
        Cause::MemberRejoined
    }
}

fn subscribed_topics(protocol: &JoinGroupProtocol) -> Option<BTreeSet<String>> {
    let mut topics = BTreeSet::new();
    add_subscribed_topics(&protocol.metadata, &mut topics).then_some(topics)
}

fn update_member(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    member_id: &str,
    request: JoinGroupRequest,
) {
    group.update_member(
        member_id,
        request.protocols,
        request.rebalance_timeout_ms,
        request.session_timeout_ms,
    );
    let superseded = group.park_join(member_id, token);
    // the client may still wait for its earlier request, which this one replaces
    out.respond_join(superseded, || {
        JoinGroupResponse::refused(member_id, ErrorCode::RebalanceInProgress)
    });
}

fn add_member(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    context: &RequestContext,
    request: JoinGroupRequest,
    member_id: Arc<str>,
) {
    tracing::info!(
        group = %group.id, member = %member_id, state = %group.state(), reason = request.reason.as_deref(),
        "member joins"
    );
    if group.state() == GroupState::PreparingRebalance && group.previous_state() == GroupState::Empty {
        group.new_member_added = true;
    }
    if group.members().is_empty() {
        group.protocol_type = Some(request.protocol_type);
    }
    let reason = request.reason;
    let member = Member {
        group_instance_id: request.group_instance_id,
        client_id: context.client_id.clone(),
        client_host: context.client_host.clone(),
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        session_timeout_ms: request.session_timeout_ms,
        protocols: request.protocols,
        assignment: Default::default(),
        awaiting_join: Some(token),
        awaiting_sync: None,
        is_new: true,
    };
    group.add(member_id.clone(), member);
    out.start_session(&group.id, &member_id, NEW_MEMBER_JOIN_TIMEOUT_MS);
    let trigger = Trigger::by(group, &member_id, Cause::MemberJoined, reason.as_deref());
    rebalance::prepare_or_complete_join(group, out, trigger);
}

/// Lets a restarted static member take the place of its old member id. A stable group does not rebalance:
/// that is the purpose of static membership. The member gets its response when the new member id is in the
/// log.
fn replace_static_member(
    group: &mut Group,
    out: &mut Outbox,
    token: Token,
    context: &RequestContext,
    request: JoinGroupRequest,
    old_member_id: Arc<str>,
    new_member_id: Arc<str>,
) {
    let leader_before = group.leader().map(|l| l.to_string()).unwrap_or_default();
    out.cancel_session(&group.id, &old_member_id);
    let (parked_join, parked_sync) = group.replace_static_member(&old_member_id, new_member_id.clone());
    out.respond_join(parked_join, || {
        JoinGroupResponse::refused(&old_member_id, ErrorCode::FencedInstanceId)
    });
    out.respond_sync(parked_sync, || {
        SyncGroupResponse::refused(ErrorCode::FencedInstanceId)
    });

    let before = group
        .member(&new_member_id)
        .map(|m| (m.protocols.clone(), m.rebalance_timeout_ms, m.session_timeout_ms))
        .unwrap_or_default();
    let reason = request.reason.as_deref();
    let trigger =
        Trigger::by(group, &new_member_id, Cause::StaticMemberReplaced, reason).with_client(context);
    update_member(group, out, token, &new_member_id, request);
    if let Some(member) = group.member(&new_member_id) {
        out.start_session(&group.id, &new_member_id, i64::from(member.session_timeout_ms));
    }

    match group.state() {
        GroupState::Stable if group.select_protocol() == group.protocol_name => {
            let assignments = group
                .members()
                .iter()
                .map(|(id, m)| (id.clone(), m.assignment.clone()))
                .collect();
            let record = Record::GroupMetadata {
                group: group.id.to_string(),
                value: Some(group.to_record(&assignments)),
            };
            let (old_protocols, old_rebalance_timeout_ms, old_session_timeout_ms) = before;
            let next_step = NextStep::KeepStatic(Box::new(StaticReplacement {
                group: group.id.clone(),
                generation: group.generation,
                token,
                new_member_id,
                api_version: context.api_version,
                leader_before,
                old_member_id,
                old_protocols,
                old_rebalance_timeout_ms,
                old_session_timeout_ms,
            }));
            out.append(vec![record], next_step);
        }
        // the leader may be computing an assignment for the old member id, and the new id would get nothing
        GroupState::Stable | GroupState::CompletingRebalance => drop(rebalance::prepare(group, out, trigger)),
        GroupState::PreparingRebalance | GroupState::Empty | GroupState::Dead => {
            rebalance::complete_join_if_all_joined(group, out);
        }
    }
}

/// The new member id is in the log: the restarted member continues with the current assignment.
pub(in crate::group) fn replacement_committed(
    group: &mut Group,
    out: &mut Outbox,
    replacement: &StaticReplacement,
) {
    if !is_current(group, replacement) {
        return; // a rebalance has started: the JoinGroup waits for the next generation
    }
    let id = &replacement.new_member_id;
    let response = if replacement.api_version >= SKIP_ASSIGNMENT_SINCE {
        JoinGroupResponse {
            skip_assignment: group.is_leader(id),
            ..rebalance::join_response(group, id, ToLeader::Members)
        }
    } else {
        // an older client that sees itself as the leader would compute a new assignment, without a rebalance
        JoinGroupResponse {
            leader: replacement.leader_before.clone(),
            ..rebalance::join_response(group, id, ToLeader::NoMembers)
        }
    };
    let token = group.unpark_join(id);
    out.respond_join(token, || response);
    if let Some(member) = group.member(id) {
        out.start_session(&group.id, id, i64::from(member.session_timeout_ms));
    }
}

/// The new member id was not committed. If it never will be, the old one is restored.
pub(in crate::group) fn replacement_failed(
    group: &mut Group,
    out: &mut Outbox,
    replacement: &StaticReplacement,
    code: ErrorCode,
    outcome: Outcome,
) {
    if !is_current(group, replacement) {
        return;
    }
    let id = &replacement.new_member_id;
    let token = group.unpark_join(id);
    out.respond_join(token, || JoinGroupResponse::refused("", code));
    if outcome == Outcome::MayStillCommit {
        return; // the new id may still commit, so it stays; the client replaces it when it joins again
    }
    group.update_member(
        id,
        replacement.old_protocols.clone(),
        replacement.old_rebalance_timeout_ms,
        replacement.old_session_timeout_ms,
    );
    out.cancel_session(&group.id, id);
    let old = &replacement.old_member_id;
    let (_, parked_sync) = group.replace_static_member(id, old.clone());
    out.respond_sync(parked_sync, || SyncGroupResponse::refused(code));
    out.start_session(&group.id, old, i64::from(replacement.old_session_timeout_ms));
}

/// Whether the group is still in the same generation, with the same JoinGroup parked.
fn is_current(group: &Group, replacement: &StaticReplacement) -> bool {
    group.state() == GroupState::Stable
        && group.generation == replacement.generation
        && group
            .member(&replacement.new_member_id)
            .is_some_and(|m| m.awaiting_join == Some(replacement.token))
}
