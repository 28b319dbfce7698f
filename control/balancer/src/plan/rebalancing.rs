//! Decides whether a rebalance runs, and whether its result is worth the steps.
//!
//! Some imbalances cannot be removed: racks or disks differ in size, or a partition is too large. A search would then always find a
//! small gain in the noise of the load. So a rebalance counts only if it brings a load that was too far from its share clearly nearer.

use std::collections::{BTreeMap, BTreeSet};

use config::BalanceGoal;

use super::cost_model::{BYTES, TRAFFIC};
use super::draft::Draft;
use crate::goal::{BalancerGoals, Imbalance, Measure, RebalanceKind, RebalancePhase};
use crate::obstacle::Cause;

/// Signed deviations, by host and measure.
type Deviations = BTreeMap<(usize, Measure), f64>;

impl Draft<'_> {
    /// The deviation at which the search leaves a load alone.
    pub fn aim(&self) -> f64 {
        match self.goal.balancer_goals {
            Some(_) => self.goal.tolerance / 2.0,
            None => self.goal.tolerance,
        }
    }

    /// Returns the imbalances before, and the rebalances that have added steps.
    pub fn rebalance(
        &mut self,
        balancer_goals: &BalancerGoals,
    ) -> (BTreeMap<Imbalance, f64>, BTreeSet<RebalanceKind>) {
        if self.goals.iter().any(Option::is_some) {
            self.reweigh();
        }
        let deviations = self.deviations().into_iter();
        let imbalances = deviations
            .filter_map(|(key, deviation)| Some((self.imbalance(key, deviation)?, deviation.abs())));
        let imbalances = imbalances.collect();
        let hot = self.hot_partitions();
        let rebalances = balancer_goals.rebalances.iter();
        let rebalanced =
            rebalances.filter(|(kind, phase)| self.try_rebalance(balancer_goals, **kind, **phase, &hot));
        (imbalances, rebalanced.map(|(kind, _)| *kind).collect())
    }

    fn deviations(&self) -> Deviations {
        let mut deviations = Deviations::new();
        for host in 0..self.hosts.len() {
            let of_directories = self.directory_gauges(host).into_iter();
            let of_directories = of_directories.map(|(at, gauge)| {
                (
                    Measure::DirectoryBytes(self.disks.directories[at].id),
                    gauge.deviation(),
                )
            });
            let all = self.cost_model.deviations(host).chain(of_directories);
            deviations.extend(all.map(|(measure, deviation)| ((host, measure), deviation)));
        }
        deviations
    }

    fn imbalance(&self, (host, measure): (usize, Measure), deviation: f64) -> Option<Imbalance> {
        (deviation.abs() >= 2.0 * self.goal.tolerance).then(|| Imbalance {
            broker: self.hosts[host].id,
            measure,
            is_above: deviation > 0.0,
        })
    }

    fn try_rebalance(
        &mut self,
        balancer_goals: &BalancerGoals,
        kind: RebalanceKind,
        phase: RebalancePhase,
        hot: &[usize],
    ) -> bool {
        let before = self.deviations();
        let is_trigger = |key: &(usize, Measure), deviation: f64| match phase {
            _ if key.1.rebalance_kind() != kind => false,
            RebalancePhase::Idle => (self.imbalance(*key, deviation)).is_some_and(|found| {
                balancer_goals
                    .lasting
                    .as_ref()
                    .is_none_or(|lasting| lasting.contains(&found))
            }),
            RebalancePhase::Begun => deviation.abs() > self.goal.tolerance,
            RebalancePhase::Interrupted => deviation.abs() > self.aim(),
        };
        let triggers = before
            .iter()
            .filter(|(key, deviation)| is_trigger(key, **deviation));
        let triggers: Vec<(usize, Measure)> = triggers.map(|(key, _)| *key).collect();
        if triggers.is_empty() {
            return false;
        }
        let earlier = self.slots.clone();
        if kind == RebalanceKind::Directories {
            let mut hosts: Vec<usize> = triggers.iter().map(|(host, _)| *host).collect();
            hosts.dedup();
            self.rebalance_directories(&hosts);
        } else {
            self.search(kind, hot);
        }
        let after = self.deviations();
        let progress_min = self.goal.tolerance * if phase == RebalancePhase::Idle { 1.0 } else { 0.25 };
        let has_progress = triggers
            .iter()
            .any(|key| before[key].abs() - after[key].abs() >= progress_min);
        // One load must not get nearer at the expense of another.
        if has_progress && self.excess(&before, kind) - self.excess(&after, kind) >= progress_min / 2.0 {
            return true;
        }
        for (at, slots) in earlier.into_iter().enumerate() {
            if slots != self.slots[at] {
                self.assign(at, slots);
            }
        }
        false
    }

    /// The sum of the deviations beyond the aim. Changes of leaders must not spoil the traffic, but copies may spoil the cores and the
    /// directories, because the rebalances that follow repair those.
    fn excess(&self, deviations: &Deviations, kind: RebalanceKind) -> f64 {
        let counts = |measure: Measure| {
            measure.rebalance_kind() == kind || measure.rebalance_kind() == RebalanceKind::Brokers
        };
        let counted = deviations.iter().filter(|((_, measure), _)| counts(*measure));
        counted
            .map(|(_, deviation)| (deviation.abs() - self.aim()).max(0.0))
            .sum()
    }

    /// Reports the partitions that alone exceed a broker's share. Returns those that stay, because a move would only pass the imbalance
    /// on. Those that share a broker with such a partition may still leave it.
    fn hot_partitions(&mut self) -> Vec<usize> {
        let limits = self
            .cost_model
            .ceilings
            .map(|ceiling| ceiling * (1.0 + 2.0 * self.goal.tolerance));
        let (mut pinned, mut taken) = (Vec::new(), BTreeSet::new());
        for at in 0..self.slots.len() {
            let load = self.peak_load(at);
            let hosts: Vec<(usize, usize)> =
                match [BYTES, TRAFFIC].map(|measure| load[measure] > limits[measure]) {
                    [_, true] => self.hosts_of(at).take(1).map(|host| (TRAFFIC, host)).collect(),
                    [true, false] => self.hosts_of(at).map(|host| (BYTES, host)).collect(),
                    [false, false] => continue,
                };
            self.block(
                at,
                BalanceGoal::Load,
                Cause::HotPartition,
                hosts.first().map(|(_, host)| *host),
            );
            if !hosts.iter().any(|host| taken.contains(host)) {
                pinned.push(at);
                taken.extend(hosts);
            }
        }
        pinned
    }
}
