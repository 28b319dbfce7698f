//! Share groups on the leaders of their partitions (KIP-932).
//!
//! `share_partition` delivers the records of one partition to the members of one group, by the rules of
//! `coordinator::share`. [`sessions`] remembers what each member fetches.

mod aborted;
pub mod connections;
mod counters;
mod dead_letters;
mod end_offset;
pub mod fetch;
mod layout;
pub mod sessions;
mod share_partition;
mod source;

pub use counters::GroupUsage;
pub use end_offset::{end_offset, end_offsets, start_offsets};
pub use share_partition::{ShareGroupSettings, SharePartitions, acknowledge};
