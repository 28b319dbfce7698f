//! The rules, with one file per kind of request or timer. A rule works on one group and the outbox, or on the
//! coordinator if it needs offsets or several groups.

pub(super) mod admin;
pub(super) mod commit;
pub(super) mod delete;
pub(super) mod deleted_topics;
pub(super) mod expiry;
pub(super) mod fetch;
pub(super) mod heartbeat;
pub(super) mod join;
pub(super) mod leave;
mod mirrored;
pub(super) mod rebalance;
pub(super) mod sync;
mod tombstones;
