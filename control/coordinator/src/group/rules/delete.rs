//! DeleteGroups, OffsetDelete, and the offsets of deleted topics.

use std::collections::BTreeSet;

use crate::Token;
use crate::group::appends::NextStep;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::message::Response;
use crate::group::modern::ModernGroup;
use crate::group::record::{OffsetCommitKey, Record};
use types::ErrorCode;
use wire::messages::{
    DeletableGroupResult, OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteTopicResponse,
    PartitionError,
};

/// Tombstones per append, if no client waits for them. A guess that fits every batch limit: about half a
/// megabyte.
pub(in crate::group) const TOMBSTONES_PER_APPEND: usize = 4_096;

pub(in crate::group) fn group(coordinator: &mut GroupCoordinator, token: Token, group_id: String) {
    let mut records = Vec::new();
    let outcome = match coordinator.modern.get(group_id.as_str()) {
        Some(group) => modern_deletable(group),
        None => deletable(coordinator.groups.get(group_id.as_str())),
    };
    if outcome.is_ok() {
        push_group_tombstones(coordinator, &group_id, &mut records);
        coordinator.out.counters.offset_deletions += records.len().saturating_sub(1) as u64;
    }
    let error_code = outcome.err().unwrap_or_default();
    let error_message = match error_code {
        ErrorCode::GroupIdNotFound => Some(format!("Group {group_id} not found.")),
        ErrorCode::NonEmptyGroup => Some(format!("Group {group_id} is not empty.")),
        _ => None,
    };
    let result = DeletableGroupResult {
        group_id,
        error_code,
        error_message,
    };
    append_or_answer(coordinator, token, records, Response::DeleteGroup(result));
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

/// Deletes an empty group: first its offsets, then the group itself, so that every prefix of the log has a
/// consistent group. Offsets that are not committed yet precede these tombstones in the log, so they need one
/// too.
pub(in crate::group) fn push_group_tombstones(
    coordinator: &mut GroupCoordinator,
    group_id: &str,
    records: &mut Vec<Record>,
) {
    let mut partitions = coordinator.offsets.partitions_of(group_id);
    partitions.extend(coordinator.out.appends.partitions_in_flight(group_id));
    records.extend(
        partitions
            .into_iter()
            .map(|(topic, p)| offset_tombstone(group_id, &topic, p)),
    );
    if let Some(group) = coordinator.modern.get_mut(group_id) {
        group.is_dead = true;
        let tombstones = group.state.tombstones().into_iter();
        records.extend(tombstones.map(|record| group.state.logged(record)));
        return;
    }
    records.push(Record::GroupMetadata {
        group: group_id.to_owned(),
        value: None,
    });
    let now = coordinator.out.now.wall;
    if let Some(group) = coordinator.groups.get_mut(group_id) {
        for pending in std::mem::take(&mut group.pending_joins) {
            coordinator.out.cancel_session(&group.id, &pending);
        }
        group.transition_to(GroupState::Dead, now);
    }
}

pub(in crate::group) fn offset_tombstone(group: &str, topic: &str, partition: i32) -> Record {
    let key = OffsetCommitKey {
        group: group.to_owned(),
        topic: topic.to_owned(),
        partition,
    };
    Record::OffsetCommit { key, value: None }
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
    append_or_answer(coordinator, token, records, Response::OffsetDelete(answer));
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
        .map(|(topic, p)| offset_tombstone(&request.group_id, &topic, p))
        .collect();
    let answer = OffsetDeleteResponse {
        topics,
        ..Default::default()
    };
    (records, answer)
}

/// Deletes the offsets of all groups for deleted topics.
pub(in crate::group) fn topics_deleted(coordinator: &mut GroupCoordinator, topics: &BTreeSet<&str>) {
    let mut keys: BTreeSet<(String, String, i32)> = BTreeSet::new();
    let committed = coordinator
        .offsets
        .committed()
        .iter()
        .map(|(group, topic, p, _)| (group, topic, p));
    for (group, topic, partition) in committed.chain(coordinator.out.appends.offsets_in_flight()) {
        if topics.contains(topic) {
            keys.insert((group.to_owned(), topic.to_owned(), partition));
        }
    }
    for (group, topic, partition) in coordinator.offsets.transactional_partitions() {
        if topics.contains(topic) {
            keys.insert((group.to_owned(), topic.to_owned(), partition));
        }
    }
    let records: Vec<Record> = keys
        .iter()
        .map(|(group, topic, p)| offset_tombstone(group, topic, *p))
        .collect();
    coordinator.out.counters.offset_deletions += records.len() as u64;
    for chunk in records.chunks(TOMBSTONES_PER_APPEND) {
        coordinator.out.append(chunk.to_vec(), NextStep::Nothing);
    }
}

fn append_or_answer(
    coordinator: &mut GroupCoordinator,
    token: Token,
    records: Vec<Record>,
    response: Response,
) {
    if records.is_empty() {
        coordinator.out.respond(token, response);
    } else {
        coordinator
            .out
            .append(records, NextStep::Answer { token, response });
    }
}
