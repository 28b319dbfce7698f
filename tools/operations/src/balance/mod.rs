//! The balancer: its status, and decommissions. The controller's broker does the work.

mod ask;
mod decommission;
#[cfg(test)]
pub(crate) mod fixtures;
mod json;
mod place;
mod status;
pub mod text;

pub(crate) use ask::ask;
pub use ask::{glance, is_absent, try_glance};
pub use decommission::{CancelDecommission, Decommission, Ordered, Stage, Subject, replica_counts};
pub(crate) use json::counts;
pub use place::Place;
pub use status::{Status, set_mode};
