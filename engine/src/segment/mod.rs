//! The segments of a log, with their indexes: how their files are read, written, synced, verified and removed.
//!
//! Nothing here knows the journal, a producer or a topic's configuration. The caller decides when to write and what to remove.

mod closed;
mod errors;
mod file;
mod find_end;
mod index_file;
mod read;
mod reuse;
pub(crate) mod trash;
mod verify;
mod write;

pub use errors::{OpenError, is_disk_failure, is_disk_full};
pub use read::read_from::{Absent, ReadFrom};
pub use reuse::space::ReuseSpace;

pub(crate) use closed::ClosedSegments;
pub(crate) use errors::{copy_of, is_shortage};
pub(crate) use file::{Found, Segment, read_batch, remove_indexes, scan_index, write_whole};
pub(crate) use find_end::{floor_position, last_batch_before, last_batch_end, read_tail, read_until};
pub(crate) use read::read_from::Within;
pub(crate) use read::slice_check::{FailedCheck, FileSlice};
pub(crate) use reuse::space::Claim;
pub(crate) use reuse::{LengthToNote, Reused, cut_and_forget, end_mark_bytes, forget_length};
pub(crate) use verify::{OnceRead, Step, Verification, load_quarantines, quarantine_now, save_quarantine};
pub(crate) use write::direct::{SegmentWrite, TimedWrite};
pub(crate) use write::sync::{
    self, ClosedSync, Flush, FlushError, RecoveryAids, SlowSyncs, Taken, failed, write_epochs,
};
