//! Moves replicas off dead and drained brokers and log directories. All replicas of a partition leave in one move.

use std::cmp::Reverse;

use config::BalanceGoal;

use super::PlanError;
use super::draft::{Draft, Slot};
use crate::layout::{Availability, Mobility};
use crate::obstacle::Cause;
use crate::planted::{self, Bug};

impl Draft<'_> {
    /// Partitions with lost replicas choose first, those with the fewest copies before the others, because the room may run out. Then
    /// come the largest, because the choice is greatest at the start.
    pub fn evacuate(&mut self) -> Result<(), PlanError> {
        let must_leave = |at: &usize| {
            self.slots[*at]
                .iter()
                .any(|slot| self.reason(*at, slot).is_some())
        };
        let mut leaving: Vec<usize> = (0..self.slots.len()).filter(must_leave).collect();
        leaving.sort_by_cached_key(|at| {
            let partition = self.partition(*at);
            let copies = if partition.lost.is_empty() {
                usize::MAX
            } else {
                self.copies(*at)
            };
            (copies, Reverse(partition.bytes))
        });
        leaving.into_iter().try_for_each(|at| self.evacuate_partition(at))
    }

    /// A decommission comes before healing, so that it continues in every mode.
    fn reason(&self, at: usize, slot: &Slot) -> Option<BalanceGoal> {
        let host = &self.hosts[slot.host];
        if host.is_drained
            || slot
                .directory
                .is_some_and(|own| self.disks.directories[own].is_drained)
        {
            return Some(BalanceGoal::Decommission);
        }
        self.partition(at)
            .lost
            .contains(&host.id)
            .then_some(BalanceGoal::Heal)
    }

    fn copies(&self, at: usize) -> usize {
        let partition = self.partition(at);
        partition
            .replicas
            .len()
            .saturating_sub(partition.out_of_sync.len())
    }

    fn evacuate_partition(&mut self, at: usize) -> Result<(), PlanError> {
        let partition = self.partition(at);
        let reasons = self.slots[at]
            .iter()
            .filter_map(|slot| Some((slot.host, self.reason(at, slot)?)));
        let mut reasons: Vec<(usize, BalanceGoal)> = reasons.collect();
        // With too few targets, the replicas that are no copies any more get them.
        reasons.sort_by_key(|(host, _)| !partition.out_of_sync.contains(&self.hosts[*host].id));
        let mut inside = Vec::new();
        for (host, goal) in reasons {
            let Some(position) = self.position_of(at, host) else {
                continue;
            };
            if partition.mobility == Mobility::Fixed {
                if let Some(cause) = partition.fixed_cause {
                    self.block(at, goal, cause, Some(host));
                }
                continue;
            }
            match self.destination(at, position, goal) {
                Ok(slot) if slot.host == host => inside.push((slot, goal)),
                Ok(slot) => self.put(at, position, slot, goal),
                Err(_) if self.goal.balancer_goals.is_none() => return Err(self.too_few_brokers(at)),
                Err(cause) => self.block(at, goal, cause, Some(host)),
            }
        }
        if planted::is(Bug::ReplicaDropped) && self.is_reassigned(at) {
            let slots = self.slots[at]
                .iter()
                .filter(|slot| !partition.out_of_sync.contains(&self.hosts[slot.host].id));
            self.assign(at, slots.copied().collect());
        }
        // After a reassignment, the next plan makes these moves.
        if !self.is_reassigned(at) {
            for (slot, goal) in inside {
                if let Some(position) = self.position_of(at, slot.host) {
                    self.put(at, position, slot, goal);
                }
            }
        }
        Ok(())
    }

    /// The new place of a replica. One that can still be read prefers another log directory of its broker. One in a failed directory
    /// prefers another broker, because its own has less space now.
    fn destination(&self, at: usize, position: usize, goal: BalanceGoal) -> Result<Slot, Cause> {
        let slot = self.slots[at][position];
        let inside = self
            .admit(at, slot.host, goal)
            .and_then(|directory| match directory {
                Some(_) if directory != slot.directory => Ok(Slot { directory, ..slot }),
                _ => Err(Cause::TooFewBrokers),
            });
        let host = &self.hosts[slot.host];
        if goal == BalanceGoal::Decommission && host.is_member() {
            match inside {
                Ok(inside) if self.disks.file_system_of(&slot).is_some() => return Ok(inside),
                Err(_) if host.availability == Availability::Down => return Err(Cause::NotStable),
                Err(cause) if cause.is_transient() => return Err(cause),
                _ => {}
            }
        }
        let mut targets = self.targets(at, position, goal);
        let rack_count = self.rack_count(self.hosts_of(at));
        match (targets.best, inside) {
            (Some((best, racks)), _) if racks >= rack_count => Ok(best),
            (_, Ok(inside)) => Ok(inside),
            (Some((best, racks)), Err(_)) => {
                let better = targets.refusals.iter().filter(|refusal| refusal.1 > racks);
                let awaited = better
                    .filter_map(|(cause, _)| self.awaits(at, goal, *cause))
                    .next();
                awaited.map_or(Ok(best), Err)
            }
            (None, Err(cause)) => {
                targets.refusals.push((cause, rack_count));
                Err(targets.cause())
            }
        }
    }

    /// The obstacle, if the partition waits for a broker that would save its rack. With the balancer off, nothing would repair the
    /// rack after a decommission. Healing is too urgent to wait for more than a report.
    fn awaits(&self, at: usize, goal: BalanceGoal, refusal: Cause) -> Option<Cause> {
        let is_urgent = self.copies(at) <= 1 && self.copies(at) < self.homes[at].len();
        match (goal, refusal) {
            _ if is_urgent => None,
            (_, Cause::NoReport) | (BalanceGoal::Decommission, Cause::TargetsInCooldown) => Some(refusal),
            (BalanceGoal::Decommission, Cause::TooFewBrokers) => Some(Cause::WouldLoseRack),
            _ => None,
        }
    }

    fn too_few_brokers(&self, at: usize) -> PlanError {
        let partition = self.partition(at);
        PlanError::TooFewBrokers {
            topic: partition.topic.clone(),
            index: partition.index,
            replicas: self.slots[at].len(),
            brokers: self.member_count(),
        }
    }
}
