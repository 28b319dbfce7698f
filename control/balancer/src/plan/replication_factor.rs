//! Changes the number of replicas of partitions. The other replicas stay where they are, so only new ones copy records.

use std::cmp::Reverse;

use config::BalanceGoal;

use super::PlanError;
use super::draft::{Draft, Slot};
use crate::layout::Mobility;
use crate::obstacle::Cause;

const GOAL: BalanceGoal = BalanceGoal::ReplicationFactor;

impl Draft<'_> {
    /// Comes before a drain, which would otherwise copy replicas that are about to be removed.
    pub fn remove_replicas(&mut self) {
        let Some(factor) = self.goal.replication_factor else {
            return;
        };
        for at in self.resized(factor.get()) {
            while self.slots[at].len() > factor.get() {
                let Some(position) = self.best_removal(at) else {
                    break;
                };
                self.assign(at, self.without(at, position));
            }
        }
        self.reweigh();
    }

    pub fn add_replicas(&mut self) -> Result<(), PlanError> {
        let Some(factor) = self.goal.replication_factor else {
            return Ok(());
        };
        for at in self.resized(factor.get()) {
            self.grow(at, factor.get())
                .map_err(|_| PlanError::FactorTooHigh {
                    factor: factor.get(),
                    brokers: self.member_count(),
                })?;
        }
        self.reweigh();
        Ok(())
    }

    /// A cluster with fewer brokers than the factor has no obstacle. Only a move with this goal makes the controller raise
    /// `min.insync.replicas`, so a partition that has another goal grows in a later plan.
    pub fn grow_to_wanted(&mut self) {
        let member_count = self.member_count();
        for at in 0..self.slots.len() {
            let Some(wanted) = self.partition(at).wanted_replica_count else {
                continue;
            };
            let outside = self.hosts_of(at).filter(|host| !self.hosts[*host].is_member());
            let reachable = wanted.min(member_count + outside.count());
            if self.may_change(at)
                && self.goals[at].is_none()
                && let Err(cause) = self.grow(at, reachable)
            {
                self.block(at, GOAL, cause, None);
            }
        }
    }

    fn grow(&mut self, at: usize, count: usize) -> Result<(), Cause> {
        for position in self.slots[at].len()..count {
            let targets = self.targets(at, position, GOAL);
            let (slot, _) = targets.best.ok_or_else(|| targets.cause())?;
            self.put(at, position, slot, GOAL);
        }
        Ok(())
    }

    /// The partitions that must change, the largest first, because the choice is greatest at the start.
    fn resized(&self, factor: usize) -> Vec<usize> {
        let partitions = &self.layout.partitions;
        let must_change = |at: &usize| {
            partitions[*at].mobility != Mobility::Fixed && partitions[*at].replicas.len() != factor
        };
        let mut resized: Vec<usize> = (0..partitions.len()).filter(must_change).collect();
        resized.sort_by_key(|at| Reverse(partitions[*at].bytes));
        resized
    }

    /// The position of the replica that is missed least. It is drained or out of sync, shares its rack, does not lead, or is on a
    /// broker with much load, in this order.
    fn best_removal(&self, at: usize) -> Option<usize> {
        let partition = self.partition(at);
        let ranked = self.slots[at].iter().enumerate().map(|(position, slot)| {
            let host = &self.hosts[slot.host];
            let racks = self.rack_count(self.hosts_of(at).filter(|other| *other != slot.host));
            let rank = (
                host.is_drained,
                partition.out_of_sync.contains(&host.id),
                racks,
                position > 0,
            );
            let part = self.cost_model.following(at, partition, slot.reads);
            (rank, -self.cost_model.cost_of(slot.host, &part, -1.0), position)
        });
        let best = ranked.max_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        best.map(|(.., position)| position)
    }

    fn without(&self, at: usize, position: usize) -> Vec<Slot> {
        let mut slots = self.slots[at].clone();
        slots.remove(position);
        slots
    }

    pub fn member_count(&self) -> usize {
        self.hosts.iter().filter(|host| host.is_member()).count()
    }
}
