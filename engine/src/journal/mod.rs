//! The journal of a log directory: one synced write for the appends of all its partitions, on all shards. Their segments are synced later.
//!
//! Read [`Journal`] first: it is a shard's handle, and `member` is its state. It reaches its logs only through the trait in `logs`.
//!
//! | part | job |
//! |---|---|
//! | `ring` | the group commit that all shards share, and the erasure of deleted records |
//! | `files` | the [`format`](mod@format) of the files, their place on this disk or another one, and their contents after a crash |
//! | `load` | the load of the disk, and the choice of a batch's route |
//! | `admission` | makes producers wait while the disk is behind |
//! | `write_behind`, `checkpoint` | write and sync the segments, and free the journal's files |
//!
//! ```text
//! append -> group (memory) -> frame (O_DIRECT, RWF_DSYNC) -> durable: commit resolves
//!       \-> tail (memory) --write behind--> segment (page cache) --checkpoint--> synced: recovery point, files free
//!
//! large batch -> tail (memory) --sync of the log--> segment (O_DIRECT, fdatasync) -> durable
//!                            \--write--> reused segment (O_DIRECT) -> receipt in a group -> durable
//! ```

mod admission;
mod backlog;
mod checkpoint;
mod config;
mod error;
pub(crate) mod files;
mod handle;
mod load;
mod logs;
mod member;
mod replayed;
mod ring;
mod write_behind;

pub use backlog::Backlog;
pub use config::JournalConfig;
pub use error::JournalError;
pub use files::JOURNAL_DIR;
pub use files::link::JournalPaths;
pub use files::orphan::Orphan;
pub use handle::JournalMetrics;
pub use replayed::{Loss, Replayed};
#[cfg(feature = "internals")]
pub use {
    files::{
        FILE_EXTENSION, file_list::missing_files, format, link::linked_from, remove_surplus, ring_dir, scan,
    },
    handle::Journal,
    ring::Ring,
};
#[cfg(not(feature = "internals"))]
pub(crate) use {handle::Journal, ring::Ring};

pub(crate) use checkpoint::rescue::Rescue;
pub(crate) use error::JournalFault;
pub(crate) use files::aside::{self, AsideWriter, has_any as has_records_aside};
pub(crate) use files::contents::{self, Contents, Gaps, Receipts, list};
pub(crate) use files::format::{ENTRY_HEADER_BYTES, Entry, EntryHeader, EntryKind, FRAME_HEADER_BYTES};
pub(crate) use files::{file_list, oldest_first};
pub(crate) use load::WriteSlot;
pub(crate) use load::route::{LogFacts, Route, choose_route};
pub(crate) use load::route_trial::CommitKind;
pub(crate) use logs::{JournaledLog, LogFuture};
