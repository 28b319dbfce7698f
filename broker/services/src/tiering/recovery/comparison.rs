//! Compares a replica's log with the manifest. Pure rules.

use tiered::format::Manifest;
use tiered::planted::{self, Bug};
use types::{LeaderEpoch, Offset};

/// The facts of a log that the comparison needs.
pub struct LocalLog<F> {
    pub start: Offset,
    pub end: Offset,
    pub latest_epoch: Option<LeaderEpoch>,
    pub epoch_of: F,
}

impl<F: Fn(Offset) -> Option<LeaderEpoch>> LocalLog<F> {
    /// Whether the log continues the uploaded records. Two logs that have the same epoch at an offset agree up to it.
    pub fn continues(&self, manifest: &Manifest) -> bool {
        if planted::is(Bug::UncleanLeaderKeepsItsLog) {
            return true;
        }
        if self.end < manifest.end {
            return false;
        }
        let Some(last_epoch) = manifest
            .last_epoch()
            .filter(|_| manifest.log_start < manifest.end)
        else {
            return true;
        };
        // Epochs that were rebuilt from the batches begin with the first local segment.
        match (self.epoch_of)(manifest.end.saturating_add(-1)).filter(|_| self.start < manifest.end) {
            Some(epoch) => epoch == last_epoch,
            None => self.latest_epoch.is_none_or(|latest| latest >= last_epoch),
        }
    }

    /// The log start after the log starts over. The replica may know of a DeleteRecords that the manifest lacks. That counts
    /// only if it was about the uploaded records, and not about others at the same offsets.
    pub fn next_start(&self, manifest: &Manifest) -> Offset {
        let mut epochs = manifest.leader_epochs.iter();
        let uploaded = epochs.rfind(|entry| entry.start_offset <= self.start);
        let agrees = uploaded.is_some_and(|entry| (self.epoch_of)(self.start) == Some(entry.epoch));
        match agrees {
            true => self.start.clamp(manifest.log_start, manifest.end),
            false => manifest.log_start,
        }
    }
}

#[cfg(test)]
mod tests {
    use tiered::format::{EpochStart, RandomId, Writer};

    use super::*;

    /// Offsets 10 to 49 are of epoch 1, and 50 to 99 of epoch 3.
    fn manifest() -> Manifest {
        let writer = Writer {
            generation: 0,
            leader_epoch: LeaderEpoch(3),
        };
        let epoch = |(epoch, start)| EpochStart {
            epoch: LeaderEpoch(epoch),
            start_offset: Offset(start),
        };
        Manifest {
            end: Offset(100),
            leader_epochs: [(1, 0), (3, 50)].map(epoch).to_vec(),
            ..Manifest::empty(writer, RandomId(0), Offset(10))
        }
    }

    /// A log with records of one epoch.
    fn log(start: i64, end: i64, epoch: i32) -> LocalLog<impl Fn(Offset) -> Option<LeaderEpoch>> {
        LocalLog {
            start: Offset(start),
            end: Offset(end),
            latest_epoch: Some(LeaderEpoch(epoch)),
            epoch_of: move |_| Some(LeaderEpoch(epoch)),
        }
    }

    /// Breaks in production: an offset has one record in the bucket and another on the disk, or a good tail is erased.
    #[test]
    fn a_log_must_have_the_tiered_end_in_its_epoch() {
        let manifest = manifest();
        assert!(log(60, 100, 3).continues(&manifest));
        assert!(log(120, 130, 4).continues(&manifest));
        assert!(!log(60, 99, 3).continues(&manifest));
        assert!(!log(0, 150, 2).continues(&manifest));
        assert!(!log(120, 130, 2).continues(&manifest));
    }

    /// Breaks in production: a full disk has cost the file of the epochs, and an acknowledged tail is erased.
    #[test]
    fn a_log_without_the_epochs_of_uploaded_records_keeps_its_tail() {
        let rebuilt = |epoch| LocalLog {
            start: Offset(10),
            end: Offset(130),
            latest_epoch: Some(LeaderEpoch(epoch)),
            epoch_of: move |offset| (offset >= Offset(100)).then_some(LeaderEpoch(epoch)),
        };
        assert!(rebuilt(3).continues(&manifest()));
        assert!(!rebuilt(2).continues(&manifest()));
    }

    /// Breaks in production: deleted records return, or the retention of a lost history deletes uploaded records.
    #[test]
    fn only_a_log_start_of_the_same_history_counts() {
        let manifest = manifest();
        assert_eq!(log(0, 40, 1).next_start(&manifest), Offset(10));
        assert_eq!(log(20, 40, 1).next_start(&manifest), Offset(20));
        assert_eq!(log(70, 80, 2).next_start(&manifest), Offset(10));
    }
}
