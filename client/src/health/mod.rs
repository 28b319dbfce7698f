//! The health of a cluster: numbers that sum it up, and a verdict with reasons.

mod mirrors;
mod observation;
mod summary;
mod verdict;

pub use mirrors::MirrorLag;
pub use observation::{Directory, Observation};
pub use summary::{Broker, Health, MetadataLog};
pub use verdict::{Reason, Status, Verdict};
