//! A partition's data: batches, segment logs, indexes, recovery, retention, compaction; and the rules of its replicas.
//!
//! This crate knows no socket and no cluster. It reaches disk and time through `reactor`.

pub mod batch;
pub mod clock;
pub mod directory;
pub mod journal;
pub mod log;
pub mod planted;
pub mod replica;
pub mod thresholds;
