//! Overwrites a bad range with the leader's batches of the same offsets.
//!
//! Replicas have the same bytes, so these batches fill the range exactly, and all records behind it stay. They may be the last intact
//! copy. A patch needs no order of writes: the range stays quarantined until a verification finds it valid.

use std::io;
use std::path::Path;

use bytes::Bytes;
use reactor::{File, OpenMode, disk};

use crate::batch::Batches;
use crate::format::{BadRange, EpochCache, FileKind, relative};
use crate::log::{DiskFault, Log, State};
use crate::recovery::keep_damaged_bytes;
use crate::segment::remove_indexes;
use types::Offset;

/// A bad range, and how much of it is overwritten.
#[derive(Debug)]
pub struct Patch {
    base_offset: Offset,
    segment_id: u64,
    range: BadRange,
    /// The range reaches the end of the file, which may have lost bytes. So the batches may need more or fewer.
    is_open_ended: bool,
    position: u64,
    next_offset: Offset,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PatchProgress {
    /// The patch needs the batches from [`Patch::next_offset`] on.
    Incomplete,
    Complete,
    /// The leader has other batches there: the logs diverge, or compaction has gone different ways.
    Mismatch,
}

impl Patch {
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Advances the patch over the batches that continue it.
    fn fit(&mut self, epochs: &EpochCache, records: &[u8]) -> PatchProgress {
        let range = self.range;
        let mut is_behind = false;
        for batch in Batches::new(records) {
            let Ok(batch) = batch else {
                return PatchProgress::Mismatch;
            };
            is_behind = batch.base_offset() >= range.next_offset;
            if is_behind {
                break;
            }
            let end = self.position + batch.size_bytes() as u64;
            let epoch = epochs.epoch_of(batch.base_offset());
            // The offsets may be those of later segments that have vanished with their transaction indexes.
            let may_grow = self.is_open_ended
                && !batch.attributes().is_control()
                && end <= i32::MAX as u64
                && relative(self.base_offset, batch.last_offset()).is_some();
            let fits = batch.base_offset() >= self.next_offset
                && batch.next_offset() <= range.next_offset
                && (end <= range.end || may_grow)
                && epoch.is_none_or(|epoch| epoch == batch.leader_epoch());
            if !fits {
                return PatchProgress::Mismatch;
            }
            (self.position, self.next_offset) = (end, batch.next_offset());
            if self.next_offset == range.next_offset {
                break;
            }
        }
        match is_behind || self.next_offset == range.next_offset {
            false => PatchProgress::Incomplete,
            true if self.position == range.end || self.is_open_ended => PatchProgress::Complete,
            true => PatchProgress::Mismatch,
        }
    }
}

impl Log {
    /// Copies the bytes of all bad ranges into files `<first offset>.log.damaged`, for the operator. A repair goes on without them.
    pub async fn keep_bad_ranges(&self) {
        let (dir, quarantines) = {
            let state = self.state();
            (state.dir.clone(), state.segments.quarantines().clone())
        };
        reactor::background(move || {
            for (base_offset, quarantine) in &quarantines {
                for range in quarantine.without_gap().ranges() {
                    let kept = keep_damaged_bytes(&dir, *base_offset, range.position..range.end, range.first_offset);
                    if let Err(error) = kept {
                        tracing::warn!(dir = %dir.display(), ?range, %error, "cannot keep a copy of damaged bytes");
                    }
                }
            }
        })
        .await;
    }

    /// The patch for the first bad range. `None` if only a truncation repairs the log.
    pub fn begin_patch(&self) -> Option<Patch> {
        let start = self.local_start_offset();
        let range = self.state().segments.first_bad_range(start)?;
        self.begin_patch_of(range)
    }

    /// The patch for one of [`Log::bad_ranges`].
    pub fn begin_patch_of(&self, range: BadRange) -> Option<Patch> {
        let state = self.state();
        let mut quarantines = state.segments.quarantines().iter();
        let (&base_offset, _) = quarantines.find(|(_, quarantine)| quarantine.ranges().contains(&range))?;
        let segment = state.segments.closed().get(&base_offset)?;
        // The leader may have removed a tombstone of the gap, whose earlier value this log would keep.
        let is_compacted_gap = range.is_gap() && state.config.cleanup_policy.compact;
        let is_possible = range.first_offset >= state.offsets.local_start() && !is_compacted_gap;
        is_possible.then_some(Patch {
            base_offset,
            segment_id: segment.id,
            range,
            is_open_ended: range.end == segment.size_bytes && !state.config.cleanup_policy.compact,
            position: range.position,
            next_offset: range.first_offset,
        })
    }

    /// Writes the leader's valid batches from [`Patch::next_offset`] on, as far as they belong into the range. After the last one, verifies
    /// the segment, which lifts the quarantine. No compaction and no truncation may run meanwhile.
    pub async fn write_patch(&self, patch: &mut Patch, records: Bytes) -> Result<PatchProgress, DiskFault> {
        let (from, dir) = (patch.position, self.dir());
        let progress = {
            let mut state = self.state_mut();
            state.check_online()?;
            if !state.segments.has(patch.base_offset, patch.segment_id) {
                return Ok(PatchProgress::Complete); // retention has removed the segment
            }
            let progress = patch.fit(&state.epochs, &records);
            if progress == PatchProgress::Complete
                && patch.position == patch.range.position
                && patch.range.is_gap()
            {
                state.accept_gaps();
                return Ok(progress);
            }
            progress
        };
        if progress == PatchProgress::Mismatch {
            return Ok(progress);
        }
        let fitting = records.slice(..(patch.position - from) as usize); // a part of `records`
        let is_complete = progress == PatchProgress::Complete;
        let new_size = (is_complete && patch.is_open_ended).then_some(patch.position);
        let base_offset = patch.base_offset;
        let written = reactor::background(move || write(&dir, base_offset, &fitting, from, new_size)).await;
        {
            let mut state = self.state_mut();
            let segment = state.segments.closed().get(&base_offset);
            let Some(segment) = segment.filter(|segment| segment.id == patch.segment_id) else {
                return Ok(PatchProgress::Complete);
            };
            let size_bytes = new_size.filter(|_| written.is_ok()).unwrap_or(segment.size_bytes);
            state.segments.note_rewritten(base_offset, size_bytes);
            written.map_err(|error| state.refuse("repair segment", error))?;
        }
        if is_complete {
            self.scrub_segment(base_offset, State::now()).await?;
        }
        Ok(progress)
    }

    /// Ends an incomplete patch. Its batches become readable, and the bad range begins behind them.
    pub async fn end_patch(&self, patch: Patch) -> Result<(), DiskFault> {
        self.scrub_segment(patch.base_offset, State::now())
            .await
            .map(drop)
    }
}

/// With a new size, it also removes the indexes: they may have been rebuilt from the shortened file. Blocking.
fn write(
    dir: &Path,
    base_offset: Offset,
    batches: &[u8],
    position: u64,
    new_size: Option<u64>,
) -> io::Result<()> {
    let path = FileKind::Log.path(dir, base_offset);
    let file = File::open(&path, OpenMode::ReadWrite)?;
    file.write_all_at(batches, position)?;
    if let Some(size_bytes) = new_size {
        file.set_len(size_bytes)?;
        remove_indexes(dir, base_offset)?;
        disk::sync_dir(dir)?;
    }
    file.sync_data_blocking()
}
