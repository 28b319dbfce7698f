//! The log of one partition: append, read, commit, recovery, retention and compaction, in Kafka's file layout.
//!
//! Read in this order: [`Log`] is the handle and states the contract. `append` and `commit`
//! are the write path, `read` is the read path, and `recovery` starts a log. The public modules are the formats of its files.
//!
//! A log may keep its old records in a bucket, see [`tier`].
//!
//! Invariants: log start <= last stable offset <= high watermark <= end offset. Offsets and leader epochs only grow.
//! Committed records survive a power failure, except with [`Durability::PageCache`].

mod aborted;
mod append;
mod bootstrap;
mod close;
mod commit;
mod config;
mod confirm;
mod durable_start;
mod fault;
mod flush_state;
mod handle;
mod integrity;
mod journaled;
mod mirrored;
mod open;
mod progress;
mod purge;
mod read;
mod read_damaged;
mod receipted_write;
mod recent;
mod recovery_aids;
mod rescue;
mod reuse_switch;
mod roll;
mod room;
mod routing;
mod seamless;
mod segment_syncs;
mod settle;
mod spares;
mod state;
mod store;
mod time_lookup;
mod truncate;

pub use append::{AppendContext, AppendError, Appended};
pub use config::{CleanupPolicy, Durability, LogConfig, Tiering};
pub use fault::{DiskFault, FaultScope};
pub use handle::{DeleteRecordsError, FollowerAppendError, Log, ProducerInfo};
pub use integrity::Flaw;
pub use read::{Prefer, ReadError};
pub use time_lookup::TimestampOffset;
pub use truncate::TruncateError;

pub(crate) use spares::offer_later;
pub(crate) use state::State;
