//! Mirrors: read-only topics that copy another cluster, and the links to such clusters. The brokers do the work.

mod ask;
mod create;
pub mod findings;
#[cfg(test)]
mod fixtures;
mod link;
mod patterns;
mod promotion;
mod settings;
mod status;
pub mod text;
pub mod verify;

pub use ask::ask;
pub use create::{Check, Create, Created};
pub use link::{Alter, Delete, Pause, Resume, still_stopped};
pub use promotion::{
    CancelPromotion, Failover, Progress, Promote, RehearsePromotion, Transition, blocker, refusal,
};
pub use settings::{Source, parse_config_name, parse_source, parse_throttle};
pub use status::{Status, read_only_topics};
