//! Whether a client may commit or fetch offsets of a consumer group.

use types::ErrorCode;
use uuid::Uuid;

use metadata::image::ClusterImage;

use super::group::ConsumerGroup;
use crate::group::record::{AssignedPartitions, CurrentAssignment, GroupKind};
use crate::group::streams;

/// First version of OffsetCommit that knows member epochs.
const MEMBER_EPOCH_SINCE: i16 = 9;

/// The partitions for which a member may commit.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::group) enum MayCommit {
    All,
    /// The member has not seen its newest epoch. It may commit what it has had since the epoch that it names (KIP-1251).
    Since {
        epoch: i32,
        current: CurrentAssignment,
    },
}

impl MayCommit {
    pub(in crate::group) fn check(&self, topic: Option<Uuid>, partition: i32) -> Result<(), ErrorCode> {
        let MayCommit::Since { epoch, current } = self else {
            return Ok(());
        };
        let has = |partitions: &AssignedPartitions| {
            let assigned_at = topic.and_then(|topic| partitions.get(&topic)?.get(&partition).copied());
            assigned_at.is_some_and(|assigned_at| *epoch >= assigned_at)
        };
        match has(&current.assigned) || has(&current.pending_revocation) {
            true => Ok(()),
            false => Err(ErrorCode::StaleMemberEpoch),
        }
    }
}

/// The member that commits, according to the request.
pub(in crate::group) struct Committer<'a> {
    pub(in crate::group) member_id: &'a str,
    pub(in crate::group) instance_id: Option<&'a str>,
    /// The generation of a member with the classic protocol.
    pub(in crate::group) epoch: i32,
    pub(in crate::group) api_version: i16,
    pub(in crate::group) is_transactional: bool,
}

pub(in crate::group) fn check_commit(
    group: &ConsumerGroup,
    committer: &Committer<'_>,
    image: &ClusterImage,
) -> Result<MayCommit, ErrorCode> {
    if group.kind == GroupKind::Share {
        return Err(ErrorCode::GroupIdNotFound);
    }
    let has_identity = !committer.member_id.is_empty() || committer.instance_id.is_some();
    if committer.epoch < 0 && (group.members().is_empty() || committer.is_transactional && !has_identity) {
        return Ok(MayCommit::All); // an administrator, a consumer that assigns partitions itself, or a transaction
    }
    let (id, member) = group
        .member(committer.member_id)
        .ok_or(ErrorCode::UnknownMemberId)?;
    let current = group.current(id);
    if member.classic.is_some() {
        return match committer.epoch == current.epoch {
            true => Ok(MayCommit::All),
            false => Err(ErrorCode::IllegalGeneration),
        };
    }
    if !committer.is_transactional && committer.api_version < MEMBER_EPOCH_SINCE {
        return Err(ErrorCode::UnsupportedVersion);
    }
    match committer.epoch.cmp(&current.epoch) {
        std::cmp::Ordering::Equal => Ok(MayCommit::All),
        std::cmp::Ordering::Less if committer.epoch >= 0 => Ok(MayCommit::Since {
            epoch: committer.epoch,
            current: match group.kind {
                GroupKind::Streams => streams::offsets::as_partitions(group, current, image),
                _ => current,
            },
        }),
        _ => Err(ErrorCode::StaleMemberEpoch),
    }
}

/// Clients without a member id may always fetch. A share group has no committed offsets, which is no error.
pub(in crate::group) fn check_fetch(
    group: &ConsumerGroup,
    member_id: Option<&str>,
    member_epoch: i32,
) -> Result<(), ErrorCode> {
    let member_id = member_id.unwrap_or_default();
    if group.kind == GroupKind::Share || member_id.is_empty() && member_epoch < 0 {
        return Ok(());
    }
    let (id, _) = group.member(member_id).ok_or(ErrorCode::UnknownMemberId)?;
    match group.current(id).epoch == member_epoch {
        true => Ok(()),
        false => Err(ErrorCode::StaleMemberEpoch),
    }
}
