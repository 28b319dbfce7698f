//! The log of one partition. It coordinates the parts from the folders below: segments, producers, the cache and the journal.
//!
//! Read in this order: [`Log`] in `handle` states the contract, and `state` lists the parts. `write` is the write path, `read` the read
//! path, and `open`, `truncate` and `close` are the rest of a log's life. [`upkeep`](crate::upkeep) adds the background work.
//!
//! Invariants: log start <= last stable offset <= high watermark <= end offset. Offsets and leader epochs only grow.
//! Committed records survive a power failure, except with [`Durability::PageCache`].

mod close;
mod config;
mod durable_start;
mod handle;
mod health;
mod integrity;
mod mirrored;
mod offsets;
mod open;
mod progress;
mod read;
mod state;
mod truncate;
mod write;

pub use config::{CleanupPolicy, Durability, LogConfig, Tiering};
pub use handle::{DeleteRecordsError, Log, ProducerInfo};
pub use health::{DiskFault, FaultScope};
pub use integrity::Flaw;
pub use read::{Prefer, ReadError};
pub use truncate::TruncateError;
pub use write::append::{AppendContext, AppendError, Appended, FollowerAppendError};

pub(crate) use offsets::Offsets;
pub(crate) use state::State;
pub(crate) use write::reuse::offer_later;
