//! A partition of which this broker has a replica: its log, its role, and the requests that wait for it.

mod acknowledgements;
mod append;
pub mod append_checks;
pub mod batch_rules;
mod committed;
mod follower;
mod isr_changes;
mod leader_epoch;
mod leadership;
mod marker;
mod mirror;
mod page_reads;
#[allow(clippy::module_inception)] // why: the noun is "partition" on both levels
mod partition;
mod produce_error;
mod promotion;
mod purgatory;
mod remote_tier;
mod role;
mod schema_check;
mod schema_queues;
mod sent;
mod signal;
mod transaction_queues;
mod unreadable;
mod usage;
pub mod whole_log;

pub use acknowledgements::Unacknowledged;
pub use append::Origin;
pub use follower::Follower;
pub use isr_changes::{IsrChanges, UnsentIsr};
pub use leader_epoch::check_leader_epoch;
pub use leadership::TooFewInSync;
pub use marker::Marker;
pub use partition::{Partition, TopicMetrics};
pub use produce_error::{ProduceError, Rejection};
pub use purgatory::{FetchWaiter, ReadableEnd, Watchers};
pub use remote_tier::RemoteTier;
pub use role::RoleFacts;
pub use sent::{Sent, SentOfPartition};
pub use signal::Signal;
pub use transaction_queues::AppendTicket;
pub use usage::Busy;

#[cfg(test)]
pub use partition::tests;
