//! Checks the bytes of a segment batch by batch: how many of them are valid, and which offsets and epochs they hold.
//!
//! Pure. Recovery runs it over files, fuzz tests over slices.

use super::damage::{Damage, DamageAt};
use super::offset_index::OffsetIndex;
use super::segment_index::SegmentIndex;
use super::time_index::TimeIndex;
use super::window::{BULK_BYTES, ByteSource, ScanError, Window};
use crate::batch::BatchHeader;
use crate::format::partition::epoch_cache::EpochEntry;
use crate::planted::{self, Bug};
use types::{LeaderEpoch, Offset};

/// State of the log at the start of a segment.
#[derive(Copy, Clone, Debug)]
pub struct CheckStart {
    pub base_offset: Offset,
    /// End of the previous segment. No batch may begin below it.
    pub next_offset: Offset,
    /// Epoch of the last batch before the segment.
    pub leader_epoch: LeaderEpoch,
    pub index_interval_bytes: u32,
}

/// The valid part of a segment.
#[derive(Debug)]
pub struct CheckedSegment {
    pub valid_bytes: u64,
    pub batch_count: u64,
    /// Offset after the last valid batch, or the offset where the check began.
    pub next_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    /// Epochs that begin in this segment, in order.
    pub epochs: Vec<EpochEntry>,
    /// The damage that ends the valid part. `None` if the whole segment is valid.
    pub damage: Option<DamageAt>,
    pub(crate) index: SegmentIndex,
    /// The first offset that is missing between two valid batches.
    pub(crate) first_gap: Option<Offset>,
    /// Position of the last valid batch, if it may be the cause of the damage. No checksum covers the base offset and the leader
    /// epoch. If a flipped bit raises one of them, it is the next batch that seems to fall.
    pub(crate) suspect_position: Option<u64>,
}

impl CheckedSegment {
    /// The indexes of the valid part, as their files would hold them.
    pub fn indexes(&self) -> (&OffsetIndex, &TimeIndex) {
        (&self.index.offsets, &self.index.times)
    }
}

/// Checks a whole segment held in memory.
pub fn check_segment(bytes: &[u8], start: CheckStart) -> CheckedSegment {
    let index = || SegmentIndex::new(start.base_offset);
    // Reading a slice cannot fail.
    check_source_from(bytes, 0, bytes.len() as u64, start, index())
        .unwrap_or_else(|_| Check::new(start, 0, index()).checked)
}

/// Checks the first `size_bytes` of a source from `position` on, where a batch begins. `index` covers the batches before it. Only a
/// failed read is an error; damage is part of the result.
pub(crate) fn check_source_from<S: ByteSource + ?Sized>(
    source: &S,
    position: u64,
    size_bytes: u64,
    start: CheckStart,
    index: SegmentIndex,
) -> std::io::Result<CheckedSegment> {
    let mut window = Window::new(source, size_bytes, BULK_BYTES);
    let mut check = Check::new(start, position, index);
    loop {
        match check.next(&mut window) {
            Ok(true) => {}
            Ok(false) => return Ok(check.checked),
            Err(ScanError::Damaged(damage)) => return Ok(check.end_with(damage)),
            Err(ScanError::Io(error)) => return Err(error),
        }
    }
}

struct Check {
    start: CheckStart,
    checked: CheckedSegment,
    /// Position of the last batch, if a gap precedes it.
    behind_gap: Option<u64>,
    /// Position of the last batch, if it begins an epoch.
    epoch_start: Option<u64>,
}

impl Check {
    fn new(start: CheckStart, valid_bytes: u64, index: SegmentIndex) -> Self {
        Check {
            start,
            checked: CheckedSegment {
                valid_bytes,
                batch_count: 0,
                next_offset: start.next_offset.max(start.base_offset),
                leader_epoch: start.leader_epoch,
                epochs: Vec::new(),
                damage: None,
                index,
                first_gap: None,
                suspect_position: None,
            },
            behind_gap: None,
            epoch_start: None,
        }
    }

    /// Checks the batch behind the valid part, and adds it. Returns `false` at the end of the segment.
    fn next<S: ByteSource + ?Sized>(&mut self, window: &mut Window<'_, S>) -> Result<bool, ScanError> {
        let (position, checked) = (self.checked.valid_bytes, &mut self.checked);
        let Some(batch) = window.header(position)? else {
            return Ok(false);
        };
        let header = &batch.header;
        batch.check_offsets(self.start.base_offset, checked.next_offset)?;
        check_header(header, checked.leader_epoch).map_err(|damage| damage.at(position))?;
        let stored = header.crc();
        let (computed, found_bytes) = window.crc_of(&batch)?;
        if found_bytes < batch.size_bytes {
            return Err(ScanError::Io(std::io::ErrorKind::UnexpectedEof.into()));
        }
        if computed != stored && !planted::is(Bug::CrcSkippedInRecovery) {
            return Err(Damage::Crc { stored, computed }.at(position).into());
        }

        checked.index.push_batch(self.start.index_interval_bytes, &batch);
        self.behind_gap = (header.base_offset() > checked.next_offset).then_some(position);
        checked.first_gap = checked.first_gap.or(self.behind_gap.map(|_| checked.next_offset));
        let (epoch, start_offset) = (header.leader_epoch(), header.base_offset());
        let begins_epoch = epoch.is_some() && epoch > checked.leader_epoch;
        self.epoch_start = begins_epoch.then_some(position);
        if begins_epoch {
            checked.leader_epoch = epoch;
            checked.epochs.push(EpochEntry { epoch, start_offset });
        }
        checked.next_offset = header.next_offset();
        checked.valid_bytes = batch.end();
        checked.batch_count += 1;
        Ok(true)
    }

    /// The epoch before the latest one that the check has seen.
    fn epoch_before_last(&self) -> LeaderEpoch {
        let earlier = self.checked.epochs.iter().rev().nth(1);
        earlier
            .map_or(self.start.leader_epoch, |entry| entry.epoch)
            .max(LeaderEpoch(0))
    }

    fn end_with(mut self, damage: DamageAt) -> CheckedSegment {
        self.checked.suspect_position = match damage.damage {
            Damage::OffsetFalls { .. } => self.behind_gap,
            Damage::EpochFalls { found, .. } if found >= self.epoch_before_last() => self.epoch_start,
            _ => None,
        };
        self.checked.damage = Some(damage);
        self.checked
    }
}

/// Checks the record count and the leader epoch. The previous batch has the epoch `expected`.
fn check_header(header: &BatchHeader, expected: LeaderEpoch) -> Result<(), Damage> {
    let (found, last_offset_delta) = (header.record_count(), header.last_offset_delta());
    // Compaction removes records but keeps the offset range of their batch. So a batch has at most one record per
    // offset.
    if found < 0 || i64::from(found) > i64::from(last_offset_delta) + 1 {
        return Err(Damage::RecordCount {
            last_offset_delta,
            found,
        });
    }
    let found = header.leader_epoch();
    if found != LeaderEpoch::NONE && found < expected {
        return Err(Damage::EpochFalls { expected, found });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::{BatchBuilder, assign};
    use types::Timestamp;

    fn batch(base: i64, records: i32, epoch: i32) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Offset(base)).leader_epoch(LeaderEpoch(epoch));
        for _ in 0..records {
            builder.append(Timestamp(base + 1000), Some(b"key"), Some(b"value"));
        }
        builder.build().unwrap().to_vec()
    }

    fn start(base: i64) -> CheckStart {
        CheckStart {
            base_offset: Offset(base),
            next_offset: Offset(base),
            leader_epoch: LeaderEpoch(0),
            index_interval_bytes: 250,
        }
    }

    #[test]
    fn a_whole_segment_is_valid_and_indexed() {
        let mut log = Vec::new();
        for i in 0..10 {
            log.extend_from_slice(&batch(100 + i * 3, 3, (i / 5) as i32));
        }
        let checked = check_segment(&log, start(100));
        assert_eq!(checked.damage, None);
        assert_eq!(checked.valid_bytes, log.len() as u64);
        assert_eq!((checked.next_offset, checked.batch_count), (Offset(130), 10));
        assert_eq!(
            checked.epochs,
            [EpochEntry {
                epoch: LeaderEpoch(1),
                start_offset: Offset(115)
            }]
        );
        let batches_per_entry = 250 / (log.len() / 10) + 1;
        assert_eq!(checked.indexes().0.len(), 9 / batches_per_entry);
        assert_eq!(
            checked.indexes().1.last().map(|entry| entry.timestamp),
            Some(Timestamp(1127))
        );
    }

    #[test]
    fn every_damaged_byte_of_the_last_batch_cuts_it() {
        // The last batch was not acknowledged, so it may be lost, but half of it must never stay. Offset and epoch lie
        // outside the CRC. A flipped bit that raises them looks like the effect of compaction or of an election.
        let first = batch(0, 2, 0);
        let last = batch(2, 2, 0);
        for at in 0..last.len() {
            let mut log = first.clone();
            log.extend_from_slice(&last);
            log[first.len() + at] ^= 0xff;
            let checked = check_segment(&log, start(0));
            let moves_forward = checked.damage.is_none();
            assert_eq!(
                moves_forward,
                matches!(at, 5..8 | 13..16),
                "byte {at}: {:?}",
                checked.damage
            );
            if !moves_forward {
                assert_eq!(checked.valid_bytes, first.len() as u64, "byte {at}");
                assert_eq!(checked.next_offset, Offset(2));
            }
        }
        for cut in 0..last.len() {
            let log = [&first, &last[..cut]].concat();
            let checked = check_segment(&log, start(0));
            assert_eq!(
                (checked.valid_bytes, checked.damage.is_some()),
                (first.len() as u64, cut > 0)
            );
        }
    }

    #[test]
    fn batches_larger_than_the_window_are_checked_to_their_end() {
        let mut builder = BatchBuilder::new(Offset(0));
        builder.append(Timestamp(1), None, Some(&vec![7; 3 * BULK_BYTES]));
        let mut log = builder.build().unwrap().to_vec();
        assert_eq!(check_segment(&log, start(0)).damage, None);
        *log.last_mut().unwrap() ^= 1;
        let found = check_segment(&log, start(0)).damage.unwrap();
        assert!(matches!((found.position, found.damage), (0, Damage::Crc { .. })));
    }

    #[test]
    fn offsets_and_epochs_only_grow() {
        let mut falls = [batch(0, 2, 3), batch(2, 2, 3)].concat();
        let second = falls.len() / 2;
        let mut damage = |base: i32, epoch| {
            assign(&mut falls[second..], Offset(base.into()), LeaderEpoch(epoch));
            check_segment(&falls, start(0)).damage.map(|at| at.damage)
        };
        assert!(matches!(damage(1, 3), Some(Damage::OffsetFalls { .. })));
        assert!(matches!(damage(2, 2), Some(Damage::EpochFalls { .. })));
        assert!(matches!(damage(i32::MAX, 3), Some(Damage::OffsetRange { .. })));
        assert_eq!(check_segment(&[0; 4096], start(0)).valid_bytes, 0);
    }
}
