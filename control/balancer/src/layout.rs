//! The planner's view of the cluster: brokers with their disks, and partitions with their size and traffic.
//!
//! The defaults mean "unknown" or "nothing special", so a caller fills in only what it can observe.

use std::collections::BTreeSet;

use config::MoveMark;
use types::DirectoryId;
use uuid::Uuid;

use crate::obstacle::Cause;
use crate::planted::{self, Bug};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Layout {
    /// A broker that has replicas and is not listed is down.
    pub brokers: Vec<Broker>,
    pub partitions: Vec<Partition>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    pub rack: Option<String>,
    pub availability: Availability,
    /// A demoted broker leads only the partitions that no other replica can lead.
    pub is_demoted: bool,
    /// 0 if it is unknown. The broker then counts as an average one.
    pub shard_count: usize,
    pub file_systems: Vec<FileSystem>,
    /// Empty if they are unknown. The broker then has room for everything.
    pub directories: Vec<Directory>,
}

/// Whether a broker can take replicas, from the best case to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Availability {
    #[default]
    Open,
    /// Some of its replicas are out of sync, so it takes only replicas that must leave another broker.
    Lagging,
    /// A move to it was cancelled recently.
    InCooldown,
    /// The broker has not reported its disks recently.
    Silent,
    /// The broker is fenced or stopping.
    Down,
    /// None of the broker's log directories takes new replicas.
    Cordoned,
    /// The broker has been down for so long that nothing waits for it.
    Dead,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FileSystem {
    pub capacity_bytes: u64,
    /// Includes the files of other programs.
    pub used_bytes: u64,
    /// The bytes that its replicas have yet to copy.
    pub arriving_bytes: u64,
    /// The part of `used_bytes` that belongs to replicas that are leaving or have just left.
    pub leaving_bytes: u64,
}

impl FileSystem {
    /// The bytes in use when all moves have arrived, and nothing was deleted yet.
    pub(crate) fn peak_bytes(&self) -> u64 {
        self.used_bytes.saturating_add(self.arriving_bytes)
    }

    pub(crate) fn bytes_at(&self, percent: f64) -> u64 {
        (self.capacity_bytes as f64 * percent / 100.0) as u64
    }

    /// Whether `bytes` more keep it within `percent`.
    pub(crate) fn has_room(&self, bytes: u64, percent: f64) -> bool {
        self.peak_bytes().saturating_add(bytes) <= self.bytes_at(percent) || planted::is(Bug::RoomIgnored)
    }

    /// Whether it stays beyond `percent` after the replicas that leave are deleted.
    pub(crate) fn is_full(&self, percent: f64) -> bool {
        self.used_bytes.saturating_sub(self.leaving_bytes) > self.bytes_at(percent)
    }
}

/// A log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Directory {
    pub id: DirectoryId,
    /// The position in [`Broker::file_systems`]. `None`: the directory is offline.
    pub file_system: Option<usize>,
    pub is_cordoned: bool,
    /// The directory must lose all replicas.
    pub is_drained: bool,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Partition {
    pub topic: String,
    /// Decides the shard of each replica.
    pub topic_id: Uuid,
    pub index: i32,
    /// The preferred leader first. A running move counts as done.
    pub replicas: Vec<i32>,
    /// One for each replica, or none.
    pub directories: Vec<DirectoryId>,
    /// Replicas that are not in the ISR, or offline.
    pub out_of_sync: Vec<i32>,
    /// Replicas to replace, because their broker or their log directory is dead.
    pub lost: Vec<i32>,
    /// The size of its largest replica.
    pub bytes: u64,
    /// The bytes by which it grows during a move.
    pub growth_bytes: u64,
    /// The rate at which producers write to it.
    pub bytes_per_second: f64,
    /// The rate at which consumers read from whichever replica leads.
    pub leader_reads_per_second: f64,
    /// The rate in bytes at which consumers read from each replica, whether it leads or not. One for each replica, or none.
    pub replica_reads_per_second: Vec<f64>,
    /// The racks that should lead, the best first.
    pub leader_racks: Vec<String>,
    /// The replication factor to which an internal, mirrored or restored topic grows.
    pub wanted_replica_count: Option<usize>,
    pub mobility: Mobility,
    /// Why it is [`Mobility::Fixed`], if an operator should know.
    pub fixed_cause: Option<Cause>,
    pub cooldown: Cooldown,
}

impl Partition {
    /// The bytes that a new replica needs on its file system.
    pub(crate) fn room_bytes(&self) -> u64 {
        self.bytes.saturating_add(self.growth_bytes)
    }
}

/// Whether the plan may move a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mobility {
    /// The partition's replicas may move to balance the cluster.
    #[default]
    Any,
    /// Not all replicas are in sync, so it moves only to leave a broker or a full disk, or for another replication factor.
    IfNeeded,
    /// The partition must not move, because it was not selected or is already being reassigned. It still
    /// counts as load.
    Fixed,
}

/// The limits that a partition's past puts on the plan. Healing and drains ignore them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Cooldown {
    #[default]
    None,
    /// The listed brokers have moved the partition between their log directories. It is copied for
    /// rebalancing only inside other brokers.
    InBrokers(Vec<i32>),
    /// The balancer has moved it, so it is not copied for rebalancing.
    Moved,
    /// An operator has assigned or excluded it, so its replicas and their order stay.
    Pinned,
}

impl Layout {
    pub fn broker(&self, id: i32) -> Option<&Broker> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// Whether the broker is registered or has replicas. So a permanently dead broker can also be drained.
    pub fn knows(&self, id: i32) -> bool {
        let has_replica = |partition: &Partition| partition.replicas.contains(&id);
        self.broker(id).is_some() || self.partitions.iter().any(has_replica)
    }

    /// Number of racks with a replica. Brokers without a rack do not count.
    pub fn rack_count(&self, replicas: &[i32]) -> usize {
        let racks: BTreeSet<&str> = replicas
            .iter()
            .filter_map(|id| self.broker(*id)?.rack.as_deref())
            .collect();
        racks.len()
    }
}

/// A change of one partition's replicas.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Move {
    pub topic: String,
    pub topic_id: Uuid,
    pub index: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// Bytes that all new replicas must copy in total.
    pub bytes: u64,
    /// The goal and the log directories, in a plan with [`crate::BalancerGoals`]. Inside a broker, `from` equals `to`.
    pub mark: Option<MoveMark>,
}

impl Move {
    /// Brokers that get a new replica.
    pub fn added(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }
}
