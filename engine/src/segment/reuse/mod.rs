//! A busy log writes its next segment over one that retention has deleted.
//!
//! A write to blocks that were written before changes no metadata, so it needs no sync of its file. The disk gets each byte
//! once, and one flush serves all logs. But the file then has old bytes behind its batches, and a producer can have put a
//! valid batch anywhere among them. So a start believes only these bytes of a reused segment:
//!
//! - those below the [`length`] that the last sync of the log has noted in a file beside it;
//! - those behind it for which the journal has a `receipt`.
//!
//! ```text
//! retention -> spare -> active segment, reused --(file cut to its batches)--> active segment -> closed segment
//!              `spares`  `switch`, `write`        `switch`
//! ```
//!
//! A copy of a running broker has each file from another moment, so its length and receipts may cover bytes that its segment
//! lacks. For that case every write ends with zeros, at which each reader of batches stops.
//!
//! Invariants: only the active segment is reused, and it does not roll meanwhile. The file of the length is on the disk
//! before the segment has an old byte, and is removed only when the disk has the segment without any. The recovery point is
//! never above the length.

pub(super) mod space;

use std::io;
use std::path::Path;

use reactor::disk::{self, DurableBy};
use reactor::{File, Instant};

use crate::format::{REUSED_SEGMENT, ReusedLength};
use crate::planted::{self, Bug};
use space::Claim;

/// Zeros that each write leaves behind its last batch, at least. They fill the offset and the length of a batch header. The
/// padding of the last block has them already, except for one write in 340.
pub(crate) fn end_mark_bytes() -> usize {
    if planted::is(Bug::EndNotMarked) { 0 } else { 12 }
}

/// State of an active segment while its file still has the bytes of a former segment.
#[derive(Debug)]
pub(crate) struct Reused {
    /// Random. Tells this use of the file from all others, and is the seed of its hashes.
    pub(crate) life: u64,
    pub(crate) length_file: File,
    /// Direct writes below this position change no metadata.
    pub(crate) capacity: u64,
    pub(crate) durable_by: DurableBy,
    /// The length and the receipts cover all bytes below. `None` until the file has its name on the disk.
    pub(crate) covered: Option<u64>,
    /// Everything below is on stable storage.
    pub(crate) durable_bytes: u64,
    /// A receipt that will raise `durable_bytes`: the sequence of its journal write, and its end.
    pub(crate) awaited: Option<(u64, u64)>,
    /// The bytes that are not written over yet.
    pub(crate) claim: Claim,
    pub(crate) since: Instant,
    pub(crate) is_given_up: bool,
}

/// The length that a sync notes once the segment has all bytes below it on stable storage.
#[derive(Debug)]
pub(crate) struct LengthToNote {
    pub(crate) file: File,
    pub(crate) length: ReusedLength,
}

/// Makes an ordinary segment of a reused one whose own bytes end at `bytes`. Can be interrupted and repeated. Blocking.
pub(crate) fn cut_and_forget(dir: &Path, segment: &File, bytes: u64) -> io::Result<()> {
    // At the same length, this frees the blocks that are reserved behind it.
    if segment.len()? >= bytes && !planted::is(Bug::FormerLifeKept) {
        segment.set_len(bytes)?;
    }
    if !planted::is(Bug::ReuseEndsBeforeSync) {
        segment.sync_data_blocking()?;
    }
    forget_length(dir)
}

/// If a power cut brought the file back, a start would cut the batches off that have followed since.
pub(crate) fn forget_length(dir: &Path) -> io::Result<()> {
    disk::remove_if_present(&dir.join(REUSED_SEGMENT))?;
    disk::sync_dir(dir)
}
