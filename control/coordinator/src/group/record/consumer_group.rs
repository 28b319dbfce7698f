//! Records of a consumer group (KIP-848).

use std::collections::BTreeSet;
use std::sync::Arc;

use types::Timestamp;
use wire::messages::JoinGroupProtocol;

use super::partitions::{self, AssignedPartitions, AssignedTopic, TopicPartitions};
use super::share_group::SharePartitions;
use super::{StreamsMember, Topology};

/// Groups whose members the coordinator assigns.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum GroupKind {
    Consumer,
    Share,
    Streams,
}

/// One record. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerGroupRecord {
    Group(Option<GroupEpoch>),
    Member(Arc<str>, Option<ConsumerMember>),
    TargetEpoch(Option<TargetEpoch>),
    /// The partitions that a member should get.
    Target(Arc<str>, Option<TopicPartitions>),
    /// The epoch of a member, and the partitions that it may have now.
    Current(Arc<str>, Option<CurrentAssignment>),
    Pattern(Arc<str>, Option<ResolvedPattern>),
    /// Only share groups have this record.
    SharePartitions(Option<SharePartitions>),
    /// Only streams groups have this record.
    Topology(Option<Topology>),
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct GroupEpoch {
    pub epoch: i32,
    /// Changes with the subscribed topics and their partitions. 0: unknown.
    pub metadata_hash: i64,
    /// The settings that the assignment depends on. Only streams groups have them.
    pub assignment_configs: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ConsumerMember {
    pub instance_id: Option<String>,
    pub rack_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub subscribed_topic_names: BTreeSet<String>,
    pub subscribed_topic_regex: Option<Arc<str>>,
    pub rebalance_timeout_ms: i32,
    pub server_assignor: Option<String>,
    /// Set for a member that speaks the classic protocol.
    pub classic: Option<ClassicMember>,
    /// Set in streams groups.
    pub streams: Option<Box<StreamsMember>>,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Default)]
pub enum MemberState {
    /// The member has the target assignment of its epoch.
    #[default]
    Stable,
    /// The member must give up partitions before it gets others.
    UnrevokedPartitions,
    /// The member waits for partitions that other members still own.
    UnreleasedPartitions,
    /// Written by a newer version.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CurrentAssignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: AssignedPartitions,
    pub pending_revocation: AssignedPartitions,
}

wire::structures! {
    #[derive(Eq)]
    pub struct ClassicMember {
        session_timeout_ms: i32,
        protocols: Vec<JoinGroupProtocol>,
    }

    #[derive(Copy, Eq)]
    pub struct TargetEpoch {
        epoch: i32,
    }
    tagged {
        /// When the assignment was computed. 0: unknown.
        0 computed_at: Timestamp,
    }

    /// The topics that a regular expression matches.
    #[derive(Eq)]
    pub struct ResolvedPattern {
        topics: BTreeSet<String>,
        /// Offset of the metadata in which they were found.
        version: i64,
        resolved_at: Timestamp,
    }

    pub struct CurrentMemberAssignmentValue {
        epoch: i32,
        previous_epoch: i32,
        state: i8,
        assigned: Vec<AssignedTopic>,
        pending_revocation: Vec<AssignedTopic>,
    }
}

/// The layout of the records of consumer groups.
pub(super) struct Consumer;

wire::layouts! {
    impl<Consumer> for GroupEpoch { epoch } tagged { 0 metadata_hash }
    impl<Consumer> for ConsumerMember {
        instance_id, rack_id, client_id, client_host, subscribed_topic_names, subscribed_topic_regex,
        rebalance_timeout_ms, server_assignor
    }
    tagged { 0 classic }
}

wire::convert! {
    impl Consumer for TopicPartitions as (TopicPartitions,) {
        read: |(target,)| target,
        write: |target| (target.clone(),),
    }

    impl Consumer for CurrentAssignment as CurrentMemberAssignmentValue {
        read: |value| CurrentAssignment {
            epoch: value.epoch,
            previous_epoch: value.previous_epoch,
            state: MemberState::of_code(value.state, 0),
            assigned: partitions::assigned(value.assigned, value.epoch),
            pending_revocation: partitions::assigned(value.pending_revocation, value.epoch),
        },
        write: |current| CurrentMemberAssignmentValue {
            epoch: current.epoch,
            previous_epoch: current.previous_epoch,
            state: current.state.code(0),
            assigned: AssignedTopic::list(&current.assigned),
            pending_revocation: AssignedTopic::list(&current.pending_revocation),
        },
    }
}

impl ConsumerGroupRecord {
    pub fn is_tombstone(&self) -> bool {
        match self {
            ConsumerGroupRecord::Group(value) => value.is_none(),
            ConsumerGroupRecord::Member(_, value) => value.is_none(),
            ConsumerGroupRecord::TargetEpoch(value) => value.is_none(),
            ConsumerGroupRecord::Target(_, value) => value.is_none(),
            ConsumerGroupRecord::Current(_, value) => value.is_none(),
            ConsumerGroupRecord::Pattern(_, value) => value.is_none(),
            ConsumerGroupRecord::SharePartitions(value) => value.is_none(),
            ConsumerGroupRecord::Topology(value) => value.is_none(),
        }
    }

    /// The member that the record belongs to.
    pub(in crate::group) fn member_id(&self) -> Option<&Arc<str>> {
        match self {
            ConsumerGroupRecord::Member(id, _)
            | ConsumerGroupRecord::Target(id, _)
            | ConsumerGroupRecord::Current(id, _) => Some(id),
            _ => None,
        }
    }

    /// About the size of the record in the log, without the group id.
    pub(in crate::group) fn size_hint(&self) -> usize {
        /// Epochs, lengths and short texts.
        const FIXED_BYTES: usize = 128;
        let partitions = |topics: &AssignedPartitions| {
            topics
                .values()
                .map(|partitions| 20 + 8 * partitions.len())
                .sum::<usize>()
        };
        let names = |names: &BTreeSet<String>| names.iter().map(|name| name.len() + 2).sum::<usize>();
        FIXED_BYTES
            + self.member_id().map_or(0, |id| id.len())
            + match self {
                ConsumerGroupRecord::Member(_, Some(member)) => {
                    let protocols = member.classic.iter().flat_map(|classic| &classic.protocols);
                    names(&member.subscribed_topic_names)
                        + protocols
                            .map(|protocol| protocol.name.len() + protocol.metadata.len())
                            .sum::<usize>()
                }
                ConsumerGroupRecord::Target(_, Some(target)) => {
                    target.values().map(|partitions| 20 + 4 * partitions.len()).sum()
                }
                ConsumerGroupRecord::Current(_, Some(current)) => {
                    partitions(&current.assigned) + partitions(&current.pending_revocation)
                }
                ConsumerGroupRecord::Pattern(_, Some(resolved)) => names(&resolved.topics),
                _ => 0,
            }
    }
}

/// The kinds of group count the states from different numbers. `stable` is the first.
impl MemberState {
    pub(super) fn of_code(code: i8, stable: i8) -> MemberState {
        match code.wrapping_sub(stable) {
            0 => MemberState::Stable,
            1 => MemberState::UnrevokedPartitions,
            2 => MemberState::UnreleasedPartitions,
            _ => MemberState::Unknown,
        }
    }

    pub(super) fn code(self, stable: i8) -> i8 {
        match self {
            MemberState::Stable => stable,
            MemberState::UnrevokedPartitions => stable + 1,
            MemberState::UnreleasedPartitions => stable + 2,
            MemberState::Unknown => 127,
        }
    }
}
