//! The health of a cluster: numbers that sum it up, a verdict with reasons, and whether a broker may stop.

mod added_replicas;
mod mirrors;
mod moves;
mod notes;
mod observation;
mod reasons;
mod stop_check;
mod summary;
mod unanswered;
mod verdict;

pub use added_replicas::AddedReplicas;
pub use mirrors::MirrorLag;
pub use notes::Note;
pub use observation::{Directory, Observation};
pub use summary::{Broker, Health, MetadataLog};
pub use unanswered::{Fact, NoAnswer, Unanswered};
pub use verdict::{Reason, Status, Verdict};
