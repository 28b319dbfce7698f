//! Metrics: each shard counts its own, and a scrape adds them up.

mod dead_letters;
mod format;
mod histogram;
mod rebalances;
mod shard;
mod snapshot;
mod statuses;
mod traffic;
mod upkeep;

/// Limit on the groups of a broker that have metrics of their own, because a client may create groups in a loop.
pub const GROUPS_MAX: usize = 10_000;
/// Limit on the share groups without members among them. Unlike other groups, they never expire.
pub const IDLE_SHARE_GROUPS_MAX: usize = 1_000;

pub use dead_letters::DeadLetters;
pub use format::Format;
pub use histogram::Histogram;
pub use rebalances::Rebalances;
pub use shard::ShardMetrics;
pub use snapshot::{Snapshot, render};
pub use statuses::Statuses;
pub use traffic::Traffic;
pub use upkeep::Upkeep;
