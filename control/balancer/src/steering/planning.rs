//! Describes the cluster and its goals for the planner, and plans.

use std::collections::BTreeSet;

use config::{BalanceGoal, BalanceMode};
use types::DirectoryId;

use super::disk_usage::DiskUsage;
use super::key::PartitionKey;
use super::meters::Traffic;
use super::view::{View, targets};
use crate::facts::{BrokerFacts, PartitionFacts, TopicFacts};
use crate::goal::{BalancerGoals, Goal, Scope};
use crate::layout::{Availability, Broker, Directory, Layout, Mobility, Partition};
use crate::obstacle::{Cause, Obstacles};
use crate::plan::{Plan, plan};

/// Rebalancing ends within this fraction of a share, and begins at twice as much. Cruise Control and AutoMQ also use 10 %.
pub(super) const TOLERANCE: f64 = 0.1;
/// If followers serve more than this part of a topic's reads, its consumers choose replicas by rack, and ignore the leader.
const FOLLOWER_READS_MIN: f64 = 0.1;

impl View<'_> {
    /// The goals of this cluster state, without any rebalancing.
    pub fn balancer_goals(&self) -> BalancerGoals {
        let (facts, state) = (self.facts, &self.state);
        let staying = facts
            .brokers
            .iter()
            .filter(|one| state.availability(one.id) != Availability::Dead && !facts.is_leaving(one.id));
        let kinds: BTreeSet<bool> = staying.map(|broker| broker.rack.is_some()).collect();
        let mixed = (kinds.len() > 1).then_some(Cause::MixedRacks);
        BalancerGoals {
            disk_percent: facts.settings.disk_percent,
            relieves: state.mode >= BalanceMode::Heal,
            grows: facts.brokers.iter().all(|broker| broker.knows_balancer),
            repairs: state.mode >= BalanceMode::Heal,
            rack_delay: mixed.or(state.instability.map(|(cause, _)| cause)),
            changes_leaders: facts.changes_leaders,
            ..BalancerGoals::default()
        }
    }

    pub fn may_rebalance(&self) -> bool {
        self.state.mode == BalanceMode::On && self.state.instability.is_none()
    }

    /// The plan also has the obstacles that the planner cannot see.
    pub fn plan(&self, disk_usage: &DiskUsage, balancer_goals: BalancerGoals) -> Plan {
        let facts = self.facts;
        let layout = Layout {
            brokers: facts
                .brokers
                .iter()
                .map(|broker| self.broker(broker, disk_usage))
                .collect(),
            partitions: facts
                .topics
                .iter()
                .flat_map(|topic| self.partitions(topic))
                .collect(),
        };
        let ordered = facts.decommissions.iter().map(|order| order.broker.0);
        let goal = Goal {
            drained: ordered
                .filter(|id| self.state.may_decommission && facts.is_leaving(*id))
                .collect(),
            replication_factor: None,
            tolerance: TOLERANCE,
            scope: if self.state.mode == BalanceMode::On {
                Scope::Balance
            } else {
                Scope::Needed
            },
            balancer_goals: Some(balancer_goals),
        };
        let mut planned = plan(&layout, &goal).unwrap_or_default();
        let mut obstacles = self.delays();
        obstacles.extend(planned.obstacles);
        self.add_held_replicas(&mut obstacles);
        planned.obstacles = obstacles.into_list();
        planned
    }

    /// The planner counts a running move as done. So it misses a decommissioned replica that a stuck move has yet to remove.
    fn add_held_replicas(&self, obstacles: &mut Obstacles) {
        let facts = self.facts;
        for (topic, partition) in facts.partitions().filter(|(_, one)| !one.removing.is_empty()) {
            let Err(Some(cause)) = self.check_free(topic, partition) else {
                continue;
            };
            for (id, directory) in partition.places() {
                if partition.removing.contains(&id) && facts.is_emptied(id, directory) {
                    obstacles
                        .add(BalanceGoal::Decommission, cause, Some(id))
                        .count(&topic.name, partition.index);
                }
            }
        }
    }

    fn broker(&self, broker: &BrokerFacts, disk_usage: &DiskUsage) -> Broker {
        let meter = self.observed.meters.last(broker.id);
        let ordered = self
            .facts
            .order(broker.id)
            .into_iter()
            .flat_map(|order| &order.directories);
        let ordered: Vec<DirectoryId> = ordered.map(|directory| directory.id).collect();
        let offline = ordered.iter().filter(|id| !broker.directories.contains(id));
        let directories = broker.directories.iter().chain(offline).map(|id| Directory {
            id: *id,
            file_system: meter
                .filter(|_| broker.is_online(*id))
                .and_then(|meter| meter.file_system(*id)),
            is_cordoned: !self.facts.takes_replicas(broker, *id),
            is_drained: self.state.may_decommission && ordered.contains(id),
        });
        let mut file_systems = disk_usage.of_broker(broker.id);
        if !broker.is_active() || self.observed.meters.fresh(self.now, broker.id).is_none() {
            // An old report must not cause a relief.
            file_systems
                .iter_mut()
                .for_each(|system| system.leaving_bytes = system.used_bytes);
        }
        Broker {
            id: broker.id,
            rack: broker.rack.clone(),
            availability: self.availability(broker.id),
            is_demoted: broker.is_demoted,
            shard_count: meter.map_or(0, |meter| meter.report.shard_count),
            file_systems,
            directories: directories.collect(),
        }
    }

    fn partitions(&self, topic: &TopicFacts) -> Vec<Partition> {
        let traffic = topic.partitions.iter().map(|one| {
            self.observed
                .meters
                .traffic(self.now, PartitionKey::new(topic.id, one.index))
        });
        let traffic: Vec<Traffic> = traffic.collect();
        let from_followers: f64 = traffic.iter().map(|one| one.read_from_followers).sum();
        let from_leaders: f64 = traffic.iter().map(|one| one.read_from_leader).sum();
        let reads_by_rack = from_followers > FOLLOWER_READS_MIN * (from_followers + from_leaders);
        let partitions = topic.partitions.iter().zip(traffic).map(|(facts, traffic)| {
            let mut partition = self.partition(topic, facts, traffic.produced);
            match reads_by_rack {
                true => partition.replica_reads_per_second = reads_by_replica(&partition.replicas, &traffic),
                false => {
                    partition.leader_reads_per_second = traffic.read_from_leader + traffic.read_from_followers
                }
            }
            partition
        });
        partitions.collect()
    }

    fn partition(&self, topic: &TopicFacts, facts: &PartitionFacts, produced: f64) -> Partition {
        let (replicas, mut directories): (Vec<i32>, Vec<DirectoryId>) = facts.target().unzip();
        for place in facts.mark.iter().flat_map(|mark| targets(mark)) {
            if let Some(position) = replicas.iter().position(|id| *id == place.broker.0) {
                directories[position] = place.directory;
            }
        }
        let out_of_sync: Vec<i32> = replicas
            .iter()
            .copied()
            .filter(|id| !self.is_in_sync(facts, *id))
            .collect();
        let bytes = self
            .observed
            .meters
            .bytes(PartitionKey::new(topic.id, facts.index), facts);
        let free = self.check_free(topic, facts);
        Partition {
            topic: topic.name.clone(),
            topic_id: topic.id,
            index: facts.index,
            lost: facts
                .target()
                .filter(|place| self.state.is_lost(*place))
                .map(|(id, _)| id)
                .collect(),
            bytes,
            growth_bytes: self.growth_bytes(produced, bytes),
            bytes_per_second: produced,
            leader_racks: topic.leader_racks.clone(),
            wanted_replica_count: topic.wanted_replica_count,
            mobility: match free {
                Err(_) => Mobility::Fixed,
                Ok(()) if out_of_sync.is_empty() => Mobility::Any,
                Ok(()) => Mobility::IfNeeded,
            },
            fixed_cause: free.err().flatten(),
            cooldown: self.cooldown(topic, facts.index),
            replicas,
            directories,
            out_of_sync,
            ..Partition::default()
        }
    }

    /// The obstacles of goals that the planner was not given.
    fn delays(&self) -> Obstacles {
        let (facts, state, mut obstacles) = (self.facts, &self.state, Obstacles::default());
        for older in facts.brokers.iter().filter(|broker| !broker.knows_balancer) {
            if facts.settings.mode >= BalanceMode::Heal {
                obstacles.add(BalanceGoal::Heal, Cause::OlderBrokers, Some(older.id));
            }
            if !facts.decommissions.is_empty() && !facts.is_leaving(older.id) {
                obstacles.add(BalanceGoal::Decommission, Cause::OlderBrokers, Some(older.id));
            }
        }
        if let Some((cause, broker)) = state.instability.filter(|_| state.mode == BalanceMode::On) {
            obstacles.add(BalanceGoal::Load, cause, broker);
        }
        let cause = if state.is_mass_outage {
            Cause::TooManyDown
        } else {
            Cause::NotDeadYet
        };
        for (topic, partition) in facts.partitions().filter(|_| state.mode >= BalanceMode::Heal) {
            for (id, directory) in partition.target() {
                let is_offline = facts
                    .broker(id)
                    .is_none_or(|one| one.is_fenced || !one.is_online(directory));
                if is_offline && !state.is_lost((id, directory)) && !facts.is_emptied(id, directory) {
                    obstacles
                        .add(BalanceGoal::Heal, cause, Some(id))
                        .count(&topic.name, partition.index);
                }
            }
        }
        obstacles
    }
}

/// The consumers of a replica that has left are spread over the others.
fn reads_by_replica(replicas: &[i32], traffic: &Traffic) -> Vec<f64> {
    let sum = |is_counted: &dyn Fn(i32) -> bool| -> f64 {
        traffic
            .reads
            .iter()
            .filter(|(id, _)| is_counted(*id))
            .map(|(_, rate)| rate)
            .sum()
    };
    let spread = sum(&|id| !replicas.contains(&id)) / replicas.len() as f64;
    replicas
        .iter()
        .map(|replica| sum(&|id| id == *replica) + spread)
        .collect()
}
