//! Rebuilds the state of the producers and the aborted transactions, from a snapshot and the headers of the batches after it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use reactor::{File, OpenMode, disk};

use super::states::{ProducerBatch, ProducerStates};
use super::transaction_indexes::TransactionIndexes;
use super::{index_repair, producer_snapshot};
use crate::batch::{Batch, BatchHeader, ControlRecordType};
use crate::format::{
    AbortedTransaction, BatchAt, FileKind, Marker, Quarantine, SCAN_BYTES, ScanError, Window,
    coordinator_epoch, damaged, transaction_index,
};
use crate::planted::{self, Bug};
use crate::segment::{Found, LocalSegment, Segments, floor_position, read_batch};
use types::{Offset, Timestamp};

/// The batch of a transaction marker has about 80 bytes. A larger control batch is not a transaction marker.
const MARKER_BATCH_BYTES_MAX: u64 = 4096;

/// A view of a log's files, for a helper thread.
pub(crate) struct ProducerScan {
    pub(crate) dir: Arc<Path>,
    pub(crate) segments: Vec<Found>,
    pub(crate) quarantines: BTreeMap<Offset, Quarantine>,
    pub(crate) now: Timestamp,
}

impl ProducerScan {
    /// A scan of the written batches in the segments that begin below `end`.
    pub(crate) fn of(segments: &Segments, end: Offset) -> ProducerScan {
        let below = segments
            .starting_at(Offset::ZERO)
            .take_while(|one| one.base_offset < end);
        let found = below.map(|LocalSegment { base_offset, .. }| Found {
            base_offset,
            size_bytes: segments.readable_bytes(base_offset),
        });
        ProducerScan {
            dir: segments.dir().clone(),
            segments: found.collect(),
            quarantines: segments.quarantines().clone(),
            now: Timestamp(reactor::wall_ms()),
        }
    }

    pub(crate) fn segments(&self) -> &[Found] {
        &self.segments
    }

    /// The state at `end`, where a segment begins or ends. None of `snapshots` may lie after it. If the one at `end` is missing or damaged,
    /// an earlier one and the batch headers give the same state. Changes no file.
    pub(crate) fn states_at(&self, end: Offset, snapshots: &[Offset]) -> Result<ProducerStates, ScanError> {
        let start = self.segments.first().map_or(end, |first| first.base_offset);
        let mut states = self.newest_states(snapshots, start)?;
        let from = states.end_offset();
        if from < end {
            for segment in self
                .segments_from(from)
                .take_while(|segment| segment.base_offset < end)
            {
                self.replay_segment(segment, from, &mut states, &mut Vec::new())?;
            }
        }
        states.advance_to(end);
        Ok(states)
    }

    /// The segment that has `offset`, or else the first one, and all later ones.
    fn segments_from(&self, offset: Offset) -> impl Iterator<Item = &Found> {
        let after = self.segments.partition_point(|one| one.base_offset <= offset);
        self.segments.iter().skip(after.saturating_sub(1))
    }

    /// The state in the last valid one of `snapshots` from `start` on, or an empty state at `start`.
    fn newest_states(&self, snapshots: &[Offset], start: Offset) -> io::Result<ProducerStates> {
        for offset in snapshots.iter().rev().take_while(|offset| **offset >= start) {
            match read_snapshot(&self.dir, *offset) {
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {}
                read => return read,
            }
        }
        Ok(ProducerStates::new(start))
    }

    /// The entries for the transaction index of one segment, according to its batches. `unwritten` has those that its file lacks. `None`
    /// if damage hides some batches. Changes no file.
    pub(crate) fn aborted_in(
        &self,
        base_offset: Offset,
        unwritten: &[&[u8]],
    ) -> Result<Option<Vec<AbortedTransaction>>, ScanError> {
        let bases = self.segments.iter().map(|segment| segment.base_offset);
        let bases: Vec<Offset> = bases.take_while(|base| *base <= base_offset).collect();
        let mut states = self.newest_states(&bases, bases.first().copied().unwrap_or(base_offset))?;
        let (from, mut aborted) = (states.end_offset(), Vec::new());
        let is_needed = |segment: &&Found| (from..=base_offset).contains(&segment.base_offset);
        for segment in self.segments.iter().filter(is_needed) {
            aborted.clear();
            if !self.replay_segment(segment, from, &mut states, &mut aborted)? {
                return Ok(None);
            }
        }
        aborted.extend(
            unwritten
                .iter()
                .filter_map(|batch| self.note_in_memory(batch, &mut states)),
        );
        Ok(Some(aborted))
    }

    /// Replays every batch between the end of `states` and the end of the log. Returns the segments in which damage has hidden some.
    pub(crate) fn replay(
        &self,
        end_offset: Offset,
        states: &mut ProducerStates,
        transactions: &mut TransactionIndexes,
    ) -> Result<Vec<Offset>, ScanError> {
        let (from, mut skipped) = (states.end_offset(), Vec::new());
        for segment in self.segments_from(from) {
            let base_offset = segment.base_offset;
            let mut aborted = Vec::new();
            if from < end_offset && !self.replay_segment(segment, from, states, &mut aborted)? {
                skipped.push(base_offset);
            }
            // Also removes entries whose markers are no longer in the log.
            let is_there = transactions.contains(base_offset);
            if planted::is(Bug::TransactionIndexNotRestored) {
                continue;
            }
            let mut from = from;
            if is_there
                && base_offset < from
                && !index_repair::can_restore(&self.dir, base_offset, from, &aborted)?
                && let Some(all) = self.aborted_in(base_offset, &[])?
            {
                (from, aborted) = (Offset::ZERO, all);
            }
            if (is_there || !aborted.is_empty())
                && index_repair::restore(&self.dir, base_offset, from, &aborted)?
            {
                transactions.insert(base_offset);
            }
        }
        Ok(skipped)
    }

    /// Returns whether it could read all batches.
    fn replay_segment(
        &self,
        segment: &Found,
        from: Offset,
        states: &mut ProducerStates,
        aborted: &mut Vec<AbortedTransaction>,
    ) -> Result<bool, ScanError> {
        self.each_header(segment, from, |header, marker| {
            aborted.extend(self.note(header, marker, states));
        })
    }

    /// Visits the readable batches of a segment from `from` on. Returns whether it could read all.
    pub(crate) fn each_header(
        &self,
        segment: &Found,
        from: Offset,
        mut visit: impl FnMut(&BatchHeader, Option<MarkerContent>),
    ) -> Result<bool, ScanError> {
        let base_offset = segment.base_offset;
        let mut is_complete = !self.quarantines.contains_key(&base_offset);
        let file = File::open(&FileKind::Log.path(&self.dir, base_offset), OpenMode::Read)?;
        let stretches = match self.quarantines.get(&base_offset) {
            Some(quarantine) => quarantine.stretches(segment.size_bytes),
            None => {
                let start = floor_position(&self.dir, base_offset, &file, segment.size_bytes, from);
                std::iter::once(start..segment.size_bytes).collect()
            }
        };
        for stretch in stretches {
            let mut window = Window::new(&file, stretch.end, SCAN_BYTES);
            let mut position = stretch.start;
            loop {
                let batch = match window.header(position) {
                    Ok(Some(batch)) => batch,
                    Ok(None) => break,
                    // Other code decides whether a damaged log can be read. The producer state covers the readable
                    // batches.
                    Err(ScanError::Damaged(damage)) => {
                        tracing::warn!(dir = %self.dir.display(), segment = %base_offset, %damage, "producers not read");
                        is_complete = false;
                        break;
                    }
                    Err(error) => return Err(error),
                };
                if batch.header.last_offset() >= from {
                    let is_control = batch.header.attributes().is_control();
                    let marker = is_control
                        .then(|| self.marker(base_offset, &file, &batch))
                        .transpose()?;
                    visit(&batch.header, marker);
                }
                position = batch.end();
            }
        }
        Ok(is_complete)
    }

    /// A disk error is returned: an abort marker mistaken for another kind would be removed from the transaction index.
    fn marker(&self, base_offset: Offset, file: &File, batch: &BatchAt) -> io::Result<MarkerContent> {
        if batch.size_bytes > MARKER_BATCH_BYTES_MAX {
            return Ok((Marker::Unreadable, None));
        }
        let bytes = read_batch(file, batch)?;
        if let Ok(valid) = Batch::only(&bytes)
            && valid.verify_crc().is_ok()
        {
            return Ok(content(&valid));
        }
        // One bit distinguishes a commit from an abort. The index was written when the marker was intact.
        match index_repair::has_marker(&self.dir, base_offset, batch.header.last_offset())? {
            true => Ok((Marker::Of(ControlRecordType::Abort), None)),
            false => Ok((Marker::Unreadable, None)),
        }
    }

    /// Like [`Self::note`], for a batch in memory.
    pub(super) fn note_in_memory(
        &self,
        bytes: &[u8],
        states: &mut ProducerStates,
    ) -> Option<AbortedTransaction> {
        let batch = Batch::only(bytes).ok()?;
        let marker = batch.attributes().is_control().then(|| content(&batch));
        self.note(batch.header(), marker, states)
    }

    /// Records a batch. Returns the transaction that it aborts, if any.
    pub(super) fn note(
        &self,
        header: &BatchHeader,
        marker: Option<MarkerContent>,
        states: &mut ProducerStates,
    ) -> Option<AbortedTransaction> {
        let (producer, last_offset) = (header.producer()?, header.last_offset());
        let aborted = match marker {
            Some((Marker::Of(ControlRecordType::Abort), _)) => states.aborted_by(producer.id, last_offset),
            _ => None,
        };
        states.record(&ProducerBatch {
            producer,
            base_offset: header.base_offset(),
            last_offset,
            max_timestamp: header.max_timestamp(),
            now: self.now,
            is_transactional: header.attributes().is_transactional(),
            marker: marker.map(|(_, coordinator_epoch)| coordinator_epoch),
        });
        aborted
    }
}

/// Kind and coordinator epoch of a marker, as far as they are readable.
pub(super) type MarkerContent = (Marker, Option<i32>);

fn content(control: &Batch<'_>) -> MarkerContent {
    (transaction_index::marker(control), coordinator_epoch(control))
}

/// The state in the snapshot at `offset`.
pub(crate) fn read_snapshot(dir: &Path, offset: Offset) -> io::Result<ProducerStates> {
    let bytes = disk::read(&FileKind::ProducerSnapshot.path(dir, offset))?;
    let entries = producer_snapshot::parse(&bytes).map_err(damaged)?;
    let states = ProducerStates::from_entries(offset, entries, Timestamp(i64::MIN), i64::MAX);
    Ok(states)
}
