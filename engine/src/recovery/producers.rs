//! Restores the producer state at start, from the newest valid snapshot and the headers of the batches after it.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use reactor::disk;

use super::{OpenState, Recovery};
use crate::format::{FileKind, FileName, ScanError, Suffix, live_files, synced_segments};
use crate::planted::{self, Bug};
use crate::producers::{ProducerScan, ProducerStates, read_snapshot};
use types::Offset;

impl Recovery {
    /// Returns the state of all producers at the end of the log, and the snapshots to keep. Also makes the transaction
    /// indexes match the log.
    pub(super) fn load_producers(
        &mut self,
        log_start: Offset,
        end_offset: Offset,
    ) -> Result<(ProducerStates, BTreeSet<Offset>), ScanError> {
        let start = self.start;
        let mut snapshots = list(&self.dir, end_offset)?;
        let mut states = None;
        let mut is_any_damaged = false;
        // After the recovery point, a snapshot may have survived while transaction indexes were lost. So an older
        // snapshot is used, and the markers after it are read again.
        let synced = match start.recovery_point {
            _ if start.clean => end_offset,
            Some(recovery_point) => recovery_point.max(log_start),
            None => log_start,
        };
        let synced = synced.max(synced_after_damage(&self.dir, !self.quarantines.is_empty()));
        while let Some(offset) = snapshots.range(..=synced).next_back().copied() {
            match read_snapshot(&self.dir, offset) {
                Ok(read) => {
                    states = Some(read);
                    break;
                }
                Err(error) => {
                    tracing::warn!(dir = %self.dir.display(), %offset, %error, "producer snapshot removed");
                    is_any_damaged = true;
                    disk::remove_file(&FileKind::ProducerSnapshot.path(&self.dir, offset))?;
                    snapshots.remove(&offset);
                }
            }
        }
        let mut states = match states {
            Some(states) => states,
            // Kafka, too, takes a cleanly stopped log without any snapshot for one without producers. Reading the whole
            // log to check that would make the start slow. (A stop that cannot write a snapshot is not clean.)
            None if start.clean && !is_any_damaged => ProducerStates::new(end_offset),
            None => ProducerStates::new(log_start),
        };
        // After a clean stop there is nothing to read, and everything is synced.
        if !(start.clean && states.end_offset() >= end_offset) {
            let scan = ProducerScan {
                dir: self.dir.as_path().into(),
                segments: self.segments.clone(),
                quarantines: self.quarantines.clone(),
                now: self.rules.now,
            };
            for base_offset in scan.replay(end_offset, &mut states, &mut self.transactions)? {
                self.flag_files.note_skipped(&self.dir, base_offset, true);
            }
        }
        let find = |base| self.segments.binary_search_by_key(&base, |one| one.base_offset);
        self.transactions.retain(|base| find(base).is_ok());
        for gone in self
            .flag_files
            .skipped()
            .clone()
            .into_iter()
            .filter(|base| *base >= end_offset || find(*base).is_err())
        {
            self.flag_files.note_skipped(&self.dir, gone, false);
        }
        states.advance_to(end_offset);
        states.expire(self.rules.earliest, self.rules.producer_id_expiration_ms);
        Ok((states, snapshots))
    }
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
    for offset in live_files(dir, FileKind::ProducerSnapshot)? {
        if offset > end_offset {
            disk::remove_file(&FileKind::ProducerSnapshot.path(dir, offset))?;
        } else {
            snapshots.insert(offset);
        }
    }
    Ok(snapshots)
}
