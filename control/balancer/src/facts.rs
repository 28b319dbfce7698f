//! The cluster's metadata, as far as the balancer needs it.

use std::iter::repeat;

use config::{BalanceSettings, Decommission, MoveMark};
use types::DirectoryId;
use uuid::Uuid;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Facts {
    pub settings: BalanceSettings,
    /// All registered brokers, by ascending id.
    pub brokers: Vec<BrokerFacts>,
    /// By ascending name.
    pub topics: Vec<TopicFacts>,
    /// Brokers that are voters of the quorum, or that hold the only copy of the metadata.
    pub voters: Vec<i32>,
    pub decommissions: Vec<Decommission>,
    /// `auto.leader.rebalance.enable`. Without it, the balancer changes no leaders.
    pub changes_leaders: bool,
    /// Some mark's move has ended, or its partition is gone.
    pub has_ended_marks: bool,
    /// A command has noted its throttles.
    pub has_noted_throttles: bool,
}

impl Facts {
    /// Whether a partition lacks wanted replicas for which the cluster may have brokers.
    pub(crate) fn has_short_topics(&self) -> bool {
        self.topics.iter().any(|topic| {
            topic.wanted_replica_count.is_some_and(|wanted| {
                let reachable = wanted.min(self.brokers.len());
                topic.partitions.iter().any(|one| one.replicas.len() < reachable)
            })
        })
    }

    pub(crate) fn broker(&self, id: i32) -> Option<&BrokerFacts> {
        let found = self.brokers.binary_search_by_key(&id, |broker| broker.id);
        found.ok().map(|at| &self.brokers[at])
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = (&TopicFacts, &PartitionFacts)> {
        let topics = self.topics.iter();
        topics.flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)))
    }

    pub(crate) fn partition(&self, topic: &str, index: i32) -> Option<(&TopicFacts, &PartitionFacts)> {
        let found = self
            .topics
            .binary_search_by(|known| known.name.as_str().cmp(topic));
        let topic = &self.topics[found.ok()?];
        let found = topic.partitions.binary_search_by_key(&index, |known| known.index);
        Some((topic, &topic.partitions[found.ok()?]))
    }

    pub(crate) fn order(&self, broker: i32) -> Option<&Decommission> {
        self.decommissions.iter().find(|order| order.broker.0 == broker)
    }

    /// Whether the whole broker is decommissioned.
    pub(crate) fn is_leaving(&self, broker: i32) -> bool {
        self.order(broker)
            .is_some_and(|order| order.directories.is_empty())
    }

    /// Whether a decommission empties this log directory, or its whole broker.
    pub(crate) fn is_emptied(&self, broker: i32, directory: DirectoryId) -> bool {
        self.order(broker).is_some_and(|order| {
            order.directories.is_empty() || order.directories.iter().any(|named| named.id == directory)
        })
    }

    pub(crate) fn takes_replicas(&self, broker: &BrokerFacts, directory: DirectoryId) -> bool {
        broker.is_online(directory)
            && !broker.cordoned.contains(&directory)
            && !self.is_emptied(broker.id, directory)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BrokerFacts {
    pub id: i32,
    /// Changes with each start of the broker.
    pub epoch: i64,
    pub rack: Option<String>,
    pub is_fenced: bool,
    pub is_stopping: bool,
    /// `ringlog.demoted.brokers` lists it.
    pub is_demoted: bool,
    /// The broker's version has the balancer.
    pub knows_balancer: bool,
    /// The broker's online log directories.
    pub directories: Vec<DirectoryId>,
    /// The log directories that `cordoned.log.dirs` names.
    pub cordoned: Vec<DirectoryId>,
}

impl BrokerFacts {
    pub(crate) fn is_active(&self) -> bool {
        !self.is_fenced && !self.is_stopping
    }

    /// Whether a replica that the metadata assigns to `directory` is usable. The controller decides in the same way.
    pub(crate) fn is_online(&self, directory: DirectoryId) -> bool {
        let is_unnamed = directory.is_reserved() || self.directories.is_empty();
        directory != DirectoryId::LOST && (is_unnamed || self.directories.contains(&directory))
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicFacts {
    pub name: String,
    pub id: Uuid,
    pub is_internal: bool,
    /// `ringlog.balance.exclude`.
    pub is_excluded: bool,
    /// A new replica begins at the tiered end.
    pub is_tiered: bool,
    /// `ringlog.leader.racks`, the best rack first.
    pub leader_racks: Vec<String>,
    /// The replication factor to which an internal, mirrored or restored topic grows.
    pub wanted_replica_count: Option<usize>,
    /// By ascending index.
    pub partitions: Vec<PartitionFacts>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionFacts {
    pub index: i32,
    pub epoch: i32,
    /// During a reassignment: the target, and then `removing`.
    pub replicas: Vec<i32>,
    /// One for each replica. A reserved id, or one that the broker has not online, may mean a failed directory.
    pub directories: Vec<DirectoryId>,
    pub isr: Vec<i32>,
    pub leader: Option<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
    /// The balancer's own move, while it runs.
    pub mark: Option<Box<MoveMark>>,
}

impl PartitionFacts {
    /// Each replica's broker and log directory.
    pub(crate) fn places(&self) -> impl Iterator<Item = (i32, DirectoryId)> + Clone {
        let directories = self
            .directories
            .iter()
            .copied()
            .chain(repeat(DirectoryId::UNASSIGNED));
        self.replicas.iter().copied().zip(directories)
    }

    /// The places after the running reassignment, if there is one.
    pub(crate) fn target(&self) -> impl Iterator<Item = (i32, DirectoryId)> {
        self.places()
            .filter(|(broker, _)| !self.removing.contains(broker))
    }

    pub(crate) fn directory_of(&self, broker: i32) -> Option<DirectoryId> {
        self.places().find(|place| place.0 == broker).map(|place| place.1)
    }

    pub(crate) fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    pub(crate) fn is_operators_move(&self) -> bool {
        self.is_reassigning() && self.mark.is_none()
    }
}
