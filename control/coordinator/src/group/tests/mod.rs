//! Tests of the group coordinator, one file per topic. [`TestHost`] simulates the host and the clients.

mod admin;
mod assigned_rebalances;
mod consumer_groups;
mod consumers;
mod conversion;
mod costs;
pub(super) mod counting;
mod expiry;
mod failures;
mod host;
mod large_writes;
mod membership;
mod offsets;
mod random;
mod rebalance_history;
mod sessions;
mod share_groups;
mod static_members;
mod streams_groups;
mod takeovers;
mod versions;

use host::TestHost;
