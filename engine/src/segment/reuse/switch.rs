//! Puts a spare in the place of an empty active segment, and makes an ordinary segment of a reused one.
//!
//! Each step of the beginning prevents a loss:
//! - The spare gets its new name, and the file of the length is not on the disk. Power fails: a start takes old batches for
//!   new ones. So that file and its directory are synced first.
//! - The spare is written over, and its deletion is not on the disk. Power fails: the deleted segment is back, with other
//!   bytes. The same sync of the directory prevents this.
//! - A receipt is acknowledged, and the new name is not on the disk. Power fails: the start removes the spare with the
//!   batches. So there are no receipts before the next whole sync.

use std::io;
use std::path::{Path, PathBuf};

use reactor::disk::{self, DurableBy};
use reactor::{BLOCK_BYTES, File, OpenMode};

use super::Reused;
use super::spares::Spare;
use crate::format::{REUSED_SEGMENT, ReusedLength};
use crate::planted::{self, Bug};
use crate::segment::active::ActiveSegment;
use crate::segment::trash;
use crate::thresholds::{self, Guarded};

/// How far the beginning of a reuse has come. The file of the length exists.
pub(crate) struct Begun {
    length_file: File,
    /// The size of the segment's file, once it is the spare.
    result: io::Result<(u64, DurableBy)>,
}

impl Begun {
    /// After a failure the segment counts as reused, too, until the file of the length is gone. Returns the failure.
    pub(crate) fn apply(self, active: &mut ActiveSegment, spare: Spare, life: u64) -> Option<io::Error> {
        let (bytes, durable_by) = *self.result.as_ref().unwrap_or(&(0, DurableBy::OwnSync));
        match self.result {
            Ok(_) => thresholds::reached(Guarded::SegmentReused),
            Err(_) => trash::unlink_later(vec![spare.path], 0),
        }
        let reused = Reused {
            life,
            length_file: self.length_file,
            // A write to the last block would make the file longer.
            capacity: bytes - bytes % BLOCK_BYTES as u64,
            durable_by,
            covered: None,
            durable_bytes: 0,
            awaited: None,
            claim: spare.claim,
            since: reactor::now(),
            is_given_up: self.result.is_err(),
        };
        active.begin_reuse(reused, bytes);
        self.result.err()
    }
}

pub(crate) struct SwitchPaths {
    pub(crate) dir: PathBuf,
    pub(crate) journal_dir: PathBuf,
    pub(crate) spare: PathBuf,
    pub(crate) segment: PathBuf,
}

impl SwitchPaths {
    /// `None` or an error: nothing has changed. Blocking.
    pub(crate) fn begin(&self, length: ReusedLength) -> io::Result<Option<Begun>> {
        // Asked again, because a program may have opened the file while it waited.
        let Some(spare) = disk::overwritable(&self.spare, &self.journal_dir)? else {
            return Ok(None);
        };
        let length_file = File::open(&self.dir.join(REUSED_SEGMENT), OpenMode::Create)?;
        let result = announce(&self.dir, &length_file, length, spare.bytes)
            .and_then(|()| disk::rename(&self.spare, &self.segment))
            .map(|()| (spare.bytes, spare.durable_by));
        Ok(Some(Begun { length_file, result }))
    }
}

fn announce(dir: &Path, length_file: &File, length: ReusedLength, spare_bytes: u64) -> io::Result<()> {
    length.write_first(length_file, spare_bytes)?;
    if !planted::is(Bug::ReuseBeginsBeforeSync) {
        length_file.sync_data_blocking()?;
    }
    disk::sync_dir(dir)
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
