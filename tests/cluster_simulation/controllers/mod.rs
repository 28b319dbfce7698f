//! Dedicated controllers, and an operator who errs.
//!
//! Read in this order: `scenario` draws the mistakes and repairs them by the manual, `stage` has the machines, `disk` reads and replaces
//! their files, `voters` changes the quorum, `checks` has the rules. `unreachable` is a scenario of its own.

mod checks;
mod disk;
mod scenario;
mod stage;
mod unreachable;
mod voters;

pub use scenario::Controllers;
pub use unreachable::UnreachableController;
