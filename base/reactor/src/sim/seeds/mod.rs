//! Runs many seeds of a simulation on all cores, with a time limit for each, and some of them twice. Can also replay
//! one seed with its trace, and search for planted bugs.
//!
//! | variable | meaning |
//! |---|---|
//! | none of the next three | run the fixed seeds, and those of `tests/found-seeds.txt` |
//! | `SEED=n` | run only this seed and print its trace |
//! | `FIRST_SEED=n`, `SEEDS=n` | first seed and number of seeds |
//! | `FAILURES=n` | stop after this many failed seeds; default 1 |
//! | `BUG=Name` | plant this bug |
//!
//! Each failed seed prints a line `finding: NAME SEED`, which `cargo xtask soak` reads.

mod hunt;
mod runner;
mod selection;
mod simulation;
#[cfg(test)]
mod tests;

pub use hunt::hunt;
pub use runner::run;
pub use selection::{asked_bug, found_seeds};
pub use simulation::{DETERMINISM, ENDING, NO_PANIC, Report, Simulation, Violation};
