//! Loads the leader epochs of a log from their checkpoint, or rebuilds them from the batches.

use std::io;

use reactor::{File, OpenMode, disk};

use super::Recovery;
use crate::batch::BatchHeader;
use crate::format::{
    EpochCache, EpochEntry, FileKind, LEADER_EPOCH_CHECKPOINT, SCAN_BYTES, ScanError, Window, may_epochs_wait,
};
use crate::segment::{OpenError, last_batch_before, write_epochs};
use types::{LeaderEpoch, Offset};

impl Recovery {
    pub(super) fn read_epochs(&mut self) -> Result<(), OpenError> {
        let parsed = match disk::read(&self.dir.join(LEADER_EPOCH_CHECKPOINT)) {
            Ok(bytes) => EpochCache::parse(&bytes).map_err(|error| error.to_string()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.has_epoch_file = false;
                Err("missing".to_owned())
            }
            Err(source) => return Err(self.io("read leader epochs", source)),
        };
        // every batch has an epoch, so an empty file has lost them
        let parsed = parsed.and_then(|epochs| match epochs.entries().is_empty() {
            true => Err("empty".to_owned()),
            false => Ok(epochs),
        });
        match parsed {
            Ok(epochs) => {
                self.epochs = epochs.clone();
                self.epochs_on_disk = epochs;
                if self.are_epochs_outdated() {
                    tracing::warn!(partition = %self.partition, "leader epochs are outdated: completed from the log");
                    self.rebuild_epochs()?;
                }
            }
            Err(_) if self.segments.iter().all(|segment| segment.size_bytes == 0) => {}
            Err(reason) => {
                if self.has_epoch_file {
                    tracing::warn!(partition = %self.partition, reason, "leader epochs rebuilt from the log");
                }
                self.report.epochs_rebuilt = true;
                self.rebuild_epochs()?;
            }
        }
        Ok(())
    }

    /// Whether the checkpoint lacks the epoch of the last batches before the recovery point. It takes two batches, because no
    /// checksum covers their epochs. A log that adopted a flipped bit would reject the appends of the real epoch.
    fn are_epochs_outdated(&self) -> bool {
        let latest = self.epochs.latest().map(|latest| latest.epoch);
        let unknown_before = |offset| {
            let batch = self.batch_before(offset)?;
            (Some(batch.leader_epoch()) > latest).then(|| batch.base_offset())
        };
        let last = self.start.recovery_point.and_then(unknown_before);
        last.and_then(unknown_before).is_some()
    }

    /// The last readable batch that begins before `offset`. Damage is left to the check of the segments, and to the scrubber.
    fn batch_before(&self, offset: Offset) -> Option<BatchHeader> {
        (self.segments.iter().rev())
            .filter(|segment| segment.base_offset < offset)
            .find_map(|segment| {
                let file = File::open(&self.path(segment.base_offset, FileKind::Log), OpenMode::Read).ok()?;
                last_batch_before(&self.dir, segment.base_offset, &file, segment.size_bytes, offset)
            })
    }

    /// Whether the checkpoint assigns another epoch to the batch that begins the epoch `found`. The checkpoint has no
    /// checksum. If it is only older than the log, it does not have the epoch, and this is no contradiction.
    pub(super) fn contradicts_epochs(&self, found: &EpochEntry) -> bool {
        let is_known = self
            .epochs
            .latest()
            .is_some_and(|latest| found.epoch <= latest.epoch);
        let is_deleted = self
            .start
            .log_start
            .is_some_and(|log_start| found.start_offset < log_start);
        is_known && !is_deleted && self.epochs.epoch_of(found.start_offset) != Some(found.epoch)
    }

    /// Adds the epochs after the latest known one, from the batch headers of all segments.
    ///
    /// If the epoch falls after a synced batch, one of the two has a flipped bit. The lower epoch counts for both, so that the
    /// log keeps its later epochs and accepts appends. The scrubber then finds a batch that contradicts the result.
    pub(super) fn rebuild_epochs(&mut self) -> Result<(), OpenError> {
        let mut previous: Option<(LeaderEpoch, Offset)> = None;
        for segment in &self.segments {
            let file = self.open_segment(segment.base_offset, OpenMode::Read)?;
            let mut window = Window::new(&file, segment.size_bytes, SCAN_BYTES);
            let mut position = 0;
            loop {
                let batch = match window.header(position) {
                    Ok(Some(batch)) => batch,
                    Ok(None) => break,
                    // the check of the segments decides about this damage
                    Err(ScanError::Damaged(_)) => break,
                    Err(ScanError::Io(source)) => return Err(self.io("read segment", source)),
                };
                let (epoch, offset) = (batch.header.leader_epoch(), batch.header.base_offset());
                if let Some((claimed, start)) = previous.replace((epoch, offset)) {
                    let is_limit = epoch.is_some() && Some(start) < self.start.recovery_point;
                    let confirmed = if is_limit { claimed.min(epoch) } else { claimed };
                    self.epochs.assign_if_later(confirmed, start);
                }
                position = batch.end();
            }
        }
        if let Some((epoch, start)) = previous {
            self.epochs.assign_if_later(epoch, start);
        }
        Ok(())
    }

    /// Whether the latest epoch is known only from the last batch, which is synced. It may be a flipped bit.
    pub(super) fn is_latest_epoch_unconfirmed(&self, end_offset: Offset) -> bool {
        let last_batch = || self.batch_before(end_offset).map(|batch| batch.base_offset());
        self.report.epochs_rebuilt
            && self.start.recovery_point == Some(end_offset)
            && last_batch() == self.epochs.latest().map(|latest| latest.start_offset)
    }

    /// Whether the log still needs no epoch file: it never had one, and is small.
    pub(super) fn may_do_without_epochs(&self) -> bool {
        let log_bytes = self.segments.iter().map(|segment| segment.size_bytes).sum();
        may_epochs_wait(&self.epochs, log_bytes, self.has_epoch_file)
    }

    pub(super) fn save_epochs(&mut self, log_start: Offset, end_offset: Offset) -> Result<(), OpenError> {
        self.epochs.truncate_from_end(end_offset);
        self.epochs.truncate_from_start(log_start);
        let is_stale = self.epochs != self.epochs_on_disk || self.report.epochs_rebuilt;
        if is_stale && !self.may_do_without_epochs() {
            // a full disk must not prevent the start: the log is readable without this file
            write_epochs(&self.dir.join(LEADER_EPOCH_CHECKPOINT), &self.epochs.encode())
                .map_err(self.failed("write leader epochs"))?;
            self.has_epoch_file = true;
        }
        Ok(())
    }
}
