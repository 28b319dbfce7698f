//! Tells whether a command's plan for an even spread would have moves, at a fraction of that plan's cost.

use std::collections::BTreeSet;

use super::draft::Draft;
use crate::goal::{Goal, Measure, RebalanceKind};
use crate::layout::Layout;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unevenness {
    Bytes,
    Traffic,
    Replicas,
    Leaders,
    /// Replicas of a partition share a rack, although another one is free.
    Racks,
}

impl Unevenness {
    pub fn name(self) -> &'static str {
        match self {
            Unevenness::Bytes => "bytes",
            Unevenness::Traffic => "traffic",
            Unevenness::Replicas => "replicas",
            Unevenness::Leaders => "leaders",
            Unevenness::Racks => "racks",
        }
    }
}

/// The reasons for the moves of [`plan`](super::plan) with this tolerance and an otherwise default goal. Empty if it has no moves.
pub fn unevenness(layout: &Layout, tolerance: f64) -> BTreeSet<Unevenness> {
    let goal = Goal {
        tolerance,
        ..Goal::default()
    };
    let mut draft = Draft::new(layout, &goal);
    let mut found = BTreeSet::new();
    if draft.can_descend(RebalanceKind::Brokers) {
        let deviations = (0..draft.hosts.len()).flat_map(|host| draft.cost_model.deviations(host));
        let beyond = deviations.filter(|(_, deviation)| deviation.abs() > draft.aim());
        found.extend(beyond.map(|(measure, _)| match measure {
            Measure::Bytes | Measure::DirectoryBytes(_) => Unevenness::Bytes,
            Measure::Traffic | Measure::ShardTraffic(_) => Unevenness::Traffic,
            Measure::Replicas => Unevenness::Replicas,
            Measure::Leaders | Measure::ShardLeaders(_) => Unevenness::Leaders,
        }));
    }
    draft.spread_over_racks(None);
    found.extend((draft.slots != draft.homes).then_some(Unevenness::Racks));
    found
}
