//! Mirrors: one cluster copies a topic of another, and takes it over.
//!
//! Read in this order: `scenario` runs a seed, `episodes` and `cutover` have its stories, and `stage` lets time pass and causes faults.
//! `clients` has the operator and the group. `log` reads and compares partitions, and `history` knows every batch that was read.

mod clients;
mod cutover;
mod episodes;
mod history;
mod log;
mod scenario;
mod stage;

pub use scenario::Mirror;
