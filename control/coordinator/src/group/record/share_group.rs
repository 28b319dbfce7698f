//! Records of a share group (KIP-932). Its state has the shape of a consumer group's, but its records have other kinds,
//! and fewer fields.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::consumer_group::{ConsumerMember, CurrentAssignment, GroupEpoch};
use super::partitions::{self, AssignedTopic};

/// Topics that the group has begun: the name, and the partitions.
pub type SharePartitions = BTreeMap<Uuid, (String, BTreeSet<i32>)>;

/// The layout of the records of share groups.
pub(super) struct Share;

wire::layouts! {
    impl<Share> for GroupEpoch { epoch, metadata_hash }
    impl<Share> for ConsumerMember { rack_id, client_id, client_host, subscribed_topic_names }
}

wire::structures! {
    pub struct CurrentMemberAssignmentValue {
        epoch: i32,
        previous_epoch: i32,
        /// Members of share groups are always stable: 0.
        state: i8,
        assigned: Vec<(Uuid, Vec<i32>)>,
    }

    /// Topics whose state is being created or deleted count as not begun.
    pub struct StatePartitionMetadataValue {
        initializing: Vec<(Uuid, String, BTreeSet<i32>)>,
        initialized: Vec<(Uuid, String, BTreeSet<i32>)>,
        deleting: Vec<(Uuid, String)>,
    }
}

wire::convert! {
    impl Share for CurrentAssignment as CurrentMemberAssignmentValue {
        read: |value| {
            let topics = value.assigned.into_iter();
            let topics = topics.map(|(topic_id, partitions)| AssignedTopic { topic_id, partitions, epochs: None });
            CurrentAssignment {
                epoch: value.epoch,
                previous_epoch: value.previous_epoch,
                assigned: partitions::assigned(topics, value.epoch),
                ..CurrentAssignment::default()
            }
        },
        write: |current| {
            let topics = current.assigned.iter();
            CurrentMemberAssignmentValue {
                epoch: current.epoch,
                previous_epoch: current.previous_epoch,
                state: 0,
                assigned: topics.map(|(id, partitions)| (*id, partitions.keys().copied().collect())).collect(),
            }
        },
    }

    impl Share for SharePartitions as StatePartitionMetadataValue {
        read: |value| {
            let topics = value.initialized.into_iter();
            topics.map(|(id, name, partitions)| (id, (name, partitions))).collect()
        },
        write: |begun| {
            let topics = begun.iter().map(|(id, (name, partitions))| (*id, name.clone(), partitions.clone()));
            StatePartitionMetadataValue { initialized: topics.collect(), ..Default::default() }
        },
    }
}
