//! The driver of [`tiered::rules`] for the partitions that a shard leads.
//!
//! | file | content |
//! |---|---|
//! | `roster` | which partitions have a folder in the bucket and are led here |
//! | `folders` | finds the folders of topics whose configuration no longer shows them |
//! | `scan` | looks at them every second, and starts a job for each that is due |
//! | `leadership` | the rules of one partition, and its published status |
//! | `job` | carries out the actions of one partition, one after the other |
//! | `segment` | one upload: reads, checks and sends the batches, within the quota |
//! | `tails` | what `ringlog cluster upload` still waits for |
//! | `limits` | how much of this runs at once |

mod error;
mod folders;
mod job;
mod leadership;
mod limits;
mod roster;
mod scan;
mod segment;
mod tails;

pub use scan::run;
