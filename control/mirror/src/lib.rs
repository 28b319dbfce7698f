//! Rules of mirrors: read-only topics that copy the topics of another cluster, with the same offsets.
//!
//! Nothing here does I/O. `services::mirror` runs the rules, and `metadata::controller` keeps their state.

mod api;
mod check;
mod lag;
mod observed;
pub mod planted;
mod problem;
mod summary;

pub mod access;
pub mod copy;
pub mod failover;
pub mod offsets;
pub mod promotion;
pub mod rollback;
pub mod safe_offsets;
pub mod status;
pub mod strays;
pub mod topics;

pub use api::*;
pub use check::*;
pub use lag::Lag;
pub use observed::{ObservedMirror, ObservedPartition, SourceEnds, SourceLogs};
pub use problem::{Problem, ProblemKind};
pub use summary::{listed, summarize_omissions, summarize_problems};
