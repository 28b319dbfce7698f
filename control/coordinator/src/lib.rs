//! Rules of the coordinators. The state of a [`Coordinator`] is one partition of an internal topic.
//!
//! No IO, clock, thread or randomness: the broker hosts them, appends their records and answers their clients.

mod append_failure;
mod clock;
mod codec;
mod coordinator;
pub mod group;
mod name_pattern;
mod partition;
mod phase;
pub mod planted;
pub mod share;
mod timers;
pub mod transaction;

pub use append_failure::AppendFailure;
pub use clock::{MonotonicMs, Now};
pub use codec::RecordError;
pub use coordinator::*;
pub use name_pattern::{NamePattern, PatternError};
pub use partition::partition_for;
