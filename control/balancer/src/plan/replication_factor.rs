//! Changes the number of replicas of partitions. The other replicas stay where they are, so only new ones copy records.

use std::cmp::Reverse;

use super::{Goal, PlanError, Planner};
use crate::layout::Freedom;
use crate::load::Load;

/// The origin of a new replica, and the destination of a removed one. Its load does not count.
const NO_BROKER: i32 = -1;

impl Planner<'_> {
    /// Comes before a drain, which would otherwise copy replicas that are about to be removed.
    pub(super) fn remove_replicas(&mut self, goal: &Goal) {
        let Some(factor) = goal.replication_factor else {
            return;
        };
        for at in self.resized(factor.get()) {
            while self.replicas[at].len() > factor.get() {
                let Some(position) = self.best_removal(at, goal) else {
                    break;
                };
                self.assign(at, self.without(at, position));
            }
        }
    }

    /// Comes after a drain, and checks that the controller can finish each change: it waits until all remaining replicas are in sync.
    pub(super) fn add_replicas(&mut self, goal: &Goal) -> Result<(), PlanError> {
        let Some(factor) = goal.replication_factor else {
            return Ok(());
        };
        for at in self.resized(factor.get()) {
            while self.replicas[at].len() < factor.get() {
                let to = self.best_addition(at).ok_or(PlanError::FactorTooHigh {
                    factor: factor.get(),
                    brokers: self.targets.len(),
                })?;
                self.assign(at, self.with(at, to));
            }
            if let Some(down) = self.replicas[at]
                .iter()
                .find(|id| self.layout.broker(**id).is_none())
            {
                let partition = &self.layout.partitions[at];
                return Err(PlanError::KeepsDeadReplica {
                    topic: partition.topic.clone(),
                    index: partition.index,
                    broker: *down,
                });
            }
        }
        Ok(())
    }

    /// The partitions that must change, the largest first, because the choice is greatest at the start.
    fn resized(&self, factor: usize) -> Vec<usize> {
        let partitions = &self.layout.partitions;
        let must_change = |at: &usize| {
            partitions[*at].freedom != Freedom::Fixed && partitions[*at].replicas.len() != factor
        };
        let mut resized: Vec<usize> = (0..partitions.len()).filter(must_change).collect();
        resized.sort_by_key(|at| Reverse(partitions[*at].bytes));
        resized
    }

    /// The position of the replica that is missed least. It is drained or out of sync, shares its rack, does not lead, or is on a
    /// broker with much load, in this order.
    fn best_removal(&self, at: usize, goal: &Goal) -> Option<usize> {
        let (partition, replicas, measures) = (
            &self.layout.partitions[at],
            &self.replicas[at],
            self.loads.measures(),
        );
        let rank = |position: usize| {
            let id = replicas[position];
            let racks = self.layout.rack_count(&self.without(at, position));
            let load = Load::of_replica(partition, position == 0, replicas.len());
            (
                (
                    goal.drained.contains(&id),
                    partition.out_of_sync.contains(&id),
                    racks,
                    position > 0,
                ),
                self.loads.gain(&load, id, NO_BROKER, &measures),
            )
        };
        let ranked = (0..replicas.len()).map(|position| (rank(position), position));
        let best = ranked.max_by(|(one, _), (other, _)| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        best.map(|(_, position)| position)
    }

    /// The broker for a new replica: first by the number of racks, then by the balance. In a tie, the lowest id.
    fn best_addition(&self, at: usize) -> Option<i32> {
        let (replicas, measures) = (&self.replicas[at], self.loads.measures());
        let load = Load::of_replica(&self.layout.partitions[at], false, replicas.len() + 1);
        let candidates = self.targets.iter().copied().filter(|to| !replicas.contains(to));
        let ranked = candidates.map(|to| {
            let racks = self.layout.rack_count(&self.with(at, to));
            (
                racks,
                self.loads.gain(&load, NO_BROKER, to, &measures),
                Reverse(to),
            )
        });
        let best = ranked.max_by(|one, other| {
            one.0
                .cmp(&other.0)
                .then(one.1.total_cmp(&other.1))
                .then(one.2.cmp(&other.2))
        });
        best.map(|(.., Reverse(to))| to)
    }

    fn with(&self, at: usize, broker: i32) -> Vec<i32> {
        [&self.replicas[at][..], &[broker]].concat()
    }

    fn without(&self, at: usize, position: usize) -> Vec<i32> {
        let mut replicas = self.replicas[at].clone();
        replicas.remove(position);
        replicas
    }
}
