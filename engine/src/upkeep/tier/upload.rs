//! Chooses the next segment to upload, and collects what goes with it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use reactor::File;

use super::batches::UploadBatches;
use crate::format::{AbortedTransaction, EpochEntry, Quarantine, ScanError};
use crate::log::{Log, ReadError, State};
use crate::planted::{self, Bug};
use crate::recovery::{Known, RecoveryRules};
use crate::segment::Found;
use types::{Offset, Timestamp};

/// The batches of one closed segment from some offset on, and all that a reader or a new replica needs with them. `Send`.
#[derive(Debug)]
pub struct UploadSource {
    /// The base offset of the first batch. Below the requested offset if that is inside a batch, and above it after a gap.
    pub base_offset: Offset,
    /// The end of the segment, and so the next tiered end. The last batch of a compacted segment may end earlier.
    pub end: Offset,
    /// Bytes of all batches.
    pub size_bytes: u64,
    /// At least one batch.
    pub batches: UploadBatches,
    /// Offsets of quarantined ranges, which `batches` leaves out. Another replica may still have them.
    pub damaged: Vec<Range<Offset>>,
    /// All aborted transactions that overlap the batches, also those with a marker in a later segment.
    pub aborted: Vec<AbortedTransaction>,
    /// The producer state at `end`, as in a `.snapshot` file.
    pub producer_snapshot: Vec<u8>,
    /// The leader epochs from the log start up to `end`.
    pub epochs: Vec<EpochEntry>,
    /// For [`Log::still_has`].
    pub segment: LocalSegment,
}

/// A segment on the disk.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LocalSegment {
    pub base_offset: Offset,
    pub end: Offset,
    pub size_bytes: u64,
    pub is_active: bool,
    /// Changes when compaction or a truncation replaces the segment. Unique only while the log is open.
    id: u64,
}

impl Log {
    /// The segments that have offsets at or after `from`, in order. The last one is the active segment, unless that is empty.
    pub fn segments_from(&self, from: Offset) -> Vec<LocalSegment> {
        let state = self.inner.state.borrow();
        let closed = state.closed.range(state.floor_segment(from)..);
        closed
            .map(|(base_offset, _)| *base_offset)
            .chain([state.active.segment.base_offset])
            .filter_map(|base_offset| state.local_segment(base_offset))
            .filter(|segment| segment.end > from.max(segment.base_offset))
            .collect()
    }

    /// The time from which retention counts a segment's age: its greatest timestamp, or else the last change of its file.
    pub fn segment_timestamp(&self, segment: &LocalSegment) -> Result<Timestamp, ReadError> {
        let mut state = self.inner.state.borrow_mut();
        let youngest = state.youngest(segment.base_offset);
        youngest.map_err(|error| state.read_error(segment.base_offset, error))
    }

    /// The timestamp of the active segment's first batch, but not later than the creation or opening of the segment. `None`
    /// if the segment is empty.
    pub fn active_since(&self) -> Option<Timestamp> {
        let active = &self.inner.state.borrow().active;
        let first = active.index.first_timestamp.filter(|first| first.is_some());
        (active.segment.size_bytes > 0)
            .then(|| first.map_or(active.created, |first| first.min(active.created)))
    }

    /// The first closed segment that has batches at or after `from`, if it ends at or below the last stable offset. Syncs the
    /// segment if it is above the recovery point. Also serves logs without tiered storage, for their backup.
    ///
    /// The caller must ask [`Log::still_has`] after it has read the batches.
    ///
    /// # Errors
    /// [`ReadError::Remote`] if the disk no longer has the records at `from`. An offset below the log start means the log start.
    pub async fn next_upload(&self, from: Offset) -> Result<Option<UploadSource>, ReadError> {
        let from = from.max(self.start_offset());
        let mut damaged = Vec::new();
        let mut next = from;
        loop {
            let Some(segment) = self.inner.state.borrow().stable_segment(next)? else {
                return Ok(None);
            };
            if segment.end > self.recovery_point() {
                self.sync().await?;
            }
            if segment.end > self.recovery_point() || !self.still_has(&segment) {
                return Ok(None);
            }
            let job = self.inner.state.borrow_mut().upload_job(from, segment)?;
            let local_start = self.local_start_offset();
            let prepared = reactor::background_low_priority(move || job.run(damaged)).await;
            if !self.still_has(&segment) {
                return Ok(None);
            }
            // A missing snapshot is rebuilt from earlier segments, which retention may have deleted meanwhile.
            if prepared.is_err() && self.local_start_offset() != local_start {
                (damaged, next) = (Vec::new(), from);
                continue;
            }
            match prepared.map_err(|error| self.inner.state.borrow_mut().read_error(from, error))? {
                Prepared::Source(source) => return Ok(Some(*source)),
                Prepared::NoBatch { damaged: so_far } => (damaged, next) = (so_far, segment.end),
            }
        }
    }

    /// Whether the closed segment is still part of the log. If it is not, bytes that were read from its file are void: a deleted
    /// file shrinks, or is reused for other records.
    pub fn still_has(&self, segment: &LocalSegment) -> bool {
        let state = self.inner.state.borrow();
        state.is_in_service()
            && !state.flush.is_truncating()
            && state.closed.get(&segment.base_offset).map(|found| found.id) == Some(segment.id)
    }
}

impl State {
    /// All segments, in order. The active one may be empty.
    pub(super) fn local_segments(&self) -> Vec<LocalSegment> {
        let base_offsets = self.base_offsets().into_iter();
        base_offsets
            .filter_map(|base_offset| self.local_segment(base_offset))
            .collect()
    }

    fn local_segment(&self, base_offset: Offset) -> Option<LocalSegment> {
        let is_active = base_offset == self.active.segment.base_offset;
        let (segment, end) = match is_active {
            true => (&self.active.segment, self.end_offset),
            false => (self.closed.get(&base_offset)?, self.end_of_closed(base_offset)),
        };
        Some(LocalSegment {
            base_offset,
            end,
            size_bytes: segment.size_bytes,
            is_active,
            id: segment.id,
        })
    }

    /// The segment of `offset`, if it is closed and all its transactions have ended.
    fn stable_segment(&self, offset: Offset) -> Result<Option<LocalSegment>, ReadError> {
        self.check_online()?;
        if offset < self.local_start {
            return Err(self.remote_error(offset));
        }
        let segment = self.local_segment(self.floor_segment(offset));
        Ok(segment.filter(|segment| !segment.is_active && segment.end <= self.last_stable_offset()))
    }

    fn upload_job(&mut self, from: Offset, segment: LocalSegment) -> Result<Job, ReadError> {
        let job = self.collect_upload(from, segment);
        job.map_err(|error| self.read_error(from, error.into()))
    }

    fn collect_upload(&mut self, from: Offset, segment: LocalSegment) -> std::io::Result<Job> {
        let found = self.segment_mut(segment.base_offset);
        let (closed, dir) = found.ok_or(std::io::ErrorKind::NotFound)?;
        let file = closed.file(dir)?;
        let earlier = self
            .closed
            .range(..segment.end)
            .map(|(base_offset, segment)| Found {
                base_offset: *base_offset,
                size_bytes: segment.size_bytes,
            });
        let epochs = self.epochs.entries().iter().copied();
        let mut aborted = self.aborted_transactions(from, segment.end)?;
        if planted::is(Bug::LaterMarkersNotUploaded) {
            aborted.retain(|transaction| transaction.last_offset < segment.end);
        }
        Ok(Job {
            from,
            segment,
            file,
            dir: self.dir.clone(),
            aborted,
            epochs: epochs.filter(|entry| entry.start_offset < segment.end).collect(),
            segments: earlier.collect(),
            snapshots: self.snapshots.up_to(segment.end).collect(),
            quarantines: self.quarantines.clone(),
            rules: self.config.recovery_rules(State::now()),
        })
    }
}

/// The part of [`Log::next_upload`] that waits for the disk.
struct Job {
    from: Offset,
    segment: LocalSegment,
    file: File,
    dir: PathBuf,
    aborted: Vec<AbortedTransaction>,
    epochs: Vec<EpochEntry>,
    /// The segments and the snapshots up to the end of `segment`, to rebuild a missing snapshot.
    segments: Vec<Found>,
    snapshots: Vec<Offset>,
    quarantines: BTreeMap<Offset, Quarantine>,
    rules: RecoveryRules,
}

enum Prepared {
    Source(Box<UploadSource>),
    /// Compaction or damage has left no batch from the offset on.
    NoBatch {
        damaged: Vec<Range<Offset>>,
    },
}

impl Job {
    fn run(self, mut damaged: Vec<Range<Offset>>) -> Result<Prepared, ScanError> {
        let (from, segment) = (self.from, self.segment);
        let quarantine = self.quarantines.get(&segment.base_offset);
        let bad_ranges = quarantine.into_iter().flat_map(Quarantine::ranges);
        let bad_offsets = bad_ranges.map(|range| range.first_offset.max(from)..range.next_offset);
        damaged.extend(bad_offsets.filter(|offsets| !offsets.is_empty()));
        let Some((base_offset, batches)) =
            UploadBatches::find(&self.dir, self.file, &segment, quarantine, from)?
        else {
            return Ok(Prepared::NoBatch { damaged });
        };
        let known = Known {
            dir: &self.dir,
            segments: &self.segments,
            quarantines: &self.quarantines,
            rules: &self.rules,
            log_start: self.segments.first().map_or(from, |first| first.base_offset),
            end_offset: segment.end,
        };
        Ok(Prepared::Source(Box::new(UploadSource {
            base_offset,
            end: segment.end,
            size_bytes: batches.remaining_bytes(),
            batches,
            damaged,
            aborted: self.aborted,
            producer_snapshot: known.snapshot_at_end(&self.snapshots)?,
            epochs: self.epochs,
            segment,
        })))
    }
}
