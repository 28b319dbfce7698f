//! Clients that never wait meet hung disks, and the brokers' memory stops growing (invariant 9).
//!
//! `scenario` states the rule, and `flood` is the load.

mod flood;
mod scenario;

pub use scenario::Floods;
