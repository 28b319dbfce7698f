//! The catalog of a link's source: its topics, partitions, configs, ACLs and quotas, and their copies in this cluster.
//!
//! The rules are `mirror::topics`, `mirror::access` and `mirror::CheckReport`. No function here keeps state between two passes.

mod access;
mod adoption;
mod check;
mod leftovers;
mod outcome;
mod plan;
mod probe;
mod quotas;
mod rehearsal;
mod rejection;
mod sample;
mod sizes;
mod source_topics;
mod topics;

pub use access::{needs_upcoming_topics, protect_upcoming, sync_access, upcoming_topics};
pub use adoption::lift_fences;
pub use check::check;
pub use outcome::{AccessOutcome, TopicsOutcome};
pub use plan::TOPICS_PER_REQUEST;
pub use rehearsal::rehearse;
pub use source_topics::{SourceTopics, list_source_topics};
pub use topics::{ConfigRefresh, sync_topics};
