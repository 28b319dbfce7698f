//! Remembers which rebalances have begun, and since when each imbalance has lasted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::{BalanceChange, BalanceGoal, BalanceMode};

use super::planning::TOLERANCE;
use super::view::View;
use crate::goal::{BalancerGoals, Imbalance, RebalanceKind, RebalancePhase};
use crate::plan::Plan;

#[derive(Default)]
pub(super) struct RebalanceTriggers {
    /// The phase of each rebalance that is not idle.
    phases: BTreeMap<RebalanceKind, RebalancePhase>,
    /// The rebalances of the last plan.
    planned: BTreeSet<RebalanceKind>,
    timers: BTreeMap<Imbalance, ImbalanceTimer>,
}

#[derive(Clone, Copy)]
struct ImbalanceTimer {
    since: Duration,
    /// The deviation at which a search has failed, and when. Searching again and again would sooner or later find a gain in the noise.
    /// So the next search waits for a larger deviation, a change of the cluster, or the length of a cooldown.
    tolerated: Option<(f64, Duration)>,
}

impl RebalanceTriggers {
    /// Adds the rebalances that may run.
    pub fn permit(&mut self, view: &View<'_>, has_waiting_steps: bool, balancer_goals: &mut BalancerGoals) {
        for kind in std::mem::take(&mut self.planned) {
            self.phases.insert(
                kind,
                if has_waiting_steps {
                    RebalancePhase::Interrupted
                } else {
                    RebalancePhase::Begun
                },
            );
        }
        // The previous controller may have begun them, with any number of steps left.
        for kind in running(view) {
            self.phases.entry(kind).or_insert(RebalancePhase::Interrupted);
        }
        if view.facts.settings.mode < BalanceMode::On {
            self.phases.clear();
        }
        let lasting = self.timers.iter().filter(|(_, timer)| timer.has_lasted(view));
        balancer_goals.lasting = Some(lasting.map(|(imbalance, _)| *imbalance).collect());
        if view.may_rebalance() {
            balancer_goals.rebalances = self.rebalances();
        }
    }

    pub fn rebalances(&self) -> BTreeMap<RebalanceKind, RebalancePhase> {
        let phase = |kind| match self.planned.contains(&kind) {
            true => RebalancePhase::Interrupted,
            false => self.phases.get(&kind).copied().unwrap_or(RebalancePhase::Idle),
        };
        [
            RebalanceKind::Brokers,
            RebalanceKind::Leaders,
            RebalanceKind::Directories,
        ]
        .map(|kind| (kind, phase(kind)))
        .into()
    }

    /// The cluster has changed, so a search that has failed may now succeed.
    pub fn reconsider(&mut self) {
        self.timers.values_mut().for_each(|timer| timer.tolerated = None);
    }

    pub fn follow(&mut self, view: &View<'_>, plan: &Plan) {
        let timers = plan.imbalances.iter().map(|(imbalance, deviation)| {
            let anew = |tolerated| ImbalanceTimer {
                since: view.now,
                tolerated,
            };
            let timer = self.timers.get(imbalance).copied().unwrap_or(anew(None));
            let timer = match timer.tolerated {
                _ if plan.rebalanced.contains(&imbalance.measure.rebalance_kind()) => anew(None),
                _ if view.may_rebalance() && timer.has_lasted(view) => anew(Some((*deviation, view.now))),
                Some((tolerated, at))
                    if *deviation < tolerated + TOLERANCE
                        && view.now.saturating_sub(at) < view.timing.cooldown() =>
                {
                    anew(timer.tolerated)
                }
                _ => timer,
            };
            (*imbalance, timer)
        });
        self.timers = timers.collect();
        if view.may_rebalance() {
            self.phases = running(view).map(|kind| (kind, RebalancePhase::Begun)).collect();
            self.planned.clone_from(&plan.rebalanced);
        }
    }
}

impl ImbalanceTimer {
    fn has_lasted(&self, view: &View<'_>) -> bool {
        view.now.saturating_sub(self.since) >= view.timing.window
    }
}

fn running(view: &View<'_>) -> impl Iterator<Item = RebalanceKind> {
    let marks = view.summary.marked.values().map(|marked| marked.mark);
    marks
        .filter(|mark| mark.goal == BalanceGoal::Load)
        .map(|mark| match mark.change {
            BalanceChange::Replicas { .. } => RebalanceKind::Brokers,
            BalanceChange::Directory(_) | BalanceChange::Recreate(_) => RebalanceKind::Directories,
        })
}
