//! Moves replicas that share a rack, if another rack is free.

use config::BalanceGoal;

use super::draft::Draft;
use crate::layout::Mobility;
use crate::obstacle::Cause;

const GOAL: BalanceGoal = BalanceGoal::Racks;

impl Draft<'_> {
    /// With a `delay`, it only counts the partitions that wait.
    pub fn spread_over_racks(&mut self, delay: Option<Cause>) {
        let members = (0..self.hosts.len()).filter(|host| self.hosts[*host].is_member());
        let racks_max = self.rack_count(members);
        for at in 0..self.slots.len() {
            let reachable = racks_max.min(self.slots[at].len());
            while self.rack_count(self.hosts_of(at)) < reachable && self.may_reassign(at) {
                let outcome = match delay {
                    Some(cause) => Err(Some(cause)),
                    None => self.gain_rack(at),
                };
                if let Err(cause) = outcome {
                    cause
                        .into_iter()
                        .for_each(|cause| self.block(at, GOAL, cause, None));
                    break;
                }
            }
        }
    }

    fn gain_rack(&mut self, at: usize) -> Result<(), Option<Cause>> {
        let is_in_sync = self.partition(at).mobility == Mobility::Any;
        let position = self
            .replica_in_shared_rack(at)
            .filter(|_| is_in_sync)
            .ok_or(None)?;
        let rack_count = self.rack_count(self.hosts_of(at));
        let mut targets = self.targets(at, position, GOAL);
        targets.refusals.retain(|(_, racks)| *racks > rack_count);
        let better = targets.best.filter(|(_, racks)| *racks > rack_count);
        let (slot, _) = better.ok_or_else(|| Some(targets.cause()))?;
        self.put(at, position, slot, GOAL);
        Ok(())
    }

    /// The last replica that shares its rack with an earlier one. The last, so that leaders stay if possible.
    fn replica_in_shared_rack(&self, at: usize) -> Option<usize> {
        let racks: Vec<Option<usize>> = self.hosts_of(at).map(|host| self.hosts[host].rack).collect();
        (1..racks.len())
            .rev()
            .find(|position| racks[*position].is_none() || racks[..*position].contains(&racks[*position]))
    }
}
