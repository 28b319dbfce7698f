//! The journal of a shard: one synced write for the appends of all its partitions. Their segments are synced later.
//!
//! Read [`Journal`] first: it is the handle and has the contract. `shared` is its state, `writer` the group commit.
//! `settle` writes the segments, and `checkpoint` syncs them and frees journal files. `aside` saves records whose
//! segment cannot be written. [`replay()`] is the start after a crash. [`format`](mod@format) shows the layout of the
//! files, and [`scan`] finds the frames of a file.
//!
//! `erase` overwrites frames whose records were deleted.
//!
//! ```text
//! append -> group (memory) -> frame (O_DIRECT, RWF_DSYNC) -> durable: commit resolves
//!       \-> tail (memory) --settle--> segment (page cache) --checkpoint--> synced: recovery point, files free
//!
//! large batch -> tail (memory) --sync of the log--> segment (O_DIRECT, fdatasync) -> durable
//!                            \--write--> reused segment (O_DIRECT) -> receipt in a group -> durable
//! ```

pub(crate) mod aside;
mod checkpoint;
mod config;
mod contents;
mod durable_ends;
mod erase;
mod error;
mod files;
pub mod format;
mod group;
mod growth;
mod handle;
mod journaled;
mod moved;
mod owner;
pub mod replay;
mod ring_file;
pub mod scan;
mod settle;
mod shared;
mod target;
mod writer;

pub use aside::has_any as has_records_aside;
pub use config::JournalConfig;
pub use error::JournalError;
pub(crate) use error::JournalFault;
pub use files::{FILE_EXTENSION, JOURNAL_DIR, remove_surplus, shard_dir};
pub use handle::Journal;
pub use journaled::{Journaled, JournaledBatch};
pub use owner::{Owner, Owners};
pub use replay::{Loss, Replayed, replay, resume};
pub use shared::JournalMetrics;
