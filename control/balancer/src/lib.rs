//! Plans the moves of replicas that balance the brokers of a cluster, drain some of them, or change a replication factor.
//!
//! The caller describes the cluster as a [`Layout`], and [`plan()`] returns the moves to a [`Goal`]. [`assignment`] reads and writes
//! plans in the format of Kafka's tools. The crate is pure: it sends no request, and has no clock and no randomness.

pub mod assignment;
mod layout;
mod load;
mod plan;
mod staleness;

pub use layout::{Broker, Freedom, Layout, Move, Partition};
pub use load::Load;
pub use plan::{Goal, Plan, PlanError, Scope, for_replicas, plan};
pub use staleness::first_change;
