//! ConsumerGroupHeartbeat: a member joins, says what it has, and gets its next assignment.

use std::sync::Arc;

use types::ErrorCode;
use uuid::Uuid;
use wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

use super::assignor::Assignor;
use super::group::LEFT_FOR_A_WHILE;
use super::reconciliation::Reconciliation;
use super::subscription::subscribed_among;
use super::target;
use super::{conversion, leave, pattern};
use crate::group::cluster::Cluster;
use crate::group::config::ConsumerGroupSettings;
use crate::group::coordinator::GroupCoordinator;
use crate::group::message::Response;
use crate::group::modern::ModernGroup;
use crate::group::outbox::Outbox;
use crate::group::rebalance_history::{Cause, Trigger};
use crate::group::record::{
    ConsumerGroupRecord, ConsumerMember, CurrentAssignment, GroupKind, MemberState, TopicPartitions,
};
use crate::group::timer::Timer;
use crate::{NamePattern, Now, RequestContext, Token};

/// The member epoch of a client that joins, or that has lost its state.
pub(in crate::group) const JOINS: i32 = 0;
/// The member epoch of a client that leaves for good.
pub(in crate::group) const LEAVES: i32 = -1;

/// Stands for a rebalance timeout that has not changed.
pub(in crate::group) const UNCHANGED: i32 = -1;

pub(in crate::group) const EMPTY_GROUP_ID: &str = "GroupId can't be empty.";

/// First version in which the client makes its member id (KIP-1082).
const MEMBER_ID_FROM_CLIENT_SINCE: i16 = 1;

/// Shortest time between heartbeats of a member that waits for partitions. A guess: a new member should not notice.
const WAITING_HEARTBEAT_MIN_MS: i64 = 250;

/// Why a request is rejected, in Kafka's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::group) struct Refusal {
    pub(in crate::group) code: ErrorCode,
    pub(in crate::group) message: String,
}

pub(in crate::group) fn refuse<T>(code: ErrorCode, message: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal {
        code,
        message: message.into(),
    })
}

/// The fields that the heartbeats of consumer groups and of streams groups have in common.
pub(in crate::group) struct HeartbeatSender<'a> {
    pub(in crate::group) member_id: &'a str,
    pub(in crate::group) member_epoch: i32,
    pub(in crate::group) instance_id: Option<&'a str>,
    /// The partitions or tasks that the client has. `None`: unchanged.
    pub(in crate::group) owned: Option<TopicPartitions>,
}

pub(in crate::group) fn heartbeat(
    coordinator: &mut GroupCoordinator,
    token: Token,
    context: &RequestContext,
    mut request: ConsumerGroupHeartbeatRequest,
    settings: &ConsumerGroupSettings,
    member_uuid: Uuid,
) {
    let response = match answer(coordinator, context, &mut request, settings, member_uuid) {
        Ok(response) => response,
        Err(refusal) => {
            let refused = ConsumerGroupHeartbeatResponse::refused(refusal.code, Some(refusal.message));
            return coordinator
                .out
                .respond(token, Response::ConsumerGroupHeartbeat(refused));
        }
    };
    coordinator.with_modern(&request.group_id, |group, _, _| {
        group.answer(token, Response::ConsumerGroupHeartbeat(response));
    });
}

fn answer(
    coordinator: &mut GroupCoordinator,
    context: &RequestContext,
    request: &mut ConsumerGroupHeartbeatRequest,
    settings: &ConsumerGroupSettings,
    member_uuid: Uuid,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    check(
        request,
        context.api_version,
        &coordinator.out.config.consumer_assignors,
    )?;
    if request.member_id.is_empty() {
        request.member_id = member_uuid.to_string();
    }
    if request.member_epoch == JOINS {
        conversion::open_for_join(coordinator, &request.group_id)?;
    }
    let group_id = &request.group_id;
    let by_topic = |(topic, partitions): &(Uuid, Vec<i32>)| (*topic, partitions.iter().copied().collect());
    let owned = request.topic_partitions.as_ref();
    let sender = HeartbeatSender {
        member_id: &request.member_id,
        member_epoch: request.member_epoch,
        instance_id: request.instance_id.as_deref(),
        owned: owned.map(|topics| topics.iter().map(by_topic).collect()),
    };
    let answered = coordinator.with_modern(group_id, |group, out, cluster| {
        if group.state.kind != GroupKind::Consumer {
            return refuse(
                ErrorCode::GroupIdNotFound,
                format!("Group {group_id} is not a consumer group."),
            );
        }
        if group.is_dead {
            return refuse(ErrorCode::CoordinatorNotAvailable, "The group is being deleted.");
        }
        match request.member_epoch {
            LEAVES | LEFT_FOR_A_WHILE => leave::leave(group, out, cluster, &sender),
            _ => advance(group, out, cluster, context, request, settings, &sender),
        }
    });
    answered.unwrap_or_else(|| refuse(ErrorCode::GroupIdNotFound, format!("Group {group_id} not found.")))
}

/// Checks the fields. The texts are Kafka's.
fn check(
    request: &ConsumerGroupHeartbeatRequest,
    api_version: i16,
    assignors: &[Assignor],
) -> Result<(), Refusal> {
    let invalid = |message: &str| refuse(ErrorCode::InvalidRequest, message);
    let is_blank = |text: &Option<String>| text.as_deref().is_some_and(|text| text.trim().is_empty());
    let needs_member_id = api_version >= MEMBER_ID_FROM_CLIENT_SINCE || request.member_epoch != JOINS;
    if needs_member_id && request.member_id.trim().is_empty() {
        return invalid("MemberId can't be empty.");
    }
    if request.group_id.is_empty() {
        return invalid(EMPTY_GROUP_ID);
    }
    if is_blank(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_blank(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }
    match request.member_epoch {
        JOINS => {
            if request.rebalance_timeout_ms == UNCHANGED {
                return invalid("RebalanceTimeoutMs must be provided in first request.");
            }
            if request
                .topic_partitions
                .as_ref()
                .is_none_or(|owned| !owned.is_empty())
            {
                return invalid("TopicPartitions must be empty when (re-)joining.");
            }
            if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() {
                return invalid(
                    "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
                );
            }
        }
        LEFT_FOR_A_WHILE if request.instance_id.is_none() => return invalid("InstanceId can't be null."),
        epoch if epoch < LEFT_FOR_A_WHILE => return invalid("MemberEpoch is invalid."),
        _ => {}
    }
    if let Some(name) = &request.server_assignor
        && Assignor::of_name(name).is_none_or(|assignor| !assignors.contains(&assignor))
    {
        let names: Vec<&str> = assignors.iter().map(|assignor| assignor.name()).collect();
        let names = names.join(", ");
        return refuse(
            ErrorCode::UnsupportedAssignor,
            format!("ServerAssignor {name} is not supported. Supported assignors: {names}."),
        );
    }
    if let Some(regex) = request
        .subscribed_topic_regex
        .as_deref()
        .filter(|regex| !regex.is_empty())
        && let Err(error) = NamePattern::compile(regex)
    {
        return refuse(
            ErrorCode::InvalidRegularExpression,
            format!("SubscribedTopicRegex `{regex}` is not a valid regular expression: {error}."),
        );
    }
    Ok(())
}

fn advance(
    group: &mut ModernGroup,
    out: &mut Outbox,
    cluster: &Cluster,
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
    settings: &ConsumerGroupSettings,
    sender: &HeartbeatSender<'_>,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    let id = admit(group, out, sender)?;
    let former = group.state.member(&id).map(|(_, member)| member);
    let (is_new, blank) = (former.is_none(), ConsumerMember::default());
    let before = former.unwrap_or(&blank);
    let member = updated(before, context, request);
    let is_changed = member.subscribed_topic_names != before.subscribed_topic_names
        || member.subscribed_topic_regex != before.subscribed_topic_regex
        || member.server_assignor != before.server_assignor;
    if former != Some(&member) {
        group.change(ConsumerGroupRecord::Member(id.clone(), Some(member)));
    }
    let has_other_matches = pattern::resolve(group, out.now, cluster, &context.visible_topics);
    let cause = match is_new {
        _ if !is_changed && !has_other_matches => None,
        true => Some(Cause::MemberJoined),
        false if is_changed => Some(Cause::SubscriptionChanged),
        false => Some(Cause::TopicsChanged),
    };
    let trigger = cause.map(|cause| Trigger::by_assigned(&group.state, &id, cause, None));
    let interval_ms = i64::from(settings.assignment_interval_ms);
    target::follow_changes(group, out.now, &cluster.image, trigger);
    target::compute_if_due(
        group,
        out.now,
        &cluster.image,
        &out.config.consumer_assignors,
        interval_ms,
    );

    let (current, next) = reconcile(group, out, cluster, &id, sender.owned.as_ref())?;
    out.start_session(group.state.id(), &id, i64::from(settings.session_timeout_ms));
    // The client repeats all fields after an error, because it does not know what has arrived.
    let is_full = request.rebalance_timeout_ms != UNCHANGED
        && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
        && request.topic_partitions.is_some();
    let has_news = request.member_epoch == JOINS || is_full || names(&next) != names(&current);
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(id.to_string()),
        member_epoch: next.epoch,
        heartbeat_interval_ms: heartbeat_interval_ms(group, &next, settings.heartbeat_interval_ms, out.now),
        assignment: has_news.then(|| names(&next)),
        ..Default::default()
    })
}

/// The partitions without their epochs.
pub(in crate::group) fn names(current: &CurrentAssignment) -> TopicPartitions {
    let topics = current.assigned.iter();
    topics
        .map(|(topic, partitions)| (*topic, partitions.keys().copied().collect()))
        .collect()
}

/// Moves the member towards its target. Returns its assignment before and after.
pub(in crate::group) fn reconcile(
    group: &mut ModernGroup,
    out: &mut Outbox,
    cluster: &Cluster,
    id: &Arc<str>,
    owned: Option<&TopicPartitions>,
) -> Result<(CurrentAssignment, CurrentAssignment), Refusal> {
    let current = group.state.current(id);
    let Some((_, member)) = group.state.member(id) else {
        return refuse(
            ErrorCode::UnknownMemberId,
            format!("Member {id} is not a member of the group."),
        );
    };
    let rebalance_timeout_ms = i64::from(member.rebalance_timeout_ms);
    let subscribed = match group.state.kind {
        GroupKind::Streams => group.state.target(id).keys().copied().collect(),
        _ => {
            let topics = group.state.target(id).keys().chain(current.assigned.keys());
            subscribed_among(&group.state, member, &cluster.image, topics)
        }
    };
    let reconciliation = Reconciliation {
        target_epoch: group.state.target_epoch.epoch,
        target: group.state.target(id),
        subscribed: &subscribed,
        owned,
    };
    let next = reconciliation.next(&current, |partition| group.state.is_held_by_other(id, partition));
    let Ok(next) = next else {
        return refuse(ErrorCode::FencedMemberEpoch, "The member has to join again.");
    };
    if next != current {
        group.change(ConsumerGroupRecord::Current(id.clone(), Some(next.clone())));
    }
    let timer = Timer::Revocation {
        group: group.state.id().clone(),
        member: id.clone(),
    };
    match next.state {
        MemberState::UnrevokedPartitions if next == current && out.timers.is_set(&timer) => {}
        MemberState::UnrevokedPartitions => out.timers.set(timer, out.deadline(rebalance_timeout_ms)),
        _ => out.timers.cancel(&timer),
    }
    Ok((current, next))
}

/// Finds the member of a request. A static member that returns takes over what it had under its old id.
pub(in crate::group) fn admit(
    group: &mut ModernGroup,
    out: &mut Outbox,
    sender: &HeartbeatSender<'_>,
) -> Result<Arc<str>, Refusal> {
    let joins = sender.member_epoch == JOINS;
    let unknown = |group: &ModernGroup| {
        refuse(
            ErrorCode::UnknownMemberId,
            format!(
                "Member {} is not a member of group {}.",
                sender.member_id,
                group.state.id()
            ),
        )
    };
    if let Some(instance_id) = sender.instance_id {
        match group.state.static_member(instance_id).cloned() {
            Some(holder) if *holder == *sender.member_id => {}
            Some(_) if !joins => {
                return refuse(
                    ErrorCode::FencedInstanceId,
                    format!(
                        "Static member {} with instance id {instance_id} was fenced by another member.",
                        sender.member_id
                    ),
                );
            }
            // Clients with the classic protocol and Kafka Streams do not say that they will return.
            Some(holder)
                if group.state.kind != GroupKind::Streams
                    && !is_classic(group, &holder)
                    && group.state.current(&holder).epoch != LEFT_FOR_A_WHILE =>
            {
                return refuse(
                    ErrorCode::UnreleasedInstanceId,
                    format!(
                        "Static member {} with instance id {instance_id} cannot join the group because the \
                             instance id is owned by member {holder}.",
                        sender.member_id
                    ),
                );
            }
            Some(holder) => return Ok(leave::replace(group, out, &holder, sender.member_id)),
            None if !joins => return unknown(group),
            None => {}
        }
    }
    if let Some((id, _)) = group.state.member(sender.member_id) {
        check_epoch(&group.state.current(id), sender)?;
        return Ok(id.clone());
    }
    if !joins {
        return unknown(group);
    }
    let max_size = match group.state.kind {
        GroupKind::Streams => out.config.streams_max_size,
        _ => out.config.consumer_max_size,
    };
    if group.state.members().len() >= max_size {
        return refuse(
            ErrorCode::GroupMaxSizeReached,
            format!("The group has reached its maximum capacity of {max_size} members."),
        );
    }
    Ok(sender.member_id.into())
}

fn is_classic(group: &ModernGroup, id: &str) -> bool {
    let found = group.state.member(id);
    found.is_some_and(|(_, member)| member.classic.is_some())
}

/// Accepts the epoch before the current one if the client cannot know the current one, because a response was lost.
fn check_epoch(current: &CurrentAssignment, sender: &HeartbeatSender<'_>) -> Result<(), Refusal> {
    let owned = sender.owned.as_ref();
    let given = sender.member_epoch;
    let is_accepted = given == JOINS
        || given == current.epoch
        || given == current.previous_epoch && owned.is_some_and(|owned| is_within(owned, current));
    let is_known = current.state != MemberState::Unknown || owned.is_some_and(|owned| owned.is_empty());
    if is_accepted && is_known {
        return Ok(());
    }
    refuse(
        ErrorCode::FencedMemberEpoch,
        format!(
            "The member has member epoch {given}, but the group coordinator has {}. The member must abandon its \
             assignment and rejoin.",
            current.epoch
        ),
    )
}

fn is_within(owned: &TopicPartitions, current: &CurrentAssignment) -> bool {
    owned.iter().all(|(topic, partitions)| {
        let assigned = current.assigned.get(topic);
        partitions
            .iter()
            .all(|partition| assigned.is_some_and(|assigned| assigned.contains_key(partition)))
    })
}

/// The member with the fields that the request changes.
fn updated(
    before: &ConsumerMember,
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
) -> ConsumerMember {
    let mut member = before.clone();
    member.client_id.clone_from(&context.client_id);
    member.client_host.clone_from(&context.client_host);
    member.classic = None;
    if request.instance_id.is_some() {
        member.instance_id.clone_from(&request.instance_id);
    }
    if request.rack_id.is_some() {
        member.rack_id.clone_from(&request.rack_id);
    }
    if request.rebalance_timeout_ms != UNCHANGED {
        member.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    if let Some(names) = &request.subscribed_topic_names {
        member.subscribed_topic_names = names.iter().cloned().collect();
    }
    if let Some(regex) = &request.subscribed_topic_regex {
        member.subscribed_topic_regex = Some(regex.as_str())
            .filter(|regex| !regex.is_empty())
            .map(Arc::from);
    }
    if request.server_assignor.is_some() {
        member.server_assignor.clone_from(&request.server_assignor);
    }
    member
}

/// A member that waits for partitions asks more often, the longer the wait the less often. Otherwise it would get a
/// partition up to one interval after the partition became free.
pub(in crate::group) fn heartbeat_interval_ms(
    group: &ModernGroup,
    next: &CurrentAssignment,
    longest_ms: i32,
    now: Now,
) -> i32 {
    let is_waiting = next.state == MemberState::UnreleasedPartitions
        || next.state == MemberState::Stable && next.epoch != group.state.epoch.epoch;
    if !is_waiting {
        return longest_ms;
    }
    let waited_ms = now.wall.0.saturating_sub(group.state.target_epoch.computed_at.0);
    let interval_ms = (waited_ms / 2).max(WAITING_HEARTBEAT_MIN_MS);
    i32::try_from(interval_ms).map_or(longest_ms, |ms| ms.min(longest_ms))
}
