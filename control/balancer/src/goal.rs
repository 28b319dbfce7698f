//! The goal of a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use config::BalanceGoal;
use types::DirectoryId;

use crate::obstacle::Cause;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Goal {
    /// Brokers that must lose all replicas.
    pub drained: BTreeSet<i32>,
    /// The number of replicas for all partitions that are not fixed. `None`: each keeps its number.
    pub replication_factor: Option<NonZeroUsize>,
    /// How far a broker's load may differ from its share, as a fraction of the share.
    pub tolerance: f64,
    pub scope: Scope,
    /// `None` for a command, whose plan reaches its goal or fails.
    pub balancer_goals: Option<BalancerGoals>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scope {
    /// An even spread over all brokers.
    #[default]
    Balance,
    /// Only the required moves.
    Needed,
}

/// The additional goals of the balancer. Its plans never fail: they do what is possible, and name the obstacles.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct BalancerGoals {
    /// No move fills a file system beyond this.
    pub disk_percent: u8,
    /// Relieves the file systems beyond `disk_percent`.
    pub relieves: bool,
    /// Adds the replicas that partitions lack of their wanted number.
    pub grows: bool,
    /// Repairs racks.
    pub repairs: bool,
    /// Why the repair of racks has to wait.
    pub rack_delay: Option<Cause>,
    pub changes_leaders: bool,
    /// The rebalances that may run.
    pub rebalances: BTreeMap<RebalanceKind, RebalancePhase>,
    /// The imbalances that have lasted long enough to begin a rebalance. `None`: all.
    pub lasting: Option<BTreeSet<Imbalance>>,
}

/// The percentage up to which a move for `goal` fills a file system. Moves that can wait leave a margin below the limit, 5 points by
/// default. Without it, the next records would cause a relief.
pub(crate) fn fill_percent(disk_percent: u8, goal: BalanceGoal) -> f64 {
    let limit = f64::from(disk_percent);
    match is_required(goal) {
        true => limit,
        false => limit - limit.min(100.0 - limit) / 4.0,
    }
}

/// Whether the goal overrides cooldowns, exclusions and racks.
pub(crate) fn is_required(goal: BalanceGoal) -> bool {
    matches!(goal, BalanceGoal::Heal | BalanceGoal::Decommission)
}

/// Each kind begins and ends by itself, so that uneven leaders cause no copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RebalanceKind {
    /// Moves replicas between brokers, and changes leaders.
    Brokers,
    /// Only changes leaders.
    Leaders,
    /// Moves replicas between the log directories of a broker.
    Directories,
}

/// A rebalance aims at half the tolerance, so that noise does not carry its result out of the tolerance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RebalancePhase {
    /// No rebalance runs. One begins at twice the tolerance.
    Idle,
    /// All steps of the last plan have started. The rebalance continues while the imbalance exceeds the
    /// tolerance.
    Begun,
    /// Steps of its last plan have not started. It continues to its aim.
    Interrupted,
}

/// A load that differs from its share by twice the tolerance, or more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Imbalance {
    pub broker: i32,
    pub measure: Measure,
    pub is_above: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    Bytes,
    Traffic,
    Replicas,
    Leaders,
    ShardTraffic(usize),
    ShardLeaders(usize),
    DirectoryBytes(DirectoryId),
}

impl Measure {
    /// The kind of rebalance that an imbalance of this measure begins.
    pub(crate) fn rebalance_kind(self) -> RebalanceKind {
        match self {
            Measure::Bytes | Measure::Traffic | Measure::Replicas => RebalanceKind::Brokers,
            Measure::Leaders | Measure::ShardTraffic(_) | Measure::ShardLeaders(_) => RebalanceKind::Leaders,
            Measure::DirectoryBytes(_) => RebalanceKind::Directories,
        }
    }
}
