//! Mirrors: one cluster copies a topic of another, and takes it over.
//!
//! Read in this order: `scenario` runs a seed, `episodes`, `cutover` and `failbacks` have its stories, and `stage` causes faults.
//! `clients` has the operator and the group. `log` reads and compares partitions, and `history` knows every batch that was read.
//! `compaction` is a scenario of its own.

mod clients;
mod compaction;
mod cutover;
mod episodes;
mod failbacks;
mod history;
mod log;
mod scenario;
mod stage;

pub use compaction::MirrorCompaction;
pub use scenario::Mirror;
