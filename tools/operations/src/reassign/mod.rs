//! Moves of replicas between brokers. The crate `balancer` plans them.

mod doubts;
mod electable;
mod execute;
pub mod observe;
pub mod ongoing;
mod placement;
mod propose;
mod running;
mod status;
pub mod throttle;
mod verify;

pub use execute::{Begun, Cancel, Failures, Start, begin, elect_preferred_leaders, executed, parse_rate};
pub use placement::{MoveState, Placement};
pub use propose::{Proposal, Propose, TOLERANCE_DEFAULT};
pub use running::Running;
pub use status::{Broker, Overview, Progress, Status};
pub use verify::{Verified, Verify};
