//! Records of topics and their partitions.

use types::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionId};
use uuid::Uuid;

use super::record::messages;

/// `leader` of a partition without a leader.
pub const NO_LEADER: BrokerId = BrokerId(-1);
/// `leader` of a change that keeps the leader.
pub const LEADER_UNCHANGED: BrokerId = BrokerId(-2);
/// `leader_recovery_state` of a change that keeps the state.
pub const RECOVERY_STATE_UNCHANGED: i8 = -1;

messages! {
    /// A topic is created. Its configs and partitions follow.
    pub struct TopicRecord {
        name: String,
        topic_id: Uuid,
    }

    /// A partition is created in this state.
    pub struct PartitionRecord {
        partition_id: PartitionId = PartitionId(-1),
        topic_id: Uuid,
        replicas: Vec<BrokerId>,
        isr: Vec<BrokerId>,
        removing_replicas: Vec<BrokerId>,
        adding_replicas: Vec<BrokerId>,
        leader: BrokerId = NO_LEADER,
        leader_epoch: LeaderEpoch = LeaderEpoch(-1),
        partition_epoch: PartitionEpoch = PartitionEpoch(-1),
        /// One per replica, in the order of `replicas`.
        directories: Vec<DirectoryId> [since 1],
    }
    tagged {
        /// 0 recovered, 1 recovering after an unclean election.
        0 leader_recovery_state: i8,
        1 eligible_leader_replicas: Option<Vec<BrokerId>> [since 2],
        2 last_known_elr: Option<Vec<BrokerId>> [since 2],
    }

    /// A change of a partition; fields that are not set stay the same. Every change increments the partition
    /// epoch. A change that names a leader increments the leader epoch.
    pub struct PartitionChangeRecord {
        partition_id: PartitionId = PartitionId(-1),
        topic_id: Uuid,
    }
    tagged {
        0 isr: Option<Vec<BrokerId>>,
        1 leader: BrokerId = LEADER_UNCHANGED,
        2 replicas: Option<Vec<BrokerId>>,
        3 removing_replicas: Option<Vec<BrokerId>>,
        4 adding_replicas: Option<Vec<BrokerId>>,
        5 leader_recovery_state: i8 = RECOVERY_STATE_UNCHANGED,
        6 eligible_leader_replicas: Option<Vec<BrokerId>> [since 2],
        7 last_known_elr: Option<Vec<BrokerId>> [since 2],
        8 directories: Option<Vec<DirectoryId>> [since 1],
    }

    /// A topic is deleted with its partitions and configs.
    pub struct RemoveTopicRecord {
        topic_id: Uuid,
    }

    /// Removes the eligible leader replicas of a topic, or of all topics if the name is empty (KIP-966).
    pub struct ClearElrRecord {
        topic_name: String,
    }
}
