//! The records that stay in memory for consumers and followers. Nothing here touches a file.
//!
//! `tail_cache` has the newest batches of one log, and `readers` knows who will read them. The [`RecordCache`] of a shard decides how long
//! they stay, within its part of the [`CacheBudget`].

mod budget;
mod readers;
mod recent;
mod record_cache;
mod slice;
mod tail_cache;

pub use budget::CacheBudget;
pub use readers::{AbsentConsumer, ReaderId};
pub use record_cache::{CacheMetrics, RecordCache};
pub use slice::ReadSlice;

pub(crate) use recent::{RecentRecords, TailLimits};
pub(crate) use record_cache::CachedLog;
pub(crate) use slice::Span;
pub(crate) use tail_cache::{CachedPiece, TailCache, Unwritten, Written};
