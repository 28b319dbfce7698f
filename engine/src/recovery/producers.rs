//! Restores the producer state at start, from the newest valid snapshot and the headers of the batches after it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use reactor::{File, OpenMode, disk};

use super::{OpenState, RecoveryRules};
use crate::batch::{Batch, BatchHeader, ControlRecordType};
use crate::format::{
    AbortedTransaction, BatchAt, FileKind, FileName, Marker, Quarantine, SCAN_BYTES, ScanError, Suffix,
    Window, coordinator_epoch, synced_segments, transaction_index,
};
use crate::planted::{self, Bug};
use crate::producers::{ProducerBatch, ProducerStates, TransactionIndexes, index_repair, producer_snapshot};
use crate::segment::{Found, floor_position, read_batch};
use types::{Offset, Timestamp};

/// The batch of a transaction marker has about 80 bytes. A larger control batch is not a transaction marker.
const MARKER_BATCH_BYTES_MAX: u64 = 4096;

/// The parts of a log that recovery knows before it restores the producers.
pub(crate) struct Known<'r> {
    pub(crate) dir: &'r Path,
    pub(crate) segments: &'r [Found],
    pub(crate) quarantines: &'r BTreeMap<Offset, Quarantine>,
    pub(crate) rules: &'r RecoveryRules,
    /// The local one, if the log is tiered.
    pub(crate) log_start: Offset,
    pub(crate) end_offset: Offset,
}

impl Known<'_> {
    /// Returns the state of all producers at the end of the log, and the snapshots to keep. Also makes the transaction
    /// indexes match the log.
    pub(crate) fn load(
        &self,
        start: OpenState,
        transactions: &mut TransactionIndexes,
    ) -> Result<(ProducerStates, BTreeSet<Offset>), ScanError> {
        let mut snapshots = list(self.dir, self.end_offset)?;
        let mut states = None;
        let mut is_any_damaged = false;
        // After the recovery point, a snapshot may have survived while transaction indexes were lost. So an older
        // snapshot is used, and the markers after it are read again.
        let synced = match start.recovery_point {
            _ if start.clean => self.end_offset,
            Some(recovery_point) => recovery_point.max(self.log_start),
            None => self.log_start,
        };
        let synced = synced.max(synced_after_damage(self.dir, !self.quarantines.is_empty()));
        while let Some(offset) = snapshots.range(..=synced).next_back().copied() {
            match read(self.dir, offset, self.rules) {
                Ok(read) => {
                    states = Some(read);
                    break;
                }
                Err(error) => {
                    tracing::warn!(dir = %self.dir.display(), %offset, %error, "producer snapshot removed");
                    is_any_damaged = true;
                    disk::remove_file(&path(self.dir, offset))?;
                    snapshots.remove(&offset);
                }
            }
        }
        let mut states = match states {
            Some(states) => states,
            // Kafka, too, takes a cleanly stopped log without any snapshot for one without producers. Reading the whole
            // log to check that would make the start slow. (A stop that cannot write a snapshot is not clean.)
            None if start.clean && !is_any_damaged => ProducerStates::new(self.end_offset),
            None => ProducerStates::new(self.log_start),
        };
        // After a clean stop there is nothing to read, and everything is synced.
        if !(start.clean && states.end_offset() >= self.end_offset) {
            self.replay(&mut states, transactions)?;
        }
        transactions.base_offsets.retain(|base| {
            let at = self
                .segments
                .binary_search_by_key(base, |segment| segment.base_offset);
            at.is_ok()
        });
        states.advance_to(self.end_offset);
        states.expire(self.rules.earliest, self.rules.producer_id_expiration_ms);
        Ok((states, snapshots))
    }

    /// The content of the snapshot at the end of the segments. If that file is missing or damaged, rebuilds the content from
    /// an earlier one of `snapshots` and the batch headers. Changes no file.
    pub(crate) fn snapshot_at_end(&self, snapshots: &[Offset]) -> Result<Vec<u8>, ScanError> {
        Ok(producer_snapshot::encode(
            &self.states_at(self.end_offset, snapshots)?,
            self.rules.producer_id_expiration_ms,
        ))
    }

    /// The state at `end`, where a segment begins or ends. None of `snapshots` may lie after it.
    pub(crate) fn states_at(&self, end: Offset, snapshots: &[Offset]) -> Result<ProducerStates, ScanError> {
        let mut states = self.newest_states(snapshots, self.log_start)?;
        let from = states.end_offset();
        if from < end {
            let after = self
                .segments
                .partition_point(|segment| segment.base_offset <= from);
            let segments = self.segments.iter().skip(after.saturating_sub(1));
            for segment in segments.take_while(|segment| segment.base_offset < end) {
                self.replay_segment(segment, from, &mut states, &mut Vec::new())?;
            }
        }
        states.advance_to(end);
        Ok(states)
    }

    /// The state in the last valid one of `snapshots` from `start` on, or an empty state at `start`.
    fn newest_states(&self, snapshots: &[Offset], start: Offset) -> io::Result<ProducerStates> {
        for offset in snapshots.iter().rev().take_while(|offset| **offset >= start) {
            match read(self.dir, *offset, self.rules) {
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
        for batch in unwritten.iter().filter_map(|bytes| Batch::only(bytes).ok()) {
            let marker = batch.attributes().is_control().then(|| content(&batch));
            aborted.extend(self.note(batch.header(), marker, &mut states));
        }
        Ok(Some(aborted))
    }

    /// Replays every batch between the end of `states` and the end of the log.
    fn replay(
        &self,
        states: &mut ProducerStates,
        transactions: &mut TransactionIndexes,
    ) -> Result<(), ScanError> {
        let from = states.end_offset();
        let first = self
            .segments
            .partition_point(|segment| segment.base_offset <= from)
            .saturating_sub(1);
        for segment in self.segments.iter().skip(first) {
            let base_offset = segment.base_offset;
            let mut aborted = Vec::new();
            if from < self.end_offset {
                self.replay_segment(segment, from, states, &mut aborted)?;
            }
            // Also removes entries whose markers are no longer in the log.
            let is_there = transactions.base_offsets.contains(&base_offset);
            if planted::is(Bug::TransactionIndexNotRestored) {
                continue;
            }
            let mut from = from;
            if is_there
                && base_offset < from
                && !index_repair::can_restore(self.dir, base_offset, from, &aborted)?
                && let Some(all) = self.aborted_in(base_offset, &[])?
            {
                (from, aborted) = (Offset::ZERO, all);
            }
            if (is_there || !aborted.is_empty())
                && index_repair::restore(self.dir, base_offset, from, &aborted)?
            {
                transactions.base_offsets.insert(base_offset);
            }
        }
        Ok(())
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
        let file = File::open(&FileKind::Log.path(self.dir, base_offset), OpenMode::Read)?;
        let stretches = match self.quarantines.get(&base_offset) {
            Some(quarantine) => quarantine.stretches(segment.size_bytes),
            None => {
                let start = floor_position(self.dir, base_offset, &file, segment.size_bytes, from);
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
        if let Some(valid) = Batch::only(&bytes)
            .ok()
            .filter(|batch| batch.verify_crc().is_ok())
        {
            return Ok(content(&valid));
        }
        // One bit distinguishes a commit from an abort. The index was written when the marker was intact.
        Ok(
            match index_repair::has_marker(self.dir, base_offset, batch.header.last_offset())? {
                true => (Marker::Of(ControlRecordType::Abort), None),
                false => (Marker::Unreadable, None),
            },
        )
    }

    /// Records a batch. Returns the transaction that it aborts, if any.
    fn note(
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
            now: self.rules.now,
            is_transactional: header.attributes().is_transactional(),
            marker: marker.map(|(_, coordinator_epoch)| coordinator_epoch),
        });
        aborted
    }
}

fn path(dir: &Path, offset: Offset) -> std::path::PathBuf {
    FileKind::ProducerSnapshot.path(dir, offset)
}

/// Removes the snapshots after the synced part of the log. This must happen before the replay of a journal moves the
/// recovery point to the end of the log. Otherwise, readers of committed records could get aborted ones:
/// 1. An abort marker is in the journal. Its entry in the transaction index is only in the page cache.
/// 2. The segment is rolled, and the snapshot reaches the disk by chance. Power fails.
/// 3. The start reads the producers from the snapshot, and does not read the marker before it.
pub(super) fn forget_unsynced(dir: &Path, start: &OpenState) -> io::Result<()> {
    if planted::is(Bug::SnapshotBehindReplay) {
        return Ok(());
    }
    let entries = disk::read_dir(dir)?;
    let names = entries.iter().filter_map(|entry| FileName::parse(&entry.name));
    let has_damage = names.clone().any(|name| name.kind == FileKind::Quarantine);
    let segments = names.filter(|name| name.kind == FileKind::Log && name.suffix == Suffix::Live);
    let first = segments
        .map(|name| name.base_offset)
        .min()
        .unwrap_or(Offset::ZERO);
    let synced = synced_after_damage(dir, has_damage).max(start.recovery_point.unwrap_or(Offset::ZERO));
    list(dir, synced.max(start.log_start.unwrap_or(first)).max(first)).map(drop)
}

/// The offset up to which the snapshots of a damaged log count, even if the recovery point is older. A replay from an earlier snapshot
/// would miss the markers in the bad ranges, and would remove them from the transaction index.
fn synced_after_damage(dir: &Path, has_damage: bool) -> Offset {
    match has_damage && !planted::is(Bug::BadRangeReplayed) {
        true => synced_segments::read(dir).ok().flatten().unwrap_or(Offset::ZERO),
        false => Offset::ZERO,
    }
}

/// Offsets that have a snapshot. Snapshots after the end of the log describe lost records, and are removed.
fn list(dir: &Path, end_offset: Offset) -> io::Result<BTreeSet<Offset>> {
    let mut snapshots = BTreeSet::new();
    for entry in disk::read_dir(dir)? {
        match FileName::parse(&entry.name) {
            Some(name) if name.kind == FileKind::ProducerSnapshot && name.suffix == Suffix::Live => {
                if name.base_offset > end_offset {
                    disk::remove_file(&name.in_dir(dir))?;
                } else {
                    snapshots.insert(name.base_offset);
                }
            }
            _ => {}
        }
    }
    Ok(snapshots)
}

fn read(dir: &Path, offset: Offset, rules: &RecoveryRules) -> io::Result<ProducerStates> {
    let bytes = disk::read(&path(dir, offset))?;
    let entries = producer_snapshot::parse(&bytes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(ProducerStates::from_entries(
        offset,
        entries,
        Timestamp(i64::MIN),
        rules.producer_id_expiration_ms,
    ))
}

/// Kind and coordinator epoch of a marker, as far as they are readable.
pub(super) type MarkerContent = (Marker, Option<i32>);

fn content(control: &Batch<'_>) -> MarkerContent {
    (transaction_index::marker(control), coordinator_epoch(control))
}
