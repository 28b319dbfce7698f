//! Checks all objects below a URL, for `ringlog log verify`. It only reads, and brokers may write meanwhile.
//!
//! The URL may name the whole prefix, or the folder of a cluster, a topic or a partition.

mod batches;
mod folders;
mod inventory;
mod partition;
mod report;

pub use inventory::Inventory;
pub use report::{Fault, Report, Unreadable};
