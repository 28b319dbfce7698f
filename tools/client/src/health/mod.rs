//! The health of a cluster: numbers that sum it up, and a verdict with reasons.

mod added_replicas;
mod mirrors;
mod moves;
mod notes;
mod observation;
mod summary;
mod verdict;

pub use added_replicas::AddedReplicas;
pub use mirrors::MirrorLag;
pub use notes::Note;
pub use observation::{Directory, Observation};
pub use summary::{Broker, Health, MetadataLog};
pub use verdict::{Reason, Status, Verdict};
