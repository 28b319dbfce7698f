//! A topic as metadata tells of it.

use kafka_protocol::messages::BrokerId;
use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use types::{ErrorCode, LeanSort};
use uuid::Uuid;

use super::{AskError, refused};

#[derive(Debug, Clone)]
pub struct Topic {
    pub name: String,
    pub id: Uuid,
    pub is_internal: bool,
    /// The partitions, in the order of their numbers.
    pub partitions: Vec<Partition>,
}

#[derive(Debug, Clone)]
pub struct Partition {
    pub index: i32,
    /// -1 while there is none.
    pub leader: i32,
    pub leader_epoch: i32,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub offline: Vec<i32>,
}

impl Topic {
    pub fn from_metadata(topic: MetadataResponseTopic) -> Result<Topic, AskError> {
        let name = topic.name.map(|name| name.0.to_string()).unwrap_or_default();
        if ErrorCode::from_code(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
            return Err(AskError::NoTopic { topic: name });
        }
        refused(format!("topic {name}"), topic.error_code, None)?;
        let mut partitions: Vec<Partition> = topic.partitions.iter().map(Partition::from_metadata).collect();
        partitions.lean_sort_by_key(|partition| partition.index);
        Ok(Topic {
            name,
            id: topic.topic_id,
            is_internal: topic.is_internal,
            partitions,
        })
    }

    /// The most replicas that a partition has. `None` without partitions.
    pub fn replication_factor(&self) -> Option<usize> {
        self.partitions
            .iter()
            .map(|partition| partition.replicas.len())
            .max()
    }

    /// The first partition without a leader.
    pub(crate) fn leaderless(&self) -> Option<i32> {
        let found = self.partitions.iter().find(|partition| !partition.has_leader());
        found.map(|partition| partition.index)
    }

    pub fn partition(&self, index: i32) -> Result<&Partition, AskError> {
        let found = self
            .partitions
            .binary_search_by_key(&index, |partition| partition.index);
        found
            .map(|at| &self.partitions[at])
            .map_err(|_| AskError::UnknownPartition {
                topic: self.name.clone(),
                partition: index,
            })
    }

    /// The numbers of all partitions.
    pub fn indexes(&self) -> Vec<i32> {
        self.partitions.iter().map(|partition| partition.index).collect()
    }

    /// The broker that leads a partition. If there is none, the error is worth a retry.
    pub fn leader(&self, index: i32) -> Result<i32, AskError> {
        match self.partition(index)?.leader {
            ..0 => Err(AskError::NoLeader {
                topic: self.name.clone(),
                partition: index,
            }),
            leader => Ok(leader),
        }
    }
}

impl Partition {
    pub(super) fn from_metadata(partition: &MetadataResponsePartition) -> Partition {
        let ids = |brokers: &[BrokerId]| brokers.iter().map(|id| id.0).collect();
        Partition {
            index: partition.partition_index,
            leader: partition.leader_id.0,
            leader_epoch: partition.leader_epoch,
            replicas: ids(&partition.replica_nodes),
            isr: ids(&partition.isr_nodes),
            offline: ids(&partition.offline_replicas),
        }
    }

    pub fn has_leader(&self) -> bool {
        self.leader >= 0
    }

    /// A leader stays in office when it loses the partition's log directory, if no other replica can succeed it.
    pub fn has_offline_leader(&self) -> bool {
        self.offline.contains(&self.leader)
    }

    pub fn is_available(&self) -> bool {
        self.has_leader() && !self.has_offline_leader()
    }

    pub fn is_under_replicated(&self) -> bool {
        self.isr.len() < self.replicas.len()
    }
}
