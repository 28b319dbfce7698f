//! Checks the segments behind the recovery point, truncates a torn tail, and rebuilds their indexes.

use std::io;

use reactor::{File, OpenMode};

use super::{Purpose, Recovery};
use crate::format::{CheckStart, Damage, DamageAt, EpochCache, ScanError, SegmentIndex, check_source_from};
use crate::planted::{self, Bug};
use crate::segment::{Found, OpenError, is_disk_full, read_until, remove_indexes, write_whole};
use types::{LeaderEpoch, Offset};

impl Recovery {
    /// The position of the batch at `point` in a segment, and the indexes of the batches before it. `None` if neither
    /// the indexes nor the headers lead there.
    pub(super) fn position_of(
        &self,
        segment: &Found,
        file: &File,
        point: Offset,
    ) -> Result<Option<(SegmentIndex, u64)>, OpenError> {
        let found = read_until(
            &self.dir,
            segment.base_offset,
            file,
            segment.size_bytes,
            point,
            self.rules.index_interval_bytes,
        );
        match found {
            Ok(found) => Ok(found),
            Err(ScanError::Damaged(_)) => Ok(None),
            Err(ScanError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
            Err(ScanError::Io(source)) => Err(self.io("read segment", source)),
        }
    }

    /// Checks the segments from the recovery point on, truncates the log at the first damage, and rebuilds the indexes.
    pub(super) fn check_segments(&mut self) -> Result<(SegmentIndex, Offset), OpenError> {
        let recovery_point = self.start.recovery_point.unwrap_or(Offset::ZERO);
        let is_tail_only = self.start.recovery_point.is_some();
        self.trim_before(recovery_point)?;
        let first = self
            .segments
            .partition_point(|segment| segment.base_offset <= recovery_point)
            .saturating_sub(1);
        let mut end_offset = self
            .segments
            .get(first)
            .map_or(Offset::ZERO, |segment| segment.base_offset);
        let mut index = SegmentIndex::new(end_offset);
        let mut leader_epoch = LeaderEpoch::NONE;
        let mut epochs_lie = false;
        let mut at = first;
        while let Some(segment) = self.segments.get(at).cloned() {
            let base_offset = segment.base_offset;
            // Nothing after the recovery point was compacted. There, even a compacted log has no hole between two
            // segments.
            let may_have_holes = self.rules.is_compacted && end_offset < recovery_point;
            let has_hole = at > first && base_offset > end_offset && !may_have_holes;
            if has_hole || base_offset < end_offset {
                let damage = Damage::Gap {
                    expected: end_offset,
                    found: base_offset,
                };
                self.cut(at, DamageAt { position: 0, damage }, end_offset, 0)?;
                break;
            }
            if let Some(next) = self.segments.get(at + 1)
                && self.quarantines.contains_key(&base_offset)
            {
                // This damage is known. Truncating the log here would also remove all later records.
                end_offset = next.base_offset;
                at += 1;
                continue;
            }
            let file = self.open_segment(base_offset, OpenMode::ReadWrite)?;
            let known = if at == first && is_tail_only && recovery_point > base_offset {
                self.position_of(&segment, &file, recovery_point)?
            } else {
                None
            };
            if known.is_some() {
                end_offset = recovery_point;
                leader_epoch = self.epochs.epoch_before(recovery_point).unwrap_or(leader_epoch);
            }
            let (index_before, position) = known.unwrap_or_else(|| (SegmentIndex::new(base_offset), 0));
            file.drop_clean_pages(position);
            let start = CheckStart {
                base_offset,
                next_offset: end_offset,
                leader_epoch,
                index_interval_bytes: self.rules.index_interval_bytes,
            };
            let check = |end| {
                check_source_from(&file, position, end, start, index_before.clone())
                    .map_err(self.failed("check segment"))
            };
            let mut checked = check(segment.size_bytes)?;
            if let Some(suspect) = checked.suspect_position {
                let damage = checked.damage;
                checked = check(suspect)?;
                checked.damage = damage;
            }
            self.report.first_gap = self.report.first_gap.or(checked.first_gap);
            let has_all_batches = self.was_closed_at(at, checked.next_offset);
            if let Some(damage) = checked.damage.as_ref().filter(|_| !has_all_batches)
                && let Some(next) = self.quarantine_if_synced(at, damage)?
            {
                end_offset = next;
                at += 1;
                continue;
            }
            self.report.segments_checked += 1;
            self.report.bytes_checked += segment.size_bytes.saturating_sub(position);
            end_offset = checked.next_offset;
            leader_epoch = checked.leader_epoch;
            for entry in &checked.epochs {
                epochs_lie |= self.contradicts_epochs(entry);
                self.epochs.assign_if_later(entry.epoch, entry.start_offset);
            }
            index = checked.index;
            if let Some(damage) = checked.damage {
                if !has_all_batches && !self.is_padding(at, &file, checked.valid_bytes, end_offset)? {
                    self.cut(at + 1, damage, end_offset, checked.valid_bytes)?;
                }
                if let Some(segment) = self.segments.get_mut(at) {
                    segment.size_bytes = checked.valid_bytes;
                }
            }
            // also releases preallocated blocks
            if !planted::is(Bug::TornTailKept) {
                file.set_len(checked.valid_bytes)
                    .map_err(self.failed("truncate"))?;
            }
            at += 1;
            if self.purpose == Purpose::Replay {
                continue; // the replay syncs everything at once at its end
            }
            // Also without a batch behind the recovery point. The last process may have truncated the segment to there
            // without a sync. A power cut would bring the old records back, in place of those that the journal has next.
            let looks_synced =
                checked.batch_count == 0 && checked.valid_bytes == segment.size_bytes && is_tail_only;
            if !(planted::is(Bug::TruncationNotSyncedAtStart) && looks_synced) {
                file.sync_data_blocking().map_err(self.failed("sync segment"))?;
            }
            if at < self.segments.len() {
                let mut finished = index.clone();
                finished.finish();
                self.save_index(base_offset, &finished)?;
            }
        }
        if epochs_lie {
            tracing::warn!(partition = %self.partition, "leader epochs contradict the batches: rebuilt from the log");
            self.report.epochs_rebuilt = true;
            self.epochs = EpochCache::default();
            self.rebuild_epochs()?;
        }
        Ok((index, end_offset))
    }

    fn save_index(&self, base_offset: Offset, index: &SegmentIndex) -> Result<(), OpenError> {
        for (kind, bytes) in index.files() {
            match write_whole(&self.path(base_offset, kind), &bytes)
                .and_then(|file| file.sync_data_blocking())
            {
                // The log must open on a full disk, because only an open log has retention.
                Err(error) if is_disk_full(&error) => {
                    return remove_indexes(&self.dir, base_offset).map_err(self.failed("remove index"));
                }
                written => written.map_err(self.failed("write index"))?,
            }
        }
        Ok(())
    }
}
