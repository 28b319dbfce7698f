//! Moves replicas off file systems that are too full, and no more than that takes.

use std::cmp::Reverse;

use config::BalanceGoal;

use super::draft::{Draft, Slot};
use crate::layout::Cooldown;
use crate::obstacle::Cause;

const GOAL: BalanceGoal = BalanceGoal::Disk;

impl Draft<'_> {
    pub fn relieve(&mut self, disk_percent: u8) {
        let limit = f64::from(disk_percent);
        for host in 0..self.hosts.len() {
            let systems = self
                .disks
                .of(host)
                .filter_map(|at| self.disks.directories[at].file_system);
            let mut full: Vec<usize> = systems
                .filter(|at| self.disks.file_systems[*at].is_full(limit))
                .collect();
            full.sort_unstable();
            full.dedup();
            if !self.hosts[host].is_drained {
                full.into_iter()
                    .for_each(|system| self.relieve_file_system(host, system, limit));
            }
        }
    }

    /// Takes the largest replicas that do not overshoot the margin, and then the smallest ones until the limit holds.
    fn relieve_file_system(&mut self, host: usize, system: usize, limit: f64) {
        let is_here = |slot: &Slot| self.disks.file_system_of(slot) == Some(system);
        let is_movable = |at: &usize| {
            let is_untouched = self.homes[*at].iter().any(is_here) && self.slots[*at].iter().any(is_here);
            is_untouched && self.may_change(*at) && self.partition(*at).bytes > 0
        };
        let mut replicas: Vec<usize> = (0..self.slots.len()).filter(is_movable).collect();
        let has_moved = |draft: &Draft<'_>, at: usize| draft.partition(at).cooldown != Cooldown::None;
        replicas.sort_by_key(|at| (has_moved(self, *at), Reverse(self.partition(*at).bytes)));
        let aim = self.fill_percent(GOAL);
        let (mut causes, mut too_large) = (Vec::new(), Vec::new());
        for at in replicas {
            // The last fifth of the margin is not worth a crowd of small moves.
            if self.excess_bytes(system, aim + (limit - aim) / 5.0) == 0 {
                break;
            }
            match self.partition(at).bytes <= self.excess_bytes(system, aim) {
                true => causes.extend(self.move_away(at, host).err()),
                false => too_large.push(at),
            }
        }
        too_large.sort_by_key(|at| (has_moved(self, *at), self.partition(*at).bytes));
        for at in too_large {
            if self.excess_bytes(system, limit) > 0 {
                causes.extend(self.move_away(at, host).err());
            }
        }
        if self.disks.file_systems[system].is_full(limit) {
            let cause = causes
                .into_iter()
                .min_by_key(|cause| (*cause != Cause::NoRoom, *cause));
            self.obstacles
                .add(GOAL, cause.unwrap_or(Cause::NoRoom), Some(self.hosts[host].id));
        }
    }

    /// The bytes beyond `percent` after all running and planned moves.
    fn excess_bytes(&self, system: usize, percent: f64) -> u64 {
        let system = &self.disks.file_systems[system];
        let staying = system.peak_bytes().saturating_sub(system.leaving_bytes);
        staying.saturating_sub(system.bytes_at(percent))
    }

    /// Prefers another file system of the same broker, which costs no network traffic.
    fn move_away(&mut self, at: usize, host: usize) -> Result<(), Cause> {
        let position = self.position_of(at, host).ok_or(Cause::NoRoom)?;
        let slot = match self.admit(at, host, GOAL) {
            // A move inside a broker carries one goal.
            Ok(directory) if self.goals[at].is_none_or(|goal| goal == GOAL) && !self.is_reassigned(at) => {
                Slot {
                    directory,
                    ..self.slots[at][position]
                }
            }
            _ if self.may_reassign(at) => {
                let targets = self.targets(at, position, GOAL);
                targets.best.ok_or_else(|| targets.cause())?.0
            }
            _ => return Err(Cause::NoRoom),
        };
        self.put(at, position, slot, GOAL);
        Ok(())
    }
}
