//! OffsetCommit and TxnOffsetCommit: checks the member, and writes its offsets to the log.

use types::{ErrorCode, Offset, Timestamp};
use wire::messages::{
    OffsetCommitPartition, OffsetCommitRequest, OffsetCommitTopic, OffsetCommitTopicResponse, PartitionError,
    TxnOffsetCommitRequest,
};

use crate::group::appends::NextStep;
use crate::group::consumer::offsets::{self, MayCommit};
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::message::Response;
use crate::group::outbox::Outbox;
use crate::group::record::{OffsetCommitKey, OffsetCommitValue, Record};
use crate::group::refuse;
use crate::{RequestContext, Token};

use super::heartbeat::renew_session;
use super::mirrored::{has_conflict, replaces_withheld};

/// First version that gets GROUP_ID_NOT_FOUND. Older versions get ILLEGAL_GENERATION.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 9;

/// First version of TxnOffsetCommit that knows the errors of consumer groups (KIP-1319).
const CONSUMER_GROUPS_SINCE: i16 = 6;

/// Stands for the broker's retention.
const DEFAULT_RETENTION_TIME_MS: i64 = -1;

/// The member that commits, according to the request.
struct Committer<'a> {
    generation_id: i32,
    member_id: &'a str,
    group_instance_id: Option<&'a str>,
    api_version: i16,
    kind: CommitKind,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum CommitKind {
    Plain,
    /// The transaction already prevents two owners of a partition from committing. So generation and member
    /// are optional, and the group may be rebalancing.
    Transactional,
}

pub(in crate::group) fn commit(
    coordinator: &mut GroupCoordinator,
    token: Token,
    context: &RequestContext,
    request: OffsetCommitRequest,
) {
    let committer = Committer {
        generation_id: request.generation_id_or_member_epoch,
        member_id: &request.member_id,
        group_instance_id: request.group_instance_id.as_deref(),
        api_version: context.api_version,
        kind: CommitKind::Plain,
    };
    let unknown_group = if context.api_version >= GROUP_ID_NOT_FOUND_SINCE {
        ErrorCode::GroupIdNotFound
    } else {
        ErrorCode::IllegalGeneration
    };
    let checked = match has_conflict(coordinator, &request) {
        true => Err(ErrorCode::UnstableOffsetCommit),
        false => check(coordinator, &request.group_id, &committer, unknown_group),
    };
    let may_commit = match checked {
        Ok(may_commit) => may_commit,
        Err(ErrorCode::UnknownMemberId) if replaces_withheld(coordinator, &request) => MayCommit::All,
        Err(code) => {
            let answer = refuse::offset_commit(&request.topics, code);
            return coordinator.out.respond(token, Response::OffsetCommit(answer));
        }
    };
    if let Some(group) = coordinator.groups.get(request.group_id.as_str()) {
        // a consumer that commits is alive
        if matches!(group.state(), GroupState::Stable | GroupState::PreparingRebalance) {
            renew_session(group, &mut coordinator.out, &request.member_id);
        }
    }
    let now = coordinator.out.now.wall;
    let expire_timestamp = (request.retention_time_ms != DEFAULT_RETENTION_TIME_MS)
        .then(|| Timestamp(now.0.saturating_add(request.retention_time_ms)));
    let (records, answer) = records_for(
        coordinator,
        &request.group_id,
        request.topics,
        expire_timestamp,
        &may_commit,
    );
    for record in &records {
        match record {
            Record::OffsetCommit { value: None, .. } => coordinator.out.counters.offset_deletions += 1,
            _ => coordinator.out.counters.offset_commits += 1,
        }
    }
    append_or_answer(
        coordinator,
        token,
        records,
        Response::OffsetCommit(answer),
        |out, records, next_step| {
            out.append(records, next_step);
        },
    );
    coordinator.remove_if_unused(&request.group_id);
}

pub(in crate::group) fn commit_in_transaction(
    coordinator: &mut GroupCoordinator,
    token: Token,
    context: &RequestContext,
    request: TxnOffsetCommitRequest,
) {
    // Producers that do not know the newer errors stop for good.
    let for_producer = |code| match code {
        ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch
            if context.api_version < CONSUMER_GROUPS_SINCE =>
        {
            ErrorCode::IllegalGeneration
        }
        code => code,
    };
    let committer = Committer {
        generation_id: request.generation_id_or_member_epoch,
        member_id: &request.member_id,
        group_instance_id: request.group_instance_id.as_deref(),
        api_version: context.api_version,
        kind: CommitKind::Transactional,
    };
    let checked = check(
        coordinator,
        &request.group_id,
        &committer,
        ErrorCode::GroupIdNotFound,
    );
    let may_commit = match checked {
        Ok(may_commit) => may_commit,
        Err(code) => {
            let answer = refuse::offset_commit(&request.topics, for_producer(code));
            return coordinator.out.respond(token, Response::TxnOffsetCommit(answer));
        }
    };
    let producer = (request.producer_id, request.producer_epoch);
    let (records, mut answer) =
        records_for(coordinator, &request.group_id, request.topics, None, &may_commit);
    for partition in answer.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.error_code = for_producer(partition.error_code);
    }
    append_or_answer(
        coordinator,
        token,
        records,
        Response::TxnOffsetCommit(answer),
        |out, records, next_step| {
            out.append_as(Some(producer), records, next_step);
        },
    );
    coordinator.remove_if_unused(&request.group_id);
}

/// Accepts commits of members, and of other clients while the group is empty. Creates the group for a
/// consumer that uses it for offsets only.
fn check(
    coordinator: &mut GroupCoordinator,
    group_id: &str,
    committer: &Committer<'_>,
    unknown_group: ErrorCode,
) -> Result<MayCommit, ErrorCode> {
    if let Some(group) = coordinator.modern.get(group_id) {
        if group.is_dead {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let committer = offsets::Committer {
            member_id: committer.member_id,
            instance_id: committer.group_instance_id,
            epoch: committer.generation_id,
            api_version: committer.api_version,
            is_transactional: committer.kind == CommitKind::Transactional,
        };
        return offsets::check_commit(&group.state, &committer, &coordinator.cluster.image);
    }
    if committer.generation_id >= 0 && !coordinator.groups.contains_key(group_id) {
        return Err(unknown_group);
    }
    validate(coordinator.group_or_new(group_id), committer)?;
    Ok(MayCommit::All)
}

fn validate(group: &Group, committer: &Committer<'_>) -> Result<(), ErrorCode> {
    let is_empty = match group.state() {
        GroupState::Dead => return Err(ErrorCode::CoordinatorNotAvailable),
        GroupState::Empty => true,
        GroupState::PreparingRebalance | GroupState::CompletingRebalance | GroupState::Stable => false,
    };
    if committer.generation_id < 0 && is_empty {
        return Ok(()); // a consumer that assigns partitions itself, or an administrator
    }
    let has_identity = committer.generation_id >= 0
        || !committer.member_id.is_empty()
        || committer.group_instance_id.is_some();
    if has_identity {
        group.validate_member(committer.member_id, committer.group_instance_id)?;
        if committer.generation_id != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
    } else if committer.kind == CommitKind::Plain {
        return Err(ErrorCode::UnknownMemberId);
    }
    if committer.kind == CommitKind::Plain && group.state() == GroupState::CompletingRebalance {
        // the member knows the generation, but not its assignment
        return Err(ErrorCode::RebalanceInProgress);
    }
    Ok(())
}

fn records_for(
    coordinator: &GroupCoordinator,
    group_id: &str,
    topics: Vec<OffsetCommitTopic>,
    expire_timestamp: Option<Timestamp>,
    may_commit: &MayCommit,
) -> (Vec<Record>, Vec<OffsetCommitTopicResponse>) {
    let mut records = Vec::new();
    let mut answer = Vec::with_capacity(topics.len());
    for topic in topics {
        // The id is stored with the offset, so that a topic that is created again does not inherit it.
        let given_id = Some(topic.topic_id).filter(|id| !id.is_nil());
        let topic_id = given_id.or_else(|| coordinator.cluster.image.topic_id(&topic.name));
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in topic.partitions {
            let partition_index = partition.partition_index;
            let error_code = if is_too_large(&partition, coordinator.out.config.offset_metadata_max_size) {
                ErrorCode::OffsetMetadataTooLarge
            } else if let Err(code) = may_commit.check(topic_id, partition_index) {
                code
            } else {
                let is_deletion = partition.is_conditional() && partition.committed_offset == Offset::NONE;
                records.push(Record::OffsetCommit {
                    key: OffsetCommitKey {
                        group: group_id.to_owned(),
                        topic: topic.name.clone(),
                        partition: partition_index,
                    },
                    value: (!is_deletion).then(|| OffsetCommitValue {
                        offset: partition.committed_offset,
                        leader_epoch: partition.committed_leader_epoch,
                        metadata: partition.committed_metadata.unwrap_or_default(),
                        commit_timestamp: coordinator.out.now.wall,
                        expire_timestamp,
                        topic_id: given_id,
                        failover_offset: partition.failover_offset,
                        is_ahead: partition.is_ahead,
                    }),
                });
                ErrorCode::None
            };
            partitions.push(PartitionError {
                partition_index,
                error_code,
            });
        }
        answer.push(OffsetCommitTopicResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions,
        });
    }
    (records, answer)
}

fn is_too_large(partition: &OffsetCommitPartition, most: usize) -> bool {
    // UTF-8 never has fewer bytes than UTF-16 has units, so the count is seldom needed
    partition
        .committed_metadata
        .as_ref()
        .is_some_and(|metadata| metadata.len() > most && metadata.encode_utf16().count() > most)
}

fn append_or_answer(
    coordinator: &mut GroupCoordinator,
    token: Token,
    records: Vec<Record>,
    response: Response,
    append: impl FnOnce(&mut Outbox, Vec<Record>, NextStep),
) {
    if records.is_empty() {
        coordinator.out.respond(token, response);
    } else {
        append(
            &mut coordinator.out,
            records,
            NextStep::Answer { token, response },
        );
    }
}
