//! The queue of audit events on each shard. Every authorization may add one, so it belongs to the data plane.
//!
//! A request reports through its [`Requester`]. The [`Audit`] of its shard merges equal events and queues them, and `writer` appends them
//! to the topic `__ringlog_audit`. The crate `audit` adds the changes of the cluster.

mod batch;
mod events;
mod repetitions;
mod requester;
mod trail;
mod writer;

pub use events::{AUDIT, Access, Audit, logged, shortened};
pub use requester::Requester;
pub use trail::{AuditEvent, Outcome};
pub use writer::{Broker, finish, flush, start};
