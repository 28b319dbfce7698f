//! A topic and its partitions, in their last committed state.

use std::sync::Arc;

use engine::planted::{self, Bug};
use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};
use types::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionId};
use uuid::Uuid;

use super::BrokerImage;
use crate::record::{
    LEADER_UNCHANGED, NO_LEADER, PartitionChangeRecord, PartitionRecord, RECOVERY_STATE_UNCHANGED,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    pub id: Uuid,
    /// Ids are consecutive from 0 once all records that created them are applied.
    ///
    /// A persistent tree: an ISR change in a topic of 10,000 partitions copies the dozen nodes above the
    /// partition, not the other 9,999 pointers. It takes 64 bytes per partition (a node and an entry). A
    /// `BTreeMap` takes 25 bytes per partition of a large topic, and 144 for a single one.
    pub partitions: RedBlackTreeMapSync<PartitionId, Arc<PartitionImage>>,
}

impl TopicImage {
    pub fn partition_count(&self) -> usize {
        self.partitions.size()
    }

    /// Number of replicas of the first partition: Kafka's replication factor of a topic.
    pub fn replication_factor(&self) -> usize {
        self.partitions
            .values()
            .next()
            .map_or(0, |partition| partition.replicas.len())
    }

    /// Number of replicas of the partition with the most, without those that a reassignment is adding.
    pub fn replica_count_max(&self) -> usize {
        let partitions = self.partitions.values();
        let counts = partitions.map(|partition| partition.original_replicas().count());
        counts.max().unwrap_or(1)
    }

    /// Whether brokers use the topic internally. Clients see it marked so.
    pub fn is_internal(&self) -> bool {
        matches!(
            &*self.name,
            "__consumer_offsets" | "__transaction_state" | "__share_group_state" | "__ringlog_audit"
        )
    }
}

/// Whether the leader's log is complete, or may lack records after an unclean election (KIP-704).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum LeaderRecovery {
    #[default]
    Recovered,
    Recovering,
}

impl LeaderRecovery {
    pub(crate) fn from_wire(state: i8) -> Self {
        match state {
            1 => LeaderRecovery::Recovering,
            _ => LeaderRecovery::Recovered,
        }
    }

    pub(crate) fn to_wire(self) -> i8 {
        match self {
            LeaderRecovery::Recovered => 0,
            LeaderRecovery::Recovering => 1,
        }
    }
}

/// State of one partition. Invariants: the leader is in the ISR, the ISR is a subset of the replicas, and
/// there is one directory per replica (none in logs from before directories had ids).
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionImage {
    /// The first replica is the preferred leader.
    pub replicas: Vec<BrokerId>,
    pub directories: Vec<DirectoryId>,
    pub isr: Vec<BrokerId>,
    pub removing_replicas: Vec<BrokerId>,
    pub adding_replicas: Vec<BrokerId>,
    /// Replicas that left the ISR while it was too small to advance the high watermark, so they have every
    /// acknowledged record.
    pub eligible_leader_replicas: Vec<BrokerId>,
    pub last_known_elr: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    pub leader_recovery: LeaderRecovery,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
}

impl PartitionImage {
    pub(super) fn from_record(record: &PartitionRecord) -> Self {
        PartitionImage {
            replicas: record.replicas.clone(),
            directories: record.directories.clone(),
            isr: record.isr.clone(),
            removing_replicas: record.removing_replicas.clone(),
            adding_replicas: record.adding_replicas.clone(),
            eligible_leader_replicas: record.eligible_leader_replicas.clone().unwrap_or_default(),
            last_known_elr: record.last_known_elr.clone().unwrap_or_default(),
            leader: leader(record.leader),
            leader_recovery: LeaderRecovery::from_wire(record.leader_recovery_state),
            leader_epoch: record.leader_epoch,
            partition_epoch: record.partition_epoch,
        }
    }

    /// The record that creates the partition in its current state.
    pub fn to_record(&self, topic_id: Uuid, partition_id: PartitionId) -> PartitionRecord {
        let unless_empty = |brokers: &Vec<BrokerId>| (!brokers.is_empty()).then(|| brokers.clone());
        PartitionRecord {
            partition_id,
            topic_id,
            replicas: self.replicas.clone(),
            isr: self.isr.clone(),
            removing_replicas: self.removing_replicas.clone(),
            adding_replicas: self.adding_replicas.clone(),
            leader: self.leader.unwrap_or(NO_LEADER),
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            directories: self.directories.clone(),
            leader_recovery_state: self.leader_recovery.to_wire(),
            eligible_leader_replicas: unless_empty(&self.eligible_leader_replicas),
            last_known_elr: unless_empty(&self.last_known_elr),
            unknown_tags: Vec::new(),
        }
    }

    /// The partition after a change. Every change increments the partition epoch. A change that names a
    /// leader, even the same one, increments the leader epoch.
    pub(crate) fn changed(&self, change: &PartitionChangeRecord) -> Self {
        let mut next = self.clone();
        if let Some(replicas) = &change.replicas {
            next.directories = replicas
                .iter()
                .map(|replica| self.directory_of(*replica).unwrap_or(DirectoryId::UNASSIGNED))
                .collect();
            next.replicas.clone_from(replicas);
        }
        if let Some(directories) = change.directories.as_ref().filter(|list| !list.is_empty()) {
            next.directories.clone_from(directories);
        }
        let lists = [
            (&mut next.isr, &change.isr),
            (&mut next.removing_replicas, &change.removing_replicas),
            (&mut next.adding_replicas, &change.adding_replicas),
            (
                &mut next.eligible_leader_replicas,
                &change.eligible_leader_replicas,
            ),
            (&mut next.last_known_elr, &change.last_known_elr),
        ];
        for (list, change) in lists {
            if let Some(change) = change {
                list.clone_from(change);
            }
        }
        if change.leader != LEADER_UNCHANGED {
            next.leader = leader(change.leader);
            if !planted::is(Bug::LeaderEpochNotBumped) {
                next.leader_epoch = LeaderEpoch(self.leader_epoch.0.saturating_add(1));
            }
        }
        if change.leader_recovery_state != RECOVERY_STATE_UNCHANGED {
            next.leader_recovery = LeaderRecovery::from_wire(change.leader_recovery_state);
        }
        next.partition_epoch = PartitionEpoch(self.partition_epoch.0.saturating_add(1));
        next
    }

    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// The replicas without those that a reassignment is adding.
    pub fn original_replicas(&self) -> impl Iterator<Item = BrokerId> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(move |replica| !self.adding_replicas.contains(replica))
    }

    /// The most in-sync replicas that the leader may require for `min.insync.replicas`. Added replicas do not raise it, or a move would
    /// stop the producers of a partition with fewer replicas than that minimum.
    ///
    /// A controller of an earlier release counts them. It takes the high watermark for stopped, and keeps a replica eligible that leaves
    /// the ISR. If the leader went on, that replica would later be elected without the newest records. So the limit exceeds the ISR while
    /// the metadata calls a replica outside it complete.
    pub fn min_insync_limit(&self) -> usize {
        let original_count = self.original_replicas().count().max(1);
        if self.eligible_leader_replicas.is_empty() && self.last_known_elr.is_empty() {
            return original_count;
        }
        original_count.max(self.isr.len() + 1).min(self.replicas.len())
    }

    /// The directory of a replica; `None` for a broker without a replica.
    pub(crate) fn directory_of(&self, replica: BrokerId) -> Option<DirectoryId> {
        let position = self.replicas.iter().position(|other| *other == replica)?;
        self.directories.get(position).copied()
    }

    /// Whether the broker can use the directory of its replica. Always true for a partition's only replica: no
    /// other broker could lead, and the broker itself reports what is wrong.
    pub fn has_directory_on(&self, broker: &BrokerImage) -> bool {
        if self.replicas.len() == 1 {
            return true;
        }
        match self.directory_of(broker.id) {
            Some(DirectoryId::LOST) => false,
            Some(directory) if !directory.is_reserved() && !broker.log_dirs.is_empty() => {
                broker.log_dirs.contains(&directory)
            }
            Some(_) | None => true,
        }
    }

    /// Whether the broker has an impairment that affects its replica.
    pub fn is_impaired_on(&self, broker: &BrokerImage) -> bool {
        let full = &broker.full_log_dirs;
        let may_be_full = |directory: DirectoryId| directory.is_reserved() || full.contains(&directory);
        broker.impairment.is_some()
            && (full.is_empty() || self.directory_of(broker.id).is_some_and(may_be_full))
    }

    /// Whether the broker's replica may be added to the ISR. The leader still knows the last position of a follower whose directory has
    /// failed since, and on an idle partition that position stays the end of the log.
    pub fn may_join_isr(&self, broker: &BrokerImage) -> bool {
        broker.is_active() && self.has_directory_on(broker)
    }
}

fn leader(id: BrokerId) -> Option<BrokerId> {
    (id.0 >= 0).then_some(id)
}
