//! The journal of a log directory: one synced write for the appends of all its partitions, on all shards. Their segments are synced later.
//!
//! Read [`Journal`] first: it is a shard's handle, and `member` is its state. The [`Ring`] is the part that all shards share: `outbox`,
//! `frames` and `writer` are its group commit. `settle` writes the segments, and `checkpoint` syncs them and frees journal files. `aside` saves records
//! whose segment cannot be written. [`replay()`] is the start after a crash. [`format`](mod@format) shows the layout of the
//! files, and [`scan`] finds the frames of a file.
//!
//! `erase` overwrites frames whose records were deleted. `external` keeps the files on a disk of their own. `link` finds them there after a
//! crash, `origin` says who may delete them, and `orphan` erases those that no log directory uses.
//!
//! ```text
//! append -> group (memory) -> frame (O_DIRECT, RWF_DSYNC) -> durable: commit resolves
//!       \-> tail (memory) --settle--> segment (page cache) --checkpoint--> synced: recovery point, files free
//!
//! large batch -> tail (memory) --sync of the log--> segment (O_DIRECT, fdatasync) -> durable
//!                            \--write--> reused segment (O_DIRECT) -> receipt in a group -> durable
//! ```

mod admission;
pub(crate) mod aside;
mod backlog;
mod checkpoint;
mod config;
mod contents;
mod durable_ends;
mod erase;
mod error;
mod external;
mod file_list;
mod files;
#[cfg(feature = "internals")]
pub mod format;
#[cfg(not(feature = "internals"))]
pub(crate) mod format;
mod frames;
mod group;
mod growth;
mod handle;
mod journaled;
mod link;
mod member;
mod moved;
mod origin;
mod orphan;
mod outbox;
mod owner;
mod replay;
mod ring;
mod ring_file;
#[cfg(feature = "internals")]
pub mod scan;
#[cfg(not(feature = "internals"))]
pub(crate) mod scan;
mod settle;
mod stragglers;
mod target;
mod wakeup;
mod writer;

pub(crate) use aside::has_any as has_records_aside;
pub use backlog::Backlog;
pub use config::JournalConfig;
pub use error::JournalError;
pub(crate) use error::JournalFault;
pub use files::JOURNAL_DIR;
pub use handle::JournalMetrics;
pub use link::JournalPaths;
pub use orphan::Orphan;
pub use owner::{Owner, Owners};
pub use replay::{Loss, Replayed};
#[cfg(feature = "internals")]
pub use {
    file_list::missing_files,
    files::{FILE_EXTENSION, remove_surplus, ring_dir},
    handle::Journal,
    journaled::{Journaled, JournaledBatch},
    link::linked_from,
    replay::{replay, resume},
    ring::Ring,
};
#[cfg(not(feature = "internals"))]
pub(crate) use {
    files::{remove_surplus, ring_dir},
    handle::Journal,
    journaled::Journaled,
    replay::{replay, resume},
    ring::Ring,
};
