//! Plans as few moves as possible to heal, drain or balance brokers.
//!
//! The planner changes a draft of the assignment, one goal after the other:
//!
//! 1. Replicas leave dead and drained brokers and log directories (`evacuation`).
//! 2. Replicas leave full file systems (`relief`).
//! 3. Partitions get their number of replicas (`replication_factor`).
//! 4. Replicas spread over racks (`racks`).
//! 5. Leaders, bytes and traffic are balanced over brokers, cores and log directories (`rebalancing`).
//!
//! The plan is the difference between the layout and the last draft, so all goals share one move of a partition. The same layout
//! always gives the same plan.

mod cost_model;
mod directories;
mod disks;
mod draft;
mod evacuation;
mod gauge;
mod moves;
mod racks;
mod rebalancing;
mod relief;
mod replication_factor;
mod search;
mod steps;
mod targets;
mod unevenness;

use std::collections::{BTreeMap, BTreeSet};

use self::draft::Draft;
pub use self::unevenness::{Unevenness, unevenness};
use crate::goal::{Goal, Imbalance, RebalanceKind, Scope};
use crate::layout::{Layout, Move};
use crate::load::Load;
use crate::obstacle::Obstacle;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Plan {
    /// By topic and partition. A partition has several only if none of them adds a broker.
    pub moves: Vec<Move>,
    pub before: BTreeMap<i32, Load>,
    pub after: BTreeMap<i32, Load>,
    /// Only a plan with [`crate::BalancerGoals`] has obstacles, imbalances and rebalances.
    pub obstacles: Vec<Obstacle>,
    /// The imbalances that the required moves leave, each as a fraction of the share.
    pub imbalances: BTreeMap<Imbalance, f64>,
    /// The rebalances that have added steps.
    pub rebalanced: BTreeSet<RebalanceKind>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error("broker {0} is not among the cluster's brokers")]
    UnknownBroker(i32),
    #[error("partition {topic}-{index} does not exist")]
    UnknownPartition { topic: String, index: i32 },
    #[error("{topic}-{index} has {replicas} replicas, and only {brokers} brokers are left to hold them")]
    TooFewBrokers {
        topic: String,
        index: i32,
        replicas: usize,
        brokers: usize,
    },
    #[error("a replication factor of {factor} needs as many brokers, and only {brokers} can take replicas")]
    FactorTooHigh { factor: usize, brokers: usize },
}

/// Plans the moves from `layout` to the goal. No partition gets fewer replicas unless the goal says so, nor fewer racks if this can
/// be avoided. An empty plan means that there is nothing to do. With [`Goal::balancer_goals`] there is no error.
pub fn plan(layout: &Layout, goal: &Goal) -> Result<Plan, PlanError> {
    let Some(balancer_goals) = &goal.balancer_goals else {
        return for_command(layout, goal);
    };
    let mut draft = Draft::new(layout, goal);
    draft.evacuate()?;
    if balancer_goals.relieves {
        draft.relieve(balancer_goals.disk_percent);
    }
    if balancer_goals.grows {
        draft.grow_to_wanted();
    }
    if balancer_goals.repairs {
        draft.spread_over_racks(balancer_goals.rack_delay);
    }
    let (imbalances, rebalanced) = match goal.scope {
        Scope::Balance => draft.rebalance(balancer_goals),
        Scope::Needed => Default::default(),
    };
    Ok(Plan {
        imbalances,
        rebalanced,
        ..draft.into_plan()
    })
}

fn for_command(layout: &Layout, goal: &Goal) -> Result<Plan, PlanError> {
    if let Some(unknown) = goal.drained.iter().find(|id| !layout.knows(**id)) {
        return Err(PlanError::UnknownBroker(*unknown));
    }
    let mut draft = Draft::new(layout, goal);
    draft.remove_replicas();
    draft.evacuate()?;
    draft.add_replicas()?;
    if goal.scope == Scope::Balance {
        draft.spread_over_racks(None);
        draft.descend(RebalanceKind::Brokers);
    }
    Ok(draft.into_plan())
}

/// The plan for given replicas, by topic and partition.
pub fn for_replicas(layout: &Layout, wanted: &BTreeMap<(&str, i32), &Vec<i32>>) -> Result<Plan, PlanError> {
    let goal = Goal::default();
    let mut draft = Draft::new(layout, &goal);
    let mut missing = wanted.clone();
    for (at, partition) in layout.partitions.iter().enumerate() {
        let Some(replicas) = missing.remove(&(partition.topic.as_str(), partition.index)) else {
            continue;
        };
        let slots = replicas
            .iter()
            .map(|id| draft.slot_on(*id).ok_or(PlanError::UnknownBroker(*id)));
        draft.assign(at, slots.collect::<Result<_, _>>()?);
    }
    if let Some((topic, index)) = missing.into_keys().next() {
        let topic = topic.to_owned();
        return Err(PlanError::UnknownPartition { topic, index });
    }
    Ok(draft.into_plan())
}

#[cfg(test)]
mod tests;
