//! Handles the damage that `segments` finds: keeps a copy of it or quarantines it, and removes the segments after it.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};

use super::{Purpose, Recovery, Truncation};
use crate::format::{BULK_BYTES, Damage, DamageAt, FileKind, SCAN_BYTES, ScanError, Window, synced_segments};
use crate::segment::{Found, OpenError, quarantine_now};
use types::Offset;

impl Recovery {
    /// If a segment begins at the recovery point, truncates the previous one to end there. A failed write may have left
    /// a part of a batch. Its truncation was not synced before the log continued in the next segment.
    pub(super) fn trim_before(&mut self, recovery_point: Offset) -> Result<(), OpenError> {
        let next = self
            .segments
            .binary_search_by_key(&recovery_point, |segment| segment.base_offset);
        let Some(before) = next.ok().and_then(|next| next.checked_sub(1)) else {
            return Ok(());
        };
        let Some(segment) = self.segments.get(before).cloned() else {
            return Ok(());
        };
        if self.quarantines.contains_key(&segment.base_offset) {
            return Ok(());
        }
        let file = self.open_segment(segment.base_offset, OpenMode::ReadWrite)?;
        let size_bytes = segment.size_bytes;
        // If the segment was closed shortly before a crash, its indexes may be incomplete.
        let end = match self.position_of(&segment, &file, recovery_point)? {
            Some((_, end)) => Some(end),
            None => end_by_headers(&file, size_bytes, recovery_point).map_err(self.failed("read segment"))?,
        };
        // A compacted segment may end earlier: compaction wrote and synced a new file.
        if let Some(end) = end.filter(|end| *end < size_bytes) {
            tracing::warn!(partition = %self.partition, segment = %segment.base_offset, end, size_bytes,
                "bytes behind the end of a segment truncated");
            file.set_len(end).map_err(self.failed("truncate"))?;
            if let Some(segment) = self.segments.get_mut(before) {
                segment.size_bytes = end;
            }
        } else {
            // A failed sync may have dropped the truncation of the roll, while the cache still shows the right length. The next
            // sync stores that length only if it is set again.
            file.set_len(size_bytes).map_err(self.failed("truncate"))?;
        }
        if self.purpose == Purpose::Replay {
            return Ok(()); // the replay syncs everything at once at its end
        }
        // Also if the length is right. The last process may have truncated the file without a sync. A power cut would
        // bring the bytes back when the recovery point has moved on, and no start would look at them again.
        file.sync_data_blocking().map_err(self.failed("sync segment"))
    }

    /// Whether segment number `at` is the last one, and has only zeros from `position` on, where no synced batch is missing.
    pub(super) fn is_padding(
        &self,
        at: usize,
        file: &File,
        position: u64,
        end_offset: Offset,
    ) -> Result<bool, OpenError> {
        let Some([last]) = self.segments.get(at..) else {
            return Ok(false);
        };
        if self.was_synced(end_offset) {
            return Ok(false);
        }
        let mut window = Window::new(file, last.size_bytes, SCAN_BYTES);
        let mut position = position;
        loop {
            let bytes = window
                .bytes(position, SCAN_BYTES)
                .map_err(self.failed("read segment"))?;
            if bytes.is_empty() || bytes.iter().any(|byte| *byte != 0) {
                return Ok(bytes.is_empty());
            }
            position += bytes.len() as u64;
        }
    }

    fn was_synced(&self, offset: Offset) -> bool {
        Some(offset) < self.start.recovery_point.max(self.synced)
    }

    /// Whether segment number `at` was closed and synced with batches up to `end_offset`. Bytes behind these are no damage: the
    /// sync may be older than the roll that removed them.
    pub(super) fn was_closed_at(&self, at: usize, end_offset: Offset) -> bool {
        let next = self.segments.get(at + 1);
        next.is_some_and(|next| next.base_offset == end_offset) && self.synced >= Some(end_offset)
    }

    /// Removes the quarantine of a segment that a truncation has made the active one. It would hide the next batches.
    /// Does not sync the directory.
    pub(super) fn release_active(&mut self) -> Result<(), OpenError> {
        let Some(active) = self.segments.last().map(|active| active.base_offset) else {
            return Ok(());
        };
        self.quarantines.remove(&active);
        disk::remove_if_present(&self.path(active, FileKind::Quarantine))
            .map_err(self.failed("remove quarantine"))
    }

    /// Quarantines the damage in segment number `at`, if that segment was closed and synced. Then returns the base offset of
    /// the next segment, where the check continues.
    pub(super) fn quarantine_if_synced(
        &mut self,
        at: usize,
        damage: &DamageAt,
    ) -> Result<Option<Offset>, OpenError> {
        let Some([segment, next]) = self.segments.get(at..at + 2) else {
            return Ok(None);
        };
        if self.synced < Some(next.base_offset) {
            return Ok(None);
        }
        let (base_offset, end) = (segment.base_offset, next.base_offset);
        let found = quarantine_now(&self.dir, base_offset, end, segment.size_bytes)
            .map_err(self.failed("verify segment"))?;
        // The scrubber does not check leader epochs.
        if found.is_empty() {
            return Ok(None);
        }
        tracing::error!(partition = %self.partition, segment = %base_offset, ranges = ?found.ranges(), %damage,
            "bytes on the disk are not what was written; the range is quarantined");
        self.quarantines.insert(base_offset, found);
        Ok(Some(end))
    }

    /// Removes the file of the synced segments if the log has become shorter than it says. Otherwise it would vouch for the
    /// next batches at these offsets before they are synced.
    pub(super) fn forget_synced_beyond(&mut self, end_offset: Offset) -> Result<(), OpenError> {
        if self.synced.take_if(|synced| *synced > end_offset).is_none() {
            return Ok(());
        }
        synced_segments::remove(&self.dir)
            .and_then(|()| disk::sync_dir(&self.dir))
            .map_err(self.failed("remove synced segments"))
    }

    /// Removes the segments from number `keep` on, and reports the truncation. `position` is where the last remaining
    /// segment is truncated.
    pub(super) fn cut(
        &mut self,
        keep: usize,
        damage: DamageAt,
        offset: Offset,
        position: u64,
    ) -> Result<(), OpenError> {
        let below_recovery_point = self.was_synced(offset);
        let segment = keep
            .checked_sub(1)
            .and_then(|last| self.segments.get(last))
            .cloned();
        let mut bytes_removed = 0;
        let later: Vec<Found> = self.segments.drain(keep.min(self.segments.len())..).collect();
        for found in later.iter().rev() {
            bytes_removed += found.size_bytes;
            self.report.segments_removed += 1;
            self.remove_segment(found.base_offset, below_recovery_point)?;
        }
        if let Some(segment) = &segment {
            let is_cut = position > 0 || !matches!(damage.damage, Damage::Gap { .. });
            if is_cut {
                bytes_removed += segment.size_bytes.saturating_sub(position);
                if below_recovery_point {
                    self.keep_damaged(segment, offset, position)?;
                }
            }
        }
        let truncation = Truncation {
            offset,
            segment: segment.map_or(offset, |segment| segment.base_offset),
            bytes_removed,
            damage,
            below_recovery_point,
        };
        if below_recovery_point {
            tracing::error!(partition = %self.partition, ?truncation, recovery_point = ?self.start.recovery_point,
                "the disk lost synced records; what was cut off is kept as *.damaged");
        } else {
            tracing::warn!(partition = %self.partition, ?truncation, "unsynced tail truncated");
        }
        self.report.truncation = Some(truncation);
        Ok(())
    }

    pub(super) fn remove_segment(&self, base_offset: Offset, keep: bool) -> Result<(), OpenError> {
        for kind in FileKind::OF_SEGMENT
            .into_iter()
            .chain([FileKind::ProducerSnapshot])
        {
            let path = self.path(base_offset, kind);
            let done = if keep && kind == FileKind::Log {
                disk::rename(&path, &damaged_path(&path))
            } else {
                disk::remove_file(&path)
            };
            if let Some(source) = done.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
                return Err(self.io("remove segment", source));
            }
        }
        Ok(())
    }

    /// Copies the bytes that will be truncated. The cost does not matter: this happens only if the disk lost synced
    /// data.
    fn keep_damaged(&self, segment: &Found, offset: Offset, position: u64) -> Result<(), OpenError> {
        keep_damaged_bytes(
            &self.dir,
            segment.base_offset,
            position..segment.size_bytes,
            offset,
        )
        .map_err(self.failed("keep damaged tail"))
    }

    /// Empties the log, and begins it at `log_start`.
    pub(super) fn begin_at(&mut self, log_start: Offset) -> Result<(), OpenError> {
        let all = std::mem::take(&mut self.segments);
        for segment in all.iter().rev() {
            self.report.segments_removed += 1;
            self.remove_segment(segment.base_offset, segment.size_bytes > 0)?;
        }
        if all.iter().any(|segment| segment.size_bytes > 0) {
            tracing::error!(partition = %self.partition, %log_start,
                "the log start lies behind the end of the log; its segments are kept as *.damaged");
        }
        let path = self.path(log_start, FileKind::Log);
        File::open(&path, OpenMode::Create)
            .and_then(|file| file.set_len(0))
            .map_err(self.failed("create segment"))?;
        self.segments.push(Found {
            base_offset: log_start,
            size_bytes: 0,
        });
        Ok(())
    }
}

/// Copies these bytes of a segment, as far as its file has them, into `<offset>.log.damaged`. Blocking.
pub(crate) fn keep_damaged_bytes(
    dir: &Path,
    base_offset: Offset,
    bytes: Range<u64>,
    offset: Offset,
) -> io::Result<()> {
    let path = |offset| FileKind::Log.path(dir, offset);
    let from = File::open(&path(base_offset), OpenMode::Read)?;
    let to = File::open(&damaged_path(&path(offset)), OpenMode::Create)?;
    let mut window = Window::new(&from, bytes.end.min(from.len()?), BULK_BYTES);
    let mut at = bytes.start;
    loop {
        let piece = window.bytes(at, BULK_BYTES)?;
        if piece.is_empty() {
            return to.sync_data_blocking();
        }
        to.write_all_at(piece, at - bytes.start)?;
        at += piece.len() as u64;
    }
}

/// Position behind the batch that ends at offset `point`, found in the batch headers. `None`: no batch ends there.
fn end_by_headers(file: &File, size_bytes: u64, point: Offset) -> io::Result<Option<u64>> {
    let mut window = Window::new(file, size_bytes, SCAN_BYTES);
    match window.find(0, |batch| batch.header.next_offset() >= point) {
        Ok(found) => Ok(found
            .filter(|batch| batch.header.next_offset() == point)
            .map(|batch| batch.end())),
        Err(ScanError::Damaged(_)) => Ok(None),
        Err(ScanError::Io(error)) => Err(error),
    }
}

fn damaged_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".damaged");
    PathBuf::from(name)
}
