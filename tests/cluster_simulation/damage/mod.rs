//! Damaged disks: replicas lose or change bytes that they have fsynced, and the cluster repairs them without an operator.
//!
//! Read in this order: `scenario` runs a seed, `episode` chooses the damage and its circumstances, `stage` plays an episode, and `disk`
//! changes the files. `retry` is a scenario of its own.

mod disk;
mod episode;
mod retry;
mod scenario;
mod stage;

pub use disk::{Backup, Replica};
pub use episode::Kind;
pub use retry::RepairRetry;
pub use scenario::Damage;
