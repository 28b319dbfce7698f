//! The assignment while it is being planned. Partitions are known by their position in the layout (`at`), and brokers by their
//! position among the hosts.

use std::collections::{BTreeMap, BTreeSet};

use config::BalanceGoal;

use super::cost_model::CostModel;
use super::disks::Disks;
use crate::goal::Goal;
use crate::layout::{Availability, Broker, Layout, Partition};
use crate::obstacle::{Cause, Obstacles};

pub(super) struct Draft<'a> {
    pub layout: &'a Layout,
    pub goal: &'a Goal,
    /// By ascending id.
    pub hosts: Vec<Host<'a>>,
    /// The present replicas of each partition, the preferred leader first.
    pub homes: Vec<Vec<Slot>>,
    /// The planned replicas of each partition, the preferred leader first. Only `assign` changes them.
    pub slots: Vec<Vec<Slot>>,
    /// For each partition, the first goal that has changed it, unless that was a rebalance.
    pub goals: Vec<Option<BalanceGoal>>,
    pub cost_model: CostModel,
    pub disks: Disks,
    pub obstacles: Obstacles,
}

/// A broker that is listed, or that has replicas.
pub(super) struct Host<'a> {
    pub id: i32,
    pub listed: Option<&'a Broker>,
    /// Equal for brokers of one rack.
    pub rack: Option<usize>,
    pub availability: Availability,
    pub is_drained: bool,
    pub is_demoted: bool,
}

impl Host<'_> {
    /// Whether it may get replicas, now or later.
    pub fn is_member(&self) -> bool {
        !self.is_drained && self.availability < Availability::Cordoned
    }

    /// Whether it has a share of the load. A demoted broker has none, or it would get followers to make up for the traffic of leaders.
    pub fn has_share(&self) -> bool {
        self.is_member() && !self.is_demoted
    }
}

/// The place of a replica.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Slot {
    pub host: usize,
    /// The position among the directories of [`Disks`].
    pub directory: Option<usize>,
    /// Bytes per second that consumers read from this replica. Its successor inherits them.
    pub reads: f64,
}

impl<'a> Draft<'a> {
    pub fn new(layout: &'a Layout, goal: &'a Goal) -> Draft<'a> {
        let hosts = hosts(layout, goal);
        let mut draft = Draft {
            layout,
            goal,
            disks: Disks::new(&hosts),
            hosts,
            homes: Vec::new(),
            slots: Vec::new(),
            goals: vec![None; layout.partitions.len()],
            cost_model: CostModel::default(),
            obstacles: Obstacles::default(),
        };
        draft.homes = layout.partitions.iter().map(|one| draft.home_of(one)).collect();
        draft.slots = draft.homes.clone();
        for (partition, home) in layout.partitions.iter().zip(&draft.homes) {
            home.iter().for_each(|slot| draft.disks.hold(partition, slot));
        }
        draft.reweigh();
        draft
    }

    fn home_of(&self, partition: &Partition) -> Vec<Slot> {
        let slots = partition
            .replicas
            .iter()
            .enumerate()
            .filter_map(|(position, id)| {
                let host = self.slot_on(*id)?.host;
                let reads = partition.replica_reads_per_second.get(position);
                Some(Slot {
                    host,
                    directory: self
                        .disks
                        .find(host, partition.directories.get(position).copied()),
                    reads: reads.copied().unwrap_or_default(),
                })
            });
        self.with_leader_first(partition, slots.collect())
    }

    /// A replica on the broker `id`, in no particular log directory.
    pub fn slot_on(&self, id: i32) -> Option<Slot> {
        Some(Slot {
            host: self.hosts.binary_search_by_key(&id, |host| host.id).ok()?,
            directory: None,
            reads: 0.0,
        })
    }

    pub fn partition(&self, at: usize) -> &'a Partition {
        &self.layout.partitions[at]
    }

    /// Computes the shares anew, after the sum of the load has changed.
    pub fn reweigh(&mut self) {
        self.cost_model = CostModel::new(self);
    }

    /// Returns the earlier slots.
    pub fn assign(&mut self, at: usize, slots: Vec<Slot>) -> Vec<Slot> {
        let partition = self.partition(at);
        let earlier = std::mem::replace(&mut self.slots[at], slots);
        self.cost_model.replace(at, partition, &earlier, &self.slots[at]);
        self.disks
            .replace(partition, &self.homes[at], &earlier, &self.slots[at]);
        earlier
    }

    /// Puts a replica at `position`, which may be behind the last one.
    pub fn put(&mut self, at: usize, position: usize, slot: Slot, goal: BalanceGoal) {
        let mut slots = self.slots[at].clone();
        match slots.get_mut(position) {
            Some(replaced) => *replaced = slot,
            None => slots.push(slot),
        }
        self.assign(at, self.with_leader_first(self.partition(at), slots));
        self.goals[at] = Some(self.goals[at].map_or(goal, |first| first.min(goal)));
    }

    /// The controller prefers the first replica in the best rack.
    fn with_leader_first(&self, partition: &Partition, mut slots: Vec<Slot>) -> Vec<Slot> {
        let best = (0..slots.len()).min_by_key(|position| self.rank(partition, slots[*position].host));
        if let Some(best) = best {
            slots[..=best].rotate_right(1);
        }
        slots
    }

    /// The position of the broker's rack among the racks that should lead. Lower is better, and demoted brokers come last.
    pub fn rank(&self, partition: &Partition, host: usize) -> usize {
        if self.hosts[host].is_demoted {
            return usize::MAX;
        }
        let rack = || self.hosts[host].listed?.rack.as_ref();
        let racks = &partition.leader_racks;
        racks
            .iter()
            .position(|one| Some(one) == rack())
            .unwrap_or(racks.len())
    }

    /// Brokers without a rack do not count.
    pub fn rack_count(&self, hosts: impl Iterator<Item = usize> + Clone) -> usize {
        let racks = hosts.filter_map(|host| self.hosts[host].rack);
        let is_first =
            |(position, rack): &(usize, usize)| !racks.clone().take(*position).any(|other| other == *rack);
        racks.clone().enumerate().filter(is_first).count()
    }

    pub fn hosts_of(&self, at: usize) -> impl Iterator<Item = usize> + Clone {
        self.slots[at].iter().map(|slot| slot.host)
    }

    /// The brokers of a partition, with `host` at `position`.
    pub fn hosts_with(&self, at: usize, position: usize, host: usize) -> impl Iterator<Item = usize> + Clone {
        let others = self
            .hosts_of(at)
            .enumerate()
            .filter(move |(own, _)| *own != position);
        others.map(|(_, other)| other).chain([host])
    }

    pub fn position_of(&self, at: usize, host: usize) -> Option<usize> {
        self.slots[at].iter().position(|slot| slot.host == host)
    }

    pub fn home_on(&self, at: usize, host: usize) -> Option<&Slot> {
        self.homes[at].iter().find(|slot| slot.host == host)
    }

    /// Whether the draft gives the partition a new broker.
    pub fn is_reassigned(&self, at: usize) -> bool {
        self.hosts_of(at).any(|host| self.home_on(at, host).is_none())
    }

    /// The replicas that the draft puts into another log directory of their broker. A reassignment cannot carry such a change.
    pub fn inner_moves(&self, at: usize) -> impl Iterator<Item = &Slot> {
        let is_moved = move |slot: &&Slot| {
            self.home_on(at, slot.host)
                .is_some_and(|home| home.directory != slot.directory)
        };
        self.slots[at].iter().filter(is_moved)
    }

    pub fn block(&mut self, at: usize, goal: BalanceGoal, cause: Cause, host: Option<usize>) {
        if self.goal.balancer_goals.is_some() {
            let (partition, broker) = (self.partition(at), host.map(|host| self.hosts[host].id));
            self.obstacles
                .add(goal, cause, broker)
                .count(&partition.topic, partition.index);
        }
    }
}

fn hosts<'a>(layout: &'a Layout, goal: &Goal) -> Vec<Host<'a>> {
    let mut brokers: BTreeMap<i32, Option<&Broker>> =
        layout.brokers.iter().map(|one| (one.id, Some(one))).collect();
    for id in layout.partitions.iter().flat_map(|partition| &partition.replicas) {
        brokers.entry(*id).or_default();
    }
    let racks: BTreeSet<&String> = layout.brokers.iter().flat_map(|broker| &broker.rack).collect();
    let hosts = brokers.into_iter().map(|(id, listed)| Host {
        id,
        listed,
        rack: listed.and_then(|broker| racks.iter().position(|rack| Some(*rack) == broker.rack.as_ref())),
        availability: listed.map_or(Availability::Dead, |broker| broker.availability),
        is_drained: goal.drained.contains(&id),
        is_demoted: listed.is_some_and(|broker| broker.is_demoted),
    });
    hosts.collect()
}
