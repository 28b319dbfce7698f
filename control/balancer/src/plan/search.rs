//! Searches for the steps that balance the brokers and their cores.
//!
//! The search is greedy: it takes the step with the highest gain until every load is near its share. Looking at all partitions for
//! each step would take hours in a large cluster. But gains mostly fall as the balance improves, so a heap keeps each partition's last
//! gain, and only its top is computed again.
//!
//! With few partitions, the search can end where no single step helps and a swap would. The balancer then tries pairs of steps.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::draft::Draft;
use super::steps::{Options, Reason, Step};
use crate::goal::RebalanceKind;
use crate::layout::{Cooldown, Mobility};
use crate::planted::{self, Bug};

/// The lowest gain that counts, in squares of a broker's share: 0.1 %, squared. Lower gains are rounding errors.
const GAIN_MIN: f64 = 1e-6;
/// The top of the heap is taken if it has this part of the next one's last gain. Larger: better steps, and more evaluations.
const GAIN_SHARE_MIN: f64 = 0.6;
/// With more partitions than this, one step matters little, and a lower part of the gain suffices.
const MANY_PARTITIONS: usize = 10_000;
const GAIN_SHARE_MIN_OF_MANY: f64 = 0.15;
/// Each round looks at all partitions, and finds the gains that have risen. After so many evaluations of a partition, which take about a
/// second, no further round begins.
const EVALUATIONS_MAX: usize = 400_000;
/// The search for pairs ends after so many evaluations in all. So it runs only in small clusters, which alone need it.
const PAIR_EVALUATIONS_MAX: usize = 100_000;

struct Search<'d, 'a> {
    draft: &'d mut Draft<'a>,
    kind: RebalanceKind,
    /// For each partition: whether it may be copied, and whether it may get another leader.
    allowed_changes: Vec<(bool, bool)>,
    reasons: Vec<Reason>,
    targets: Vec<usize>,
    evaluation_count: usize,
}

impl Draft<'_> {
    /// Balances with single steps.
    pub fn descend(&mut self, kind: RebalanceKind) {
        Search::new(self, kind, &[]).descend();
    }

    /// Whether [`Draft::descend`] would take a step.
    pub fn can_descend(&mut self, kind: RebalanceKind) -> bool {
        let search = Search::new(self, kind, &[]);
        let has_step = |at| search.best_step(at, &search.reasons, GAIN_MIN).is_some();
        !search.is_even() && (0..search.allowed_changes.len()).any(has_step)
    }

    /// Balances with single steps and pairs. The partitions in `pinned` stay.
    pub fn search(&mut self, kind: RebalanceKind, pinned: &[usize]) {
        let mut search = Search::new(self, kind, pinned);
        search.descend();
        while search.take_pairs() {
            search.descend();
        }
    }
}

impl<'d, 'a> Search<'d, 'a> {
    fn new(draft: &'d mut Draft<'a>, kind: RebalanceKind, pinned: &[usize]) -> Search<'d, 'a> {
        let changes_leaders = draft.changes_leaders();
        let allowed_changes = (0..draft.slots.len()).map(|at| {
            let partition = draft.partition(at);
            let is_free = partition.mobility == Mobility::Any && draft.may_change(at);
            let has_cooled_down = partition.cooldown == Cooldown::None || planted::is(Bug::CooldownIgnored);
            let may_copy = kind == RebalanceKind::Brokers && has_cooled_down && draft.may_reassign(at);
            (is_free && may_copy, is_free && changes_leaders)
        });
        let mut allowed_changes: Vec<_> = allowed_changes.collect();
        pinned.iter().for_each(|at| allowed_changes[*at] = (false, false));
        let mut search = Search {
            reasons: Vec::new(),
            targets: (0..draft.hosts.len())
                .filter(|host| draft.is_open(*host))
                .collect(),
            evaluation_count: 0,
            draft,
            kind,
            allowed_changes,
        };
        let hosts = 0..search.draft.hosts.len();
        search.reasons = hosts
            .map(|host| search.reason(host, search.draft.aim()))
            .collect();
        search
    }

    fn reason(&self, host: usize, tolerance: f64) -> Reason {
        let mut reason = Reason::default();
        for (measure, deviation) in self.draft.cost_model.deviations(host) {
            if deviation.abs() > tolerance {
                let is_about_leaders = measure.rebalance_kind() == RebalanceKind::Leaders;
                reason.to_copy |= !is_about_leaders;
                reason.to_lead |= is_about_leaders || self.kind == RebalanceKind::Brokers;
            }
        }
        reason
    }

    fn best_step(&self, at: usize, reasons: &[Reason], gain_min: f64) -> Option<Step> {
        let (may_copy, may_lead) = self.allowed_changes[at];
        let options = Options {
            may_copy,
            may_lead,
            reasons,
            targets: &self.targets,
            gain_min,
        };
        (may_copy || may_lead).then(|| self.draft.best_step(at, options))?
    }

    /// Each step lowers the cost by a least amount, so this ends.
    fn descend(&mut self) {
        // The bits of positive numbers have the order of the numbers. In a tie, the first partition wins.
        let entry = |step: Step| (step.gain.to_bits(), Reverse(step.at));
        let count = self.allowed_changes.len();
        let share_min = if count > MANY_PARTITIONS {
            GAIN_SHARE_MIN_OF_MANY
        } else {
            GAIN_SHARE_MIN
        };
        while self.evaluation_count < EVALUATIONS_MAX && !self.is_even() {
            self.evaluation_count += count;
            let steps = (0..count).filter_map(|at| self.best_step(at, &self.reasons, GAIN_MIN));
            let mut heap: BinaryHeap<_> = steps.map(entry).collect();
            if heap.is_empty() {
                return;
            }
            while let Some((_, Reverse(at))) = heap.pop().filter(|_| !self.is_even()) {
                self.evaluation_count += 1;
                if let Some(step) = self.best_step(at, &self.reasons, GAIN_MIN) {
                    if step.gain >= share_min * heap.peek().map_or(0.0, |(bits, _)| f64::from_bits(*bits)) {
                        self.take(&step);
                    }
                    heap.push(entry(step));
                }
            }
        }
    }

    fn is_even(&self) -> bool {
        self.reasons.iter().all(|reason| *reason == Reason::default())
    }

    fn take(&mut self, step: &Step) {
        let earlier = self.draft.take(step);
        self.review(
            earlier
                .iter()
                .map(|slot| slot.host)
                .chain(step.replacement.map(|(_, slot)| slot.host)),
        );
    }

    fn review(&mut self, hosts: impl Iterator<Item = usize>) {
        for host in hosts {
            self.reasons[host] = self.reason(host, self.draft.aim());
        }
    }

    /// Tries each step of a broker that is almost out of the tolerance, followed by the best step of its two brokers. Returns whether
    /// any pair has a gain.
    fn take_pairs(&mut self) -> bool {
        let tolerance = (self.draft.aim() + self.draft.goal.tolerance) / 2.0;
        let mut has_gained = false;
        for host in 0..self.reasons.len() {
            let mut reason = self.reason(host, tolerance);
            for at in 0..self.allowed_changes.len() {
                if reason == Reason::default() || self.evaluation_count >= PAIR_EVALUATIONS_MAX {
                    break;
                }
                if self
                    .first_steps(at, host, reason)
                    .iter()
                    .any(|first| self.take_pair(first))
                {
                    has_gained = true;
                    reason = self.reason(host, tolerance);
                }
            }
        }
        has_gained
    }

    /// The best change of the leader, and the best copy to each target. The best of all would nearly always be a change of the leader.
    fn first_steps(&self, at: usize, host: usize, reason: Reason) -> Vec<Step> {
        let ((may_copy, may_lead), reasons) = (self.allowed_changes[at], self.only(&[host], reason));
        let step = |targets: &[usize]| {
            let options = Options {
                may_copy: !targets.is_empty(),
                may_lead: may_lead && targets.is_empty(),
                reasons: &reasons,
                targets,
                gain_min: f64::NEG_INFINITY,
            };
            self.draft.best_step(at, options)
        };
        let targets = self.targets.chunks(1).filter(|_| may_copy);
        step(&[]).into_iter().chain(targets.filter_map(step)).collect()
    }

    fn take_pair(&mut self, first: &Step) -> bool {
        let slots = &self.draft.slots[first.at];
        let parties = match first.replacement {
            Some((position, slot)) => [slots[position].host, slot.host],
            None => [slots[0].host, slots[first.leader].host],
        };
        let reason = Reason {
            to_copy: true,
            to_lead: true,
        };
        let reasons = self.only(&parties, reason);
        let earlier = self.draft.take(first);
        self.evaluation_count += self.allowed_changes.len();
        let mut second: Option<Step> = None;
        for at in 0..self.allowed_changes.len() {
            let gain_min = second.map_or(GAIN_MIN - first.gain, |best| best.gain);
            second = self.best_step(at, &reasons, gain_min).or(second);
        }
        match second {
            Some(second) => {
                self.take(&second);
                self.review(earlier.iter().map(|slot| slot.host).chain(parties));
            }
            None => drop(self.draft.assign(first.at, earlier)),
        }
        second.is_some()
    }

    /// Reasons that justify only the steps of these brokers.
    fn only(&self, hosts: &[usize], reason: Reason) -> Vec<Reason> {
        let mut reasons = vec![Reason::default(); self.reasons.len()];
        hosts.iter().for_each(|host| reasons[*host] = reason);
        reasons
    }
}
