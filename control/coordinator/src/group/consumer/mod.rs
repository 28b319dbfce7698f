//! Consumer groups of the new protocol (KIP-848): the coordinator assigns partitions, and each member moves to its
//! assignment in its own heartbeats.
//!
//! ```text
//! group epoch    grows when a subscription, a subscribed topic or the set of members changes
//! target epoch   the group epoch for which the target assignment was computed
//! member epoch   the target epoch that a member has reached
//! ```
//!
//! A partition belongs to its member until the member has confirmed that it gave the partition up. Only then does
//! another member get it.
//!
//! All state comes from records: [`group::ConsumerGroup::apply`] is the only mutation, also for the coordinator that
//! writes them. [`super::modern`] appends the records, and takes them back if the append fails.

pub(super) mod assignor;
pub(super) mod classic_member;
pub(super) mod conversion;
pub(super) mod describe;
pub(super) mod group;
pub(super) mod heartbeat;
mod index;
pub(super) mod leave;
pub(super) mod offsets;
mod pattern;
pub(super) mod reconciliation;
pub(super) mod subscription;
pub(super) mod target;
pub(super) mod upkeep;

pub(super) use heartbeat::heartbeat;
