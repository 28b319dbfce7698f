//! Plans the moves of replicas that heal, drain or balance the brokers of a cluster, or change a replication factor.
//!
//! The caller describes the cluster as a [`Layout`], and [`plan()`] returns the moves to a [`Goal`]. [`assignment`] reads and writes
//! plans in the format of Kafka's tools. The [`Balancer`] uses the same planner to look after a running cluster; `steering/mod.rs`
//! lists its invariants. The crate is pure: it sends no request, and has no clock and no randomness.

mod api;
pub mod assignment;
mod facts;
mod goal;
mod layout;
mod load;
#[cfg(test)]
mod model;
mod obstacle;
mod plan;
pub mod planted;
#[cfg(test)]
mod properties;
mod rack_loss;
mod report;
#[cfg(test)]
mod scenarios;
mod staleness;
mod steering;

pub use api::*;
pub use facts::{BrokerFacts, Facts, PartitionFacts, TopicFacts};
pub use goal::{BalancerGoals, Goal, Imbalance, Measure, RebalanceKind, RebalancePhase, Scope};
pub use layout::{Availability, Broker, Cooldown, Directory, FileSystem, Layout, Mobility, Move, Partition};
pub use load::Load;
pub use obstacle::{Cause, OBSTACLE_PARTITIONS_MAX, Obstacle};
pub use plan::{Plan, PlanError, Unevenness, for_replicas, plan, unevenness};
pub use rack_loss::RackLoss;
pub use report::{DirectoryReport, FileSystemReport, ReplicaReport, Report, TopicReport};
pub use staleness::first_change;
pub use steering::{Action, Balancer, Orders, Step, VoteHandover};
