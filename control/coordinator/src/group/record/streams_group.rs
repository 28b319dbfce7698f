//! Records of a streams group (KIP-1071). Its state has the shape of a consumer group's, with tasks instead of
//! partitions ([`task`]).

use wire::messages::TaskIds;

use super::consumer_group::{ConsumerMember, CurrentAssignment, GroupEpoch, MemberState};
use super::partitions::{self, AssignedPartitions, AssignedTopic, TopicPartitions};
use crate::group::streams::task::{self, Role};

/// The fields that a member of a streams group has in addition to those of a consumer.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StreamsMember {
    pub topology_epoch: i32,
    /// Members of one process share the folder of their state.
    pub process_id: String,
    /// Where the application answers queries.
    pub user_endpoint: Option<(String, u16)>,
    pub client_tags: Vec<(String, String)>,
}

/// The layout of the records of streams groups.
pub(super) struct Streams;

/// The code of [`MemberState::Stable`].
const STABLE: i8 = 1;

wire::layouts! {
    impl<Streams> for GroupEpoch { epoch, metadata_hash } tagged { 1 assignment_configs }
}

wire::structures! {
    pub struct MemberMetadataValue {
        instance_id: Option<String>,
        rack_id: Option<String>,
        client_id: String,
        client_host: String,
        rebalance_timeout_ms: i32,
        topology_epoch: i32,
        process_id: String,
        user_endpoint: Option<(String, u16)>,
        client_tags: Vec<(String, String)>,
    }

    pub struct CurrentMemberAssignmentValue {
        epoch: i32,
        previous_epoch: i32,
        state: i8,
        active: Vec<AssignedTasks>,
        standby: Vec<AssignedTasks>,
        warmup: Vec<AssignedTasks>,
        active_to_revoke: Vec<AssignedTasks>,
        standby_to_revoke: Vec<AssignedTasks>,
        warmup_to_revoke: Vec<AssignedTasks>,
    }

    pub struct AssignedTasks {
        subtopology: String,
        partitions: Vec<i32>,
    }
    tagged {
        0 epochs: Option<Vec<i32>>,
    }
}

wire::convert! {
    impl Streams for ConsumerMember as MemberMetadataValue {
        read: |value| ConsumerMember {
            instance_id: value.instance_id,
            rack_id: value.rack_id,
            client_id: value.client_id,
            client_host: value.client_host,
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            streams: Some(Box::new(StreamsMember {
                topology_epoch: value.topology_epoch,
                process_id: value.process_id,
                user_endpoint: value.user_endpoint,
                client_tags: value.client_tags,
            })),
            ..ConsumerMember::default()
        },
        write: |member| {
            let member = member.clone();
            let streams = *member.streams.unwrap_or_default();
            MemberMetadataValue {
                instance_id: member.instance_id,
                rack_id: member.rack_id,
                client_id: member.client_id,
                client_host: member.client_host,
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                topology_epoch: streams.topology_epoch,
                process_id: streams.process_id,
                user_endpoint: streams.user_endpoint,
                client_tags: streams.client_tags,
            }
        },
    }

    impl Streams for TopicPartitions as (TaskIds, TaskIds, TaskIds) {
        read: |(active, standby, warmup)| task::by_key([&active, &standby, &warmup]),
        write: |target| task::by_role(target).into(),
    }

    impl Streams for CurrentAssignment as CurrentMemberAssignmentValue {
        read: |value| CurrentAssignment {
            epoch: value.epoch,
            previous_epoch: value.previous_epoch,
            state: MemberState::of_code(value.state, STABLE),
            assigned: assigned([value.active, value.standby, value.warmup], value.epoch),
            pending_revocation: assigned(
                [value.active_to_revoke, value.standby_to_revoke, value.warmup_to_revoke],
                value.epoch,
            ),
        },
        write: |current| {
            let [active, standby, warmup] = listed(&current.assigned);
            let [active_to_revoke, standby_to_revoke, warmup_to_revoke] = listed(&current.pending_revocation);
            CurrentMemberAssignmentValue {
                epoch: current.epoch,
                previous_epoch: current.previous_epoch,
                state: current.state.code(STABLE),
                active, standby, warmup, active_to_revoke, standby_to_revoke, warmup_to_revoke,
            }
        },
    }
}

fn assigned(by_role: [Vec<AssignedTasks>; 3], member_epoch: i32) -> AssignedPartitions {
    let topics = Role::ALL.into_iter().zip(by_role).flat_map(|(role, tasks)| {
        tasks.into_iter().map(move |tasks| AssignedTopic {
            topic_id: task::key(role, &tasks.subtopology),
            partitions: tasks.partitions,
            epochs: tasks.epochs,
        })
    });
    partitions::assigned(topics, member_epoch)
}

fn listed(assigned: &AssignedPartitions) -> [Vec<AssignedTasks>; 3] {
    let [mut active, mut standby, mut warmup] = [Vec::new(), Vec::new(), Vec::new()];
    for topic in AssignedTopic::list(assigned) {
        let (role, subtopology) = task::parts(&topic.topic_id);
        let tasks = AssignedTasks {
            subtopology,
            partitions: topic.partitions,
            epochs: topic.epochs,
        };
        match role {
            Role::Active => active.push(tasks),
            Role::Standby => standby.push(tasks),
            Role::Warmup => warmup.push(tasks),
        }
    }
    [active, standby, warmup]
}
