//! Chooses the next segment to upload, and collects what goes with it.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use reactor::File;

use super::batches::UploadBatches;
use crate::format::{AbortedTransaction, EpochEntry, Quarantine, ScanError};
use crate::log::{Log, ReadError, State};
use crate::planted::{self, Bug};
use crate::producers::{ProducerScan, producer_snapshot};
use crate::segment::LocalSegment;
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

impl Log {
    /// The segments that have offsets at or after `from`, in order. The last one is the active segment, unless that is empty.
    pub fn segments_from(&self, from: Offset) -> Vec<LocalSegment> {
        let segments = &self.state().segments;
        let all = segments.starting_at(segments.floor(from));
        all.filter(|segment| segment.end > from.max(segment.base_offset))
            .collect()
    }

    /// The time from which retention counts a segment's age: its greatest timestamp, or else the last change of its file.
    pub fn segment_timestamp(&self, segment: &LocalSegment) -> Result<Timestamp, ReadError> {
        let mut state = self.state_mut();
        let youngest = state.segments.youngest(segment.base_offset);
        youngest.map_err(|error| state.read_error(segment.base_offset, error))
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
            let Some(segment) = stable_segment(&self.state(), next)? else {
                return Ok(None);
            };
            if segment.end > self.recovery_point() {
                self.sync().await?;
            }
            if segment.end > self.recovery_point() || !self.still_has(&segment) {
                return Ok(None);
            }
            let job = Job::new(&mut self.state_mut(), from, segment);
            let job = job.map_err(|error| self.state_mut().read_error(from, error.into()))?;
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
            match prepared.map_err(|error| self.state_mut().read_error(from, error))? {
                Prepared::Source(source) => return Ok(Some(*source)),
                Prepared::NoBatch { damaged: so_far } => (damaged, next) = (so_far, segment.end),
            }
        }
    }

    /// Whether the closed segment is still part of the log. If it is not, bytes that were read from its file are void: a deleted
    /// file shrinks, or is reused for other records.
    pub fn still_has(&self, segment: &LocalSegment) -> bool {
        let state = self.state();
        state.is_in_service()
            && !state.flush.is_truncating()
            && segment.id != state.segments.active.id
            && state.segments.has(segment.base_offset, segment.id)
    }
}

/// The part of [`Log::next_upload`] that waits for the disk.
struct Job {
    from: Offset,
    segment: LocalSegment,
    file: File,
    dir: Arc<Path>,
    quarantine: Option<Quarantine>,
    aborted: Vec<AbortedTransaction>,
    epochs: Vec<EpochEntry>,
    /// The segments and the snapshots up to the end of `segment`, to rebuild a missing snapshot.
    scan: ProducerScan,
    snapshots: Vec<Offset>,
    producer_id_expiration_ms: i64,
}

enum Prepared {
    Source(Box<UploadSource>),
    /// Compaction or damage has left no batch from the offset on.
    NoBatch {
        damaged: Vec<Range<Offset>>,
    },
}

impl Job {
    fn new(state: &mut State, from: Offset, segment: LocalSegment) -> io::Result<Job> {
        let closed = state.segments.get_mut(segment.base_offset);
        let file = closed.ok_or(io::ErrorKind::NotFound)?.file()?;
        let mut aborted = state.transaction_reader().aborted(from, segment.end)?;
        if planted::is(Bug::LaterMarkersNotUploaded) {
            aborted.retain(|transaction| transaction.last_offset < segment.end);
        }
        let epochs = state.epochs.entries().iter().copied();
        Ok(Job {
            from,
            segment,
            file,
            dir: state.dir.clone(),
            quarantine: state.segments.quarantines().get(&segment.base_offset).cloned(),
            aborted,
            epochs: epochs.filter(|entry| entry.start_offset < segment.end).collect(),
            scan: ProducerScan::of(&state.segments, segment.end),
            snapshots: state.snapshots.up_to(segment.end).collect(),
            producer_id_expiration_ms: state.config.producer_id_expiration_ms,
        })
    }

    fn run(self, mut damaged: Vec<Range<Offset>>) -> Result<Prepared, ScanError> {
        let (from, segment) = (self.from, self.segment);
        let quarantine = self.quarantine.as_ref();
        let bad_ranges = quarantine.into_iter().flat_map(Quarantine::ranges);
        let bad_offsets = bad_ranges.map(|range| range.first_offset.max(from)..range.next_offset);
        damaged.extend(bad_offsets.filter(|offsets| !offsets.is_empty()));
        let Some((base_offset, batches)) =
            UploadBatches::find(&self.dir, self.file, &segment, quarantine, from)?
        else {
            return Ok(Prepared::NoBatch { damaged });
        };
        let producers = self.scan.states_at(segment.end, &self.snapshots)?;
        Ok(Prepared::Source(Box::new(UploadSource {
            base_offset,
            end: segment.end,
            size_bytes: batches.remaining_bytes(),
            batches,
            damaged,
            aborted: self.aborted,
            producer_snapshot: producer_snapshot::encode(&producers, self.producer_id_expiration_ms),
            epochs: self.epochs,
            segment,
        })))
    }
}

/// The segment of `offset`, if it is closed and all its transactions have ended.
fn stable_segment(state: &State, offset: Offset) -> Result<Option<LocalSegment>, ReadError> {
    state.check_online()?;
    if offset < state.offsets.local_start() {
        return Err(state.remote_error(offset));
    }
    let segment = state.segments.starting_at(state.segments.floor(offset)).next();
    Ok(segment.filter(|segment| !segment.is_active && segment.end <= state.last_stable_offset()))
}
