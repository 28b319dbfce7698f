//! The first offset of each leader epoch. Truncation and fencing use this list.
//!
//! Invariant: epochs and first offsets both grow from entry to entry.

use super::checkpoint::{CheckpointError, encode_lines, parse_lines};
use crate::thresholds::{self, Guarded};
use types::{LeaderEpoch, Offset};

/// An epoch and the offset of its first record.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    pub epoch: LeaderEpoch,
    pub start_offset: Offset,
}

/// The epochs of one log, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EpochCache {
    entries: Vec<EpochEntry>,
}

/// Version of the checkpoint file.
const VERSION: i32 = 0;

impl EpochCache {
    /// [Assigns](EpochCache::assign) the entries in their order.
    pub(crate) fn of(entries: &[EpochEntry]) -> EpochCache {
        let mut cache = EpochCache::default();
        for entry in entries {
            cache.assign(entry.epoch, entry.start_offset);
        }
        cache
    }

    pub fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    pub fn latest(&self) -> Option<EpochEntry> {
        self.entries.last().copied()
    }

    pub fn earliest(&self) -> Option<EpochEntry> {
        self.entries.first().copied()
    }

    /// Records that `epoch` begins at `start_offset`. Returns whether the list changed. Entries that contradict it are
    /// removed: their epochs have no records, or their records were truncated.
    pub fn assign(&mut self, epoch: LeaderEpoch, start_offset: Offset) -> bool {
        if !epoch.is_some() || !start_offset.is_some() {
            return false;
        }
        if let Some(last) = self.entries.last()
            && last.epoch == epoch
            && last.start_offset <= start_offset
        {
            return false;
        }
        while let Some(last) = self.entries.last() {
            if last.epoch < epoch && last.start_offset < start_offset {
                break;
            }
            self.entries.pop();
        }
        self.entries.push(EpochEntry { epoch, start_offset });
        true
    }

    /// Like [`EpochCache::assign`], but ignores an epoch that is not above the latest one.
    pub(crate) fn assign_if_later(&mut self, epoch: LeaderEpoch, start_offset: Offset) {
        if self.latest().is_none_or(|latest| epoch > latest.epoch) {
            self.assign(epoch, start_offset);
        }
    }

    /// The epoch in which the record at `offset` was written.
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.start_offset <= offset);
        self.entries.get(after.checked_sub(1)?).map(|entry| entry.epoch)
    }

    /// The epoch of the last record before an offset.
    pub(crate) fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.start_offset < offset);
        self.entries.get(after.checked_sub(1)?).map(|entry| entry.epoch)
    }

    /// Kafka's OffsetForLeaderEpoch: the greatest epoch at or below the requested one, and its end offset.
    ///
    /// `None` stands for Kafka's (-1, -1): the epoch is unknown, or the request names none.
    pub fn end_offset_of(&self, epoch: LeaderEpoch, log_end: Offset) -> Option<(LeaderEpoch, Offset)> {
        if !epoch.is_some() {
            return None;
        }
        if self.latest().is_some_and(|latest| latest.epoch == epoch) {
            return Some((epoch, log_end));
        }
        let after = self.entries.partition_point(|entry| entry.epoch <= epoch);
        let higher = self.entries.get(after)?;
        match after.checked_sub(1).and_then(|floor| self.entries.get(floor)) {
            Some(floor) => Some((floor.epoch, higher.start_offset)),
            // Older than every epoch in the list: its records are deleted, and the reader may continue at our first
            // offset.
            None => Some((epoch, higher.start_offset)),
        }
    }

    /// Removes epochs that begin at or after the end of the log. Returns whether the list changed.
    pub fn truncate_from_end(&mut self, log_end: Offset) -> bool {
        let before = self.entries.len();
        self.entries.retain(|entry| entry.start_offset < log_end);
        before != self.entries.len()
    }

    /// Removes epochs whose records are all deleted. The first epoch that remains then begins at `log_start`. Returns
    /// whether the list changed.
    pub fn truncate_from_start(&mut self, log_start: Offset) -> bool {
        let after = self
            .entries
            .partition_point(|entry| entry.start_offset <= log_start);
        let Some(first) = after.checked_sub(1) else {
            return false;
        };
        self.entries.drain(..first);
        let old_start = std::mem::replace(&mut self.entries[0].start_offset, log_start);
        first > 0 || old_start != log_start
    }

    /// Content of `leader-epoch-checkpoint`.
    pub fn encode(&self) -> Vec<u8> {
        let line = |entry: &EpochEntry| format!("{} {}", entry.epoch, entry.start_offset);
        encode_lines(VERSION, self.entries.iter().map(line))
    }

    pub fn parse(bytes: &[u8]) -> Result<EpochCache, CheckpointError> {
        let entries = parse_lines(bytes, VERSION, |line| {
            let (epoch, offset) = line.split_once(' ')?;
            let (epoch, start_offset) = (LeaderEpoch(epoch.parse().ok()?), Offset(offset.parse().ok()?));
            (epoch.is_some() && start_offset.is_some()).then_some(EpochEntry { epoch, start_offset })
        })?;
        Ok(EpochCache::of(&entries))
    }

    /// The offset at which `epoch` or the next later one begins. Without any, `log_end`.
    pub(crate) fn start_of(&self, epoch: LeaderEpoch, log_end: Offset) -> Offset {
        let first = self.entries.iter().find(|entry| entry.epoch >= epoch);
        first.map_or(log_end, |entry| entry.start_offset)
    }
}

/// Size up to which a log needs no epoch checkpoint: a start reads all its headers in less than a ms. One more file for
/// each of 1,000 logs took 50 ms of processor time in their first checkpoint. It took a second if as many files had
/// just been deleted: ext4 skips inodes that were in use in the last five seconds one by one.
const EPOCHS_READ_BYTES: u64 = 1 << 20;
const EPOCHS_READ_BYTES_SIMULATED: u64 = 2 << 10;

/// Whether a start can read the epochs of a log from a few headers, without an epoch checkpoint.
pub(crate) fn may_epochs_wait(epochs: &EpochCache, log_bytes: u64, has_file: bool) -> bool {
    if has_file || epochs.entries().len() > 1 {
        return false;
    }
    let is_small = log_bytes < thresholds::pick(EPOCHS_READ_BYTES, EPOCHS_READ_BYTES_SIMULATED);
    if !is_small {
        thresholds::reached(Guarded::EpochsOfLargeLog);
    }
    is_small
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache(entries: &[(i32, i64)]) -> EpochCache {
        let mut cache = EpochCache::default();
        for &(epoch, offset) in entries {
            cache.assign(LeaderEpoch(epoch), Offset(offset));
        }
        cache
    }

    fn end(cache: &EpochCache, epoch: i32) -> Option<(i32, i64)> {
        cache
            .end_offset_of(LeaderEpoch(epoch), Offset(100))
            .map(|(epoch, offset)| (epoch.0, offset.0))
    }

    #[test]
    fn end_offsets_are_kafkas() {
        // A follower truncates to this offset. Too high: it keeps records that the leader never had. Too low: it loses
        // records.
        let epochs = cache(&[(2, 0), (5, 40), (7, 60)]);
        assert_eq!(end(&epochs, 7), Some((7, 100)));
        assert_eq!(end(&epochs, 6), Some((5, 60)));
        assert_eq!(end(&epochs, 5), Some((5, 60)));
        assert_eq!(end(&epochs, 2), Some((2, 40)));
        assert_eq!(end(&epochs, 1), Some((1, 0)));
        assert_eq!(end(&epochs, 8), None);
        assert_eq!(end(&epochs, -1), None);
        assert_eq!(end(&EpochCache::default(), 0), None);
    }

    #[test]
    fn an_epoch_without_records_gives_way() {
        let mut epochs = cache(&[(1, 0), (2, 10)]);
        assert!(epochs.assign(LeaderEpoch(3), Offset(10)));
        assert_eq!(epochs, cache(&[(1, 0), (3, 10)]));
        assert!(!epochs.assign(LeaderEpoch(3), Offset(12)));
        assert!(!epochs.assign(LeaderEpoch(-1), Offset(12)));
    }

    #[test]
    fn truncation_keeps_what_still_has_records() {
        let mut epochs = cache(&[(1, 0), (2, 10), (3, 20)]);
        assert!(epochs.truncate_from_end(Offset(20)));
        assert!(!epochs.truncate_from_end(Offset(20)));
        assert!(epochs.truncate_from_start(Offset(15)));
        assert_eq!(epochs, cache(&[(2, 15)]));
        assert!(!epochs.truncate_from_start(Offset(15)));
        assert_eq!(epochs.epoch_of(Offset(14)), None);
        assert_eq!(epochs.epoch_of(Offset(99)), Some(LeaderEpoch(2)));
    }

    #[test]
    fn the_file_is_kafkas() {
        let epochs = cache(&[(0, 0), (3, 17)]);
        assert_eq!(epochs.encode(), b"0\n2\n0 0\n3 17\n");
        assert_eq!(EpochCache::parse(&epochs.encode()), Ok(epochs));
        assert!(EpochCache::parse(b"0\n1\n3\n").is_err());
        assert!(EpochCache::parse(b"0\n1\n-3 4\n").is_err());
    }
}
