//! The segments of a log, with their indexes: how their files are read, written, synced, verified and removed.
//!
//! Read `list` first: it has all segments of one log. `active` is the one that takes appends, and `read` serves the records that memory
//! lacks. Nothing here knows the journal, a producer or a topic's configuration. The caller decides when to write and what to remove.

mod active;
mod closed;
mod errors;
mod file;
mod find_end;
mod index_file;
mod list;
mod read;
mod reuse;
pub(crate) mod trash;
mod verify;
mod write;

pub use errors::{OpenError, is_disk_failure, is_disk_full};
pub use list::LocalSegment;
pub use read::read_from::{Absent, ReadFrom};
pub use read::time_lookup::TimestampOffset;
pub use reuse::space::ReuseSpace;

pub(crate) use active::WriteError;
pub(crate) use errors::{copy_of, is_shortage};
pub(crate) use file::{Found, Segment, read_batch, remove_indexes, scan_index, write_whole};
pub(crate) use find_end::{floor_position, last_batch_before, last_batch_end, read_tail, read_until};
pub(crate) use list::{FoundSegments, Segments};
pub(crate) use read::FileRead;
pub(crate) use read::quarantined::BesideDamage;
pub(crate) use read::time_lookup::TimeLookup;
pub(crate) use reuse::spares::{ReuseBan, Spare, Spares};
pub(crate) use reuse::switch::{SwitchPaths, cut_and_forget, forget_length};
pub(crate) use reuse::{LengthToNote, Reused, with_excess};
pub(crate) use verify::{OnceRead, Step, Verification, load_quarantines, quarantine_now, save_quarantine};
pub(crate) use write::direct::{SegmentWrite, TimedWrite};
pub(crate) use write::sync::{
    self, ClosedSync, Flush, FlushError, RecoveryAids, SlowSyncs, Taken, failed, write_epochs,
};
