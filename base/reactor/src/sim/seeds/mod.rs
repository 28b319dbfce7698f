//! Runs many seeds of a simulation on all cores, with a time limit for each, and some of them twice. Can also replay
//! one seed with its trace, and search for planted bugs.
//!
//! | variable | meaning |
//! |---|---|
//! | none of the next three | the short pass: the first fixed seeds, and those of `tests/found-seeds.txt` |
//! | `SEEDS=all` | the same with all fixed seeds, which must reach every case of the simulation |
//! | `SEED=n` | run only this seed and print its trace |
//! | `FIRST_SEED=n`, `SEEDS=n` | first seed and number of seeds |
//! | `FAILURES=n` | stop after this many failed seeds; default 1 |
//! | `BUG=Name` | plant this bug |
//!
//! Each failed seed prints a line `finding: NAME SEED`, which `cargo xtask soak` reads.

mod arguments;
mod hunt;
mod runner;
mod selection;
mod simulation;
#[cfg(test)]
mod tests;

pub use arguments::{Asked, asked};
pub use hunt::hunt;
pub use runner::{on_all_cores, run};
pub use selection::{asked_bug, found_seeds};
pub use simulation::{DETERMINISM, ENDING, NO_PANIC, Report, Simulation, Violation};
