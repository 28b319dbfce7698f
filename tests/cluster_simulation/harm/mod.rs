//! The safety mechanisms must do no harm. No process crashes in these scenarios.
//!
//! In `ordinary_day` no producer feels a fault, so nothing may move. In the others leaders move, and no record may be lost.

mod leader_changes;
mod ordinary_day;
mod two_elections;

pub use leader_changes::LeaderChanges;
pub use ordinary_day::OrdinaryDay;
pub use two_elections::TwoElections;
