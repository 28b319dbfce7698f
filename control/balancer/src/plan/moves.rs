//! Turns a finished draft into a plan.

use std::collections::BTreeMap;

use config::{BalanceChange, BalanceGoal, MoveMark, ReplicaPlace};
use types::{BrokerId, DirectoryId};

use super::Plan;
use super::draft::{Draft, Slot};
use crate::layout::Move;
use crate::load::{self, Load};

impl Draft<'_> {
    pub fn into_plan(self) -> Plan {
        let changed = (0..self.slots.len()).filter(|at| self.slots[*at] != self.homes[*at]);
        let mut moves: Vec<Move> = changed.flat_map(|at| self.moves_of(at)).collect();
        moves.sort_by(|a, b| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
        let staying = self
            .hosts
            .iter()
            .filter(|host| host.listed.is_some() && !host.is_drained);
        let before = self.loads(staying.map(|host| host.id), &self.homes);
        Plan {
            moves,
            after: self.loads(before.keys().copied(), &self.slots),
            before,
            obstacles: self.obstacles.into_list(),
            ..Plan::default()
        }
    }

    fn loads(&self, listed: impl Iterator<Item = i32>, assignment: &[Vec<Slot>]) -> BTreeMap<i32, Load> {
        let mut loads = listed.map(|id| (id, Load::default())).collect();
        for (partition, slots) in self.layout.partitions.iter().zip(assignment) {
            let replicas = slots.iter().map(|slot| (self.hosts[slot.host].id, slot.reads));
            load::add(&mut loads, partition, replicas);
        }
        loads
    }

    fn moves_of(&self, at: usize) -> Vec<Move> {
        let partition = self.partition(at);
        let goal = self.goals[at].unwrap_or(BalanceGoal::Load);
        let moved = |to: Vec<i32>, copy_count: usize, goal, change| Move {
            topic: partition.topic.clone(),
            topic_id: partition.topic_id,
            index: partition.index,
            from: partition.replicas.clone(),
            to,
            bytes: partition.bytes.saturating_mul(copy_count as u64),
            mark: self
                .goal
                .balancer_goals
                .is_some()
                .then_some(MoveMark { goal, change }),
        };
        let mut moves = Vec::new();
        let (home, slots) = (&self.homes[at], &self.slots[at]);
        let is_changed = match self.goal.balancer_goals {
            Some(_) => {
                self.is_reassigned(at) || home.first().map(|slot| slot.host) != self.hosts_of(at).next()
            }
            None => !self.hosts_of(at).eq(home.iter().map(|slot| slot.host)),
        };
        if is_changed {
            let to: Vec<i32> = self.hosts_of(at).map(|host| self.hosts[host].id).collect();
            let added = slots.iter().filter(|slot| self.home_on(at, slot.host).is_none());
            let added: Vec<ReplicaPlace> = added.map(|slot| self.place(slot)).collect();
            let (target, count) = (to.iter().copied().map(BrokerId).collect(), added.len());
            let goal = if added.is_empty() {
                BalanceGoal::Leaders
            } else {
                goal
            };
            moves.push(moved(to, count, goal, BalanceChange::Replicas { target, added }));
        }
        for slot in self
            .inner_moves(at)
            .filter(|_| self.goal.balancer_goals.is_some())
        {
            let source = self
                .home_on(at, slot.host)
                .and_then(|home| self.disks.file_system_of(home));
            let change = match source {
                Some(_) => BalanceChange::Directory(self.place(slot)),
                None => BalanceChange::Recreate(self.place(slot)),
            };
            moves.push(moved(partition.replicas.clone(), 1, goal, change));
        }
        moves
    }

    fn place(&self, slot: &Slot) -> ReplicaPlace {
        ReplicaPlace {
            broker: BrokerId(self.hosts[slot.host].id),
            directory: slot
                .directory
                .map_or(DirectoryId::UNASSIGNED, |at| self.disks.directories[at].id),
        }
    }
}
