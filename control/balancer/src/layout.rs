//! The planner's view of the cluster: brokers, and partitions with their size and traffic.

use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq)]
pub struct Layout {
    pub brokers: Vec<Broker>,
    pub partitions: Vec<Partition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    pub rack: Option<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Partition {
    pub topic: String,
    pub index: i32,
    /// The preferred leader first.
    pub replicas: Vec<i32>,
    /// Replicas that are not in the ISR, or offline.
    pub out_of_sync: Vec<i32>,
    /// The size of its largest replica.
    pub bytes: u64,
    /// The rate at which producers write to it.
    pub bytes_per_second: f64,
    pub freedom: Freedom,
}

/// Whether the plan may move a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freedom {
    /// Its replicas may move to balance the cluster.
    Any,
    /// Not all replicas are in sync, so it moves only to leave a drained broker, or for another replication factor.
    IfNeeded,
    /// It must not move, because it was not selected or is already being reassigned. It still counts as load.
    Fixed,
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
#[derive(Debug, Clone, PartialEq)]
pub struct Move {
    pub topic: String,
    pub index: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// Bytes that all new replicas must copy in total.
    pub bytes: u64,
}

impl Move {
    /// Brokers that get a new replica.
    pub fn added(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }
}
