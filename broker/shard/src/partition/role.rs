//! This broker's role for a partition, from the cluster image.

use std::time::Duration;

use config::{MinInsync, MirrorTopic};
use engine::replica::{Leader, PartitionState, Replica};
use metadata::controller::mirror_mark;
use metadata::image::{ClusterImage, PartitionImage};
use types::BrokerId;

pub enum Role {
    Leader(Box<Leader>),
    /// Follows another broker, or waits while the partition has no leader.
    Follower,
}

/// The effect of a new image on the role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleChange {
    None,
    BecameLeader,
    BecameFollower,
}

/// The image's facts about a partition of which this broker has a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleFacts {
    pub own: BrokerId,
    pub lag_max: Duration,
    pub leads: bool,
    /// The mark of a topic that is or was a mirror. It decides whether this leader epoch is read-only.
    pub mirror: Option<MirrorTopic>,
    /// The replicas that count for the topic's `min.insync.replicas`, and limit it. `state` already obeys it.
    pub min_insync_max: usize,
    pub state: PartitionState,
}

impl RoleFacts {
    pub fn of(
        own: BrokerId,
        image: &ClusterImage,
        topic: &str,
        partition: &PartitionImage,
        lag_max: Duration,
        min_insync: MinInsync,
    ) -> RoleFacts {
        let replica = |id: &BrokerId| {
            let broker = image.broker(*id);
            Replica {
                id: *id,
                broker_epoch: broker.map(|broker| broker.epoch),
                is_active: broker.is_some_and(|broker| partition.may_join_isr(broker)),
                is_impaired: broker.is_some_and(|broker| partition.is_impaired_on(broker)),
            }
        };
        let min_insync_max = partition.min_insync_limit();
        RoleFacts {
            own,
            lag_max,
            min_insync_max,
            leads: partition.leader == Some(own),
            mirror: mirror_mark(image, topic),
            state: PartitionState {
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                replicas: partition.replicas.iter().map(replica).collect(),
                isr: partition.isr.to_vec(),
                min_insync: min_insync.required(min_insync_max),
            },
        }
    }

    /// A partition whose only replica is this one.
    #[cfg(test)]
    pub fn alone(leader_epoch: i32) -> RoleFacts {
        let own = BrokerId(0);
        RoleFacts {
            own,
            lag_max: Duration::MAX,
            leads: true,
            mirror: None,
            min_insync_max: usize::MAX,
            state: PartitionState {
                leader_epoch: types::LeaderEpoch(leader_epoch),
                partition_epoch: types::PartitionEpoch(0),
                replicas: vec![Replica {
                    id: own,
                    broker_epoch: None,
                    is_active: true,
                    is_impaired: false,
                }],
                isr: vec![own],
                min_insync: 1,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: producers are rejected while an only replica moves, or an eligible replica lacks acknowledged records.
    #[test]
    fn added_replicas_raise_the_minimum_only_beside_eligible_ones() {
        let mut partition = PartitionImage {
            replicas: [1, 2, 3].map(BrokerId).to_vec(),
            isr: vec![BrokerId(1)],
            adding_replicas: [2, 3].map(BrokerId).to_vec(),
            ..PartitionImage::default()
        };
        let (image, own) = (ClusterImage::empty("cluster"), BrokerId(1));
        let required = |partition: &PartitionImage| {
            let facts = RoleFacts::of(own, &image, "t", partition, Duration::MAX, MinInsync::Set(2));
            facts.state.min_insync()
        };
        assert_eq!(required(&partition), 1);
        partition.eligible_leader_replicas.push(BrokerId(2));
        assert_eq!(required(&partition), 2);
    }

    /// Breaks in production: a topic that grows to three replicas rejects producers until the new ones have caught up.
    #[test]
    fn the_default_minimum_rises_when_the_third_replica_has_arrived() {
        let required = |adding: &[i32]| {
            let partition = PartitionImage {
                replicas: [1, 2, 3].map(BrokerId).to_vec(),
                isr: vec![BrokerId(1)],
                adding_replicas: adding.iter().copied().map(BrokerId).collect(),
                ..PartitionImage::default()
            };
            let (image, minimum) = (ClusterImage::empty("cluster"), MinInsync::ByReplicas);
            let facts = RoleFacts::of(BrokerId(1), &image, "t", &partition, Duration::MAX, minimum);
            facts.state.min_insync()
        };
        assert_eq!([required(&[2, 3]), required(&[3]), required(&[])], [1, 1, 2]);
    }
}
