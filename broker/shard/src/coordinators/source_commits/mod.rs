//! Commits that a client repeats here, after the source of a mirror has completed them.
//!
//! Flink commits the transactions of a savepoint again at each start from it. The state of the source's coordinators is not copied, so
//! the proof comes from the promoted logs. Their producer state cannot give it: it has no outcomes, and a promotion erases a part of it.

mod leader;
mod outcomes;
mod proof;
mod scan;

pub(super) use leader::Scans;
pub use leader::evidence;
pub use proof::prove;
