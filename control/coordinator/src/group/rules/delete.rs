//! DeleteGroups and OffsetDelete.

use std::collections::BTreeSet;

use super::tombstones;
use crate::Token;
use crate::group::appends::NextStep;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::message::Response;
use crate::group::modern::ModernGroup;
use crate::group::record::Record;
use types::ErrorCode;
use wire::messages::{
    DeletableGroupResult, OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteTopicResponse,
    PartitionError,
};

pub(in crate::group) fn group(coordinator: &mut GroupCoordinator, token: Token, group_id: String) {
    let outcome = match coordinator.modern.get(group_id.as_str()) {
        Some(group) => modern_deletable(group),
        None => deletable(coordinator.groups.get(group_id.as_str())),
    };
    let error_code = outcome.err().unwrap_or_default();
    let error_message = match error_code {
        ErrorCode::GroupIdNotFound => Some(format!("Group {group_id} not found.")),
        ErrorCode::NonEmptyGroup => Some(format!("Group {group_id} is not empty.")),
        _ => None,
    };
    let result = DeletableGroupResult {
        group_id: group_id.clone(),
        error_code,
        error_message,
    };
    let response = Response::DeleteGroup(result);
    if outcome.is_err() {
        return coordinator.out.respond(token, response);
    }
    coordinator.out.counters.offset_deletions += partitions_of(coordinator, &group_id).count() as u64;
    begin_deletion(coordinator, &group_id, NextStep::Answer { token, response });
}

fn deletable(group: Option<&Group>) -> Result<(), ErrorCode> {
    match group.map(Group::state) {
        None | Some(GroupState::Dead) => Err(ErrorCode::GroupIdNotFound),
        Some(GroupState::Empty) => Ok(()),
        Some(GroupState::PreparingRebalance | GroupState::CompletingRebalance | GroupState::Stable) => {
            Err(ErrorCode::NonEmptyGroup)
        }
    }
}

fn modern_deletable(group: &ModernGroup) -> Result<(), ErrorCode> {
    if group.is_dead {
        Err(ErrorCode::GroupIdNotFound)
    } else if !group.state.members().is_empty() {
        Err(ErrorCode::NonEmptyGroup)
    } else if group.has_changes() {
        Err(ErrorCode::CoordinatorNotAvailable) // the last member may come back
    } else {
        Ok(())
    }
}

/// Deletes an empty group. It takes no members and no offsets until its last tombstone has committed, or an append has failed.
pub(super) fn begin_deletion(coordinator: &mut GroupCoordinator, group_id: &str, then: NextStep) {
    if let Some(group) = coordinator.modern.get_mut(group_id) {
        group.is_dead = true;
    } else if let Some(group) = coordinator.groups.get_mut(group_id) {
        for pending in std::mem::take(&mut group.pending_joins) {
            coordinator.out.cancel_session(&group.id, &pending);
        }
        group.transition_to(GroupState::Dead, coordinator.out.now.wall);
    }
    continue_deletion(coordinator, group_id, then);
}

/// Appends the next batch of a group's tombstones. Those of the group itself come last, and each batch waits for the one before it.
/// So no failure leaves offsets without their group.
pub(in crate::group) fn continue_deletion(
    coordinator: &mut GroupCoordinator,
    group_id: &str,
    then: NextStep,
) {
    let (mut records, has_more) = {
        let keys = partitions_of(coordinator, group_id).map(|(topic, p)| (group_id, topic, p));
        let mut keys = keys.peekable();
        (tombstones::next_batch(&mut keys), keys.peek().is_some())
    };
    if has_more {
        let (group, then) = (group_id.into(), Box::new(then));
        coordinator
            .out
            .append(records, NextStep::DeleteRest { group, then });
        return;
    }
    match coordinator.modern.get(group_id) {
        Some(group) => {
            let tombstones = group.state.tombstones().into_iter();
            records.extend(tombstones.map(|record| group.state.logged(record)));
        }
        None => records.push(Record::GroupMetadata {
            group: group_id.to_owned(),
            value: None,
        }),
    }
    coordinator.out.append(records, then);
}

/// Lets a group work again whose tombstones could not be appended. The client or the next expiry sweep repeats the deletion.
pub(in crate::group) fn cancel_deletion(coordinator: &mut GroupCoordinator, group_id: &str) {
    if let Some(group) = coordinator.modern.get_mut(group_id) {
        group.is_dead = false;
    } else if let Some(group) = coordinator.groups.get_mut(group_id) {
        group.revive();
    }
}

/// Each partition that needs a tombstone, once. Offsets that are not committed yet precede the tombstones in the log, so they count.
fn partitions_of<'a>(
    coordinator: &'a GroupCoordinator,
    group: &'a str,
) -> impl Iterator<Item = (&'a str, i32)> {
    let offsets = &coordinator.offsets;
    let in_flight = coordinator.out.appends.offsets_in_flight().keys_of_group(group);
    let uncommitted = in_flight
        .filter(move |(topic, p)| !offsets.is_in_transaction(group, topic, *p))
        .chain(offsets.transactional().keys_of_group(group))
        .filter(move |(topic, p)| offsets.committed().get(group, topic, *p).is_none());
    offsets.committed().keys_of_group(group).chain(uncommitted)
}

pub(in crate::group) fn offsets(
    coordinator: &mut GroupCoordinator,
    token: Token,
    request: OffsetDeleteRequest,
) {
    let modern = coordinator.modern.get(request.group_id.as_str());
    let classic = coordinator.groups.get(request.group_id.as_str());
    let (records, answer) = match (modern.filter(|group| !group.is_dead), classic) {
        (Some(group), _) => {
            delete_offsets(coordinator, &|topic| group.state.is_subscribed_to(topic), request)
        }
        (None, Some(group)) => match offsets_deletable(group) {
            Ok(()) => delete_offsets(coordinator, &|topic| group.is_subscribed_to(topic), request),
            Err(code) => (Vec::new(), OffsetDeleteResponse::refused(code)),
        },
        (None, None) => (
            Vec::new(),
            OffsetDeleteResponse::refused(ErrorCode::GroupIdNotFound),
        ),
    };
    coordinator.out.counters.offset_deletions += records.len() as u64;
    let response = Response::OffsetDelete(answer);
    if records.is_empty() {
        coordinator.out.respond(token, response);
    } else {
        coordinator
            .out
            .append(records, NextStep::Answer { token, response });
    }
}

/// A group with members must be a consumer group: only its members say which topics they still use.
fn offsets_deletable(group: &Group) -> Result<(), ErrorCode> {
    match group.state() {
        GroupState::Dead => Err(ErrorCode::GroupIdNotFound),
        GroupState::Empty => Ok(()),
        GroupState::PreparingRebalance | GroupState::CompletingRebalance | GroupState::Stable => {
            if group.is_consumer_group() {
                Ok(())
            } else {
                Err(ErrorCode::NonEmptyGroup)
            }
        }
    }
}

fn delete_offsets(
    coordinator: &GroupCoordinator,
    is_subscribed_to: &dyn Fn(&str) -> bool,
    request: OffsetDeleteRequest,
) -> (Vec<Record>, OffsetDeleteResponse) {
    let group_id = request.group_id.as_str();
    let mut tombstones = BTreeSet::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let error_code = if is_subscribed_to(&topic.name) {
            ErrorCode::GroupSubscribedToTopic
        } else {
            ErrorCode::None
        };
        for &partition in &topic.partition_indexes {
            let is_there = coordinator
                .offsets
                .committed()
                .get(group_id, &topic.name, partition)
                .is_some()
                || coordinator
                    .offsets
                    .is_in_transaction(group_id, &topic.name, partition)
                || coordinator
                    .out
                    .appends
                    .has_offset_in_flight(group_id, &topic.name, partition);
            if is_there && error_code.is_ok() {
                tombstones.insert((topic.name.clone(), partition));
            }
        }
        let partitions = topic
            .partition_indexes
            .iter()
            .map(|&partition_index| PartitionError {
                partition_index,
                error_code,
            })
            .collect();
        topics.push(OffsetDeleteTopicResponse {
            name: topic.name,
            partitions,
        });
    }
    let records = tombstones
        .into_iter()
        .map(|(topic, p)| tombstones::of_offset(&request.group_id, &topic, p))
        .collect();
    let answer = OffsetDeleteResponse {
        topics,
        ..Default::default()
    };
    (records, answer)
}
