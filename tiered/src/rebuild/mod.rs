//! Prepares the objects of a partition for a restore: fences the old cluster, and rebuilds what is missing or damaged.
//!
//! [`examine`] only reads, and [`restore`] writes the result. Neither deletes an object.
//!
//! | missing or damaged | repair | cost |
//! |---|---|---|
//! | the manifest | `chain` lists the segments in the folder | the log start: deleted records that still have an object return |
//! | a page | the same, for its offsets | nothing |
//! | indexes | `replay` reads the segment | in the last segment, the outcome of transactions that end after it: they are aborted |
//! | a segment | a new one has its sound batches, and an empty batch at the end of each gap | the other records |
//!
//! The segments of a tiered topic are read only if their size is wrong or their indexes are lost, because a consumer gets an error for a
//! bad batch and can seek past it. Those of a compacted topic are always read, because a bad batch would stop the leader's download.

mod batches;
mod chain;
mod damage;
mod examination;
mod replay;
#[cfg(test)]
mod tests;
mod write;

pub use damage::Damage;
pub use examination::{Examined, examine};
pub use write::{RestoreError, fence, restore};
