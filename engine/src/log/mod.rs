//! The log of one partition: append, read, commit, recovery, retention and compaction, in Kafka's file layout.
//!
//! Read in this order: [`Log`] is the handle and states the contract. `append` and `commit`
//! are the write path, `read` is the read path, and `recovery` starts a log. The public modules are the formats of its files.
//!
//! A log may keep its old records in a bucket, see [`tier`].
//!
//! Invariants: log start <= last stable offset <= high watermark <= end offset. Offsets and leader epochs only grow.
//! Committed records survive a power failure, except with [`Durability::PageCache`].

pub(crate) mod append;
mod cache_budget;
pub(crate) mod check;
pub mod checkpoint;
pub(crate) mod close;
mod closed_segments;
pub(crate) mod commit;
pub(crate) mod compaction;
pub(crate) mod config;
mod confirm;
pub(crate) mod damage;
pub(crate) mod disk_load;
pub(crate) mod durable_start;
pub mod epoch_cache;
pub(crate) mod fault;
pub mod file_name;
pub(crate) mod flush;
mod flush_state;
pub(crate) mod handle;
pub(crate) mod integrity;
pub(crate) mod leftovers;
mod mirrored;
mod notes;
pub mod offset_index;
mod open;
mod overload;
mod pace;
pub mod partition_metadata;
pub(crate) mod producer_recovery;
pub mod producer_snapshot;
pub mod producer_state;
mod purge;
pub(crate) mod read;
mod read_from;
mod readers;
mod recent;
mod record_cache;
pub(crate) mod recovery;
mod recovery_aids;
pub(crate) mod retention;
pub(crate) mod reuse;
mod roll;
mod room;
pub(crate) mod route;
mod route_trial;
pub mod scrub;
mod seamless;
mod segment;
mod segment_index;
mod segment_syncs;
mod segment_write;
pub(crate) mod set_aside;
mod settle;
mod slice_check;
mod snapshots;
mod state;
mod store;
mod synced_segments;
mod tail;
mod tail_cache;
pub mod tier;
pub mod time_index;
pub(crate) mod time_lookup;
mod transaction_checksums;
pub mod transaction_index;
mod transaction_summary;
mod trash;
pub(crate) mod truncate;
mod truncation_notes;
pub(crate) mod window;
mod write_limit;
mod write_slots;

pub use append::{AppendContext, AppendError, Appended};
pub use cache_budget::CacheBudget;
pub use check::{CheckStart, CheckedSegment, check_segment};
pub use compaction::{CompactError, Compacted};
pub use config::{CleanupPolicy, Durability, LogConfig};
pub use damage::{Damage, DamageAt};
pub use fault::{DiskFault, FaultScope, is_disk_failure, is_disk_full};
pub use handle::{DeleteRecordsError, FollowerAppendError, Log, ProducerInfo};
pub use integrity::Flaw;
pub use producer_state::ProducerError;
pub use purge::{Purge, Purging};
pub use read::{Prefer, ReadError, ReadSlice};
pub use read_from::{Absent, ReadFrom};
pub use readers::{AbsentConsumer, ReaderId};
pub use record_cache::{CacheMetrics, RecordCache};
pub use recovery::{OpenError, OpenState, RecoveryReport, TailFindings, Truncation};
pub use retention::Retained;
pub use reuse::ReuseSpace;
pub use reuse::length::Length as ReusedLength;
pub use scrub::{LostMarkers, Patch, PatchProgress, ScrubRules, Scrubbed};
pub use tier::{RemotePart, Tiering, UploadSource};
pub use time_lookup::TimestampOffset;
pub use transaction_index::AbortedTransaction;
pub use truncate::TruncateError;
pub use truncation_notes::TruncationNotes;
pub use window::ScanError;
