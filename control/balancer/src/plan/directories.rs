//! Balances the bytes over the log directories of each broker, in proportion to their sizes.

use std::cmp::Reverse;

use config::BalanceGoal;

use super::cost_model::{BYTES, SCALES_MIN};
use super::draft::{Draft, Slot};
use super::gauge::Gauge;
use crate::layout::{Availability, Cooldown, Mobility};

const GOAL: BalanceGoal = BalanceGoal::Load;

impl Draft<'_> {
    /// The open directories of a broker. A cordoned one keeps its replicas, and has no share.
    pub fn directory_gauges(&self, host: usize) -> Vec<(usize, Gauge)> {
        let open = self.disks.of(host).map(|at| (at, &self.disks.directories[at]));
        let open = open.filter(|(_, disk)| disk.is_open && self.hosts[host].is_member());
        let bytes: f64 = open.clone().map(|(_, disk)| disk.bytes).sum();
        let capacity: f64 = open.clone().map(|(_, disk)| disk.capacity_bytes).sum();
        let gauges = open.map(|(at, disk)| {
            let share = bytes * disk.capacity_bytes / capacity;
            let scale = share.max(SCALES_MIN[BYTES]);
            let gauge = Gauge {
                load: disk.bytes,
                share,
                scale,
                unit: 1.0 / scale,
                slack: self.aim() * scale,
                ..Gauge::default()
            };
            (at, gauge)
        });
        gauges.collect()
    }

    /// Offers each replica of these brokers once, the largest first, so that few moves suffice and the small ones make the last
    /// adjustments.
    pub fn rebalance_directories(&mut self, hosts: &[usize]) {
        for host in hosts.iter().copied() {
            let is_movable =
                |at: &usize| self.position_of(*at, host).is_some() && self.may_move_inside(*at, host);
            let mut replicas: Vec<usize> = (0..self.slots.len()).filter(is_movable).collect();
            replicas.sort_by_key(|at| Reverse(self.partition(*at).bytes));
            for at in replicas {
                if let Some(slots) = self.with_better_directory(at, host) {
                    self.assign(at, slots);
                }
            }
        }
    }

    fn may_move_inside(&self, at: usize, host: usize) -> bool {
        let (partition, host) = (self.partition(at), &self.hosts[host]);
        let has_cooled_down = match &partition.cooldown {
            Cooldown::None => true,
            Cooldown::InBrokers(brokers) => !brokers.contains(&host.id),
            Cooldown::Moved | Cooldown::Pinned => false,
        };
        let is_untouched = self.goals[at].is_none() && !self.is_reassigned(at);
        has_cooled_down
            && is_untouched
            && partition.mobility == Mobility::Any
            && host.availability == Availability::Open
    }

    fn with_better_directory(&self, at: usize, host: usize) -> Option<Vec<Slot>> {
        let (partition, position) = (self.partition(at), self.position_of(at, host)?);
        let (gauges, bytes) = (self.directory_gauges(host), partition.bytes as f64);
        let (_, source) = gauges
            .iter()
            .find(|(own, _)| Some(*own) == self.slots[at][position].directory)?;
        let targets = gauges.iter().filter(|(directory, target)| {
            let (above, below) = (source.deviation(), -target.deviation());
            let is_needed = above > 0.0 && below > 0.0 && above.max(below) > self.aim();
            is_needed
                && self
                    .disks
                    .has_room(*directory, partition, self.fill_percent(GOAL))
        });
        let costs =
            targets.map(|(directory, target)| (source.cost_of(-bytes) + target.cost_of(bytes), *directory));
        let (cost, directory) = costs.min_by(|one, other| one.0.total_cmp(&other.0))?;
        // Not for a replica that would only swap the deviations.
        (cost < -self.aim() * bytes).then(|| {
            let mut slots = self.slots[at].clone();
            slots[position].directory = Some(directory);
            slots
        })
    }
}
