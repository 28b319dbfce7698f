//! Tracks the data of a log that is not on the disk yet, and the work of the next sync. `commit` and `sync` use this
//! state, which does no I/O and reads no clock.

use std::ops::Range;
use std::path::PathBuf;

use crate::format::{EpochCache, may_epochs_wait};
use crate::planted::{self, Bug};
use crate::segment::{ClosedSync, Taken};
use types::{Offset, Timestamp};

/// The data of a log that is not on the disk yet.
///
/// Invariants: recovery point <= committed <= end; `committed <= wanted` only while a sync is running or about to
/// start.
#[derive(Debug, Default)]
pub(crate) struct FlushState {
    /// Everything below may be acknowledged and read: it is as durable as the topic asks for.
    committed: Offset,
    /// Everything below is in segment files that are on stable storage.
    recovery_point: Offset,
    /// The highest recovery point for which the journal has got a receipt.
    journaled_recovery_point: Offset,
    /// End of the last append that bypassed the journal.
    unjournaled_end: Offset,
    /// The journal has receipts for the appends below this offset, the last one in its write of this sequence.
    receipted: (Offset, u64),
    /// A commit waits for a receipt, or a sync, of the appends that bypassed the journal.
    is_gap_awaited: bool,
    /// Sequence of the journal's write that holds the last entry.
    sequence: u64,
    /// Sequence of the journal's write that holds the last batch. Other entries have no records.
    batch_sequence: Option<u64>,
    /// Sequence of the write that holds the oldest append which no completed sync of the segments covers.
    oldest_sequence: Option<u64>,
    /// Sequence of the write that holds the oldest append since the running sync began.
    oldest_since_sync: Option<u64>,
    truncations: u64,
    /// Highest offset for which a sync was requested.
    wanted: Offset,
    activity: Activity,
    /// When the oldest unsynced batch was appended.
    dirty_since: Option<Timestamp>,
    /// Bounded by the segments rolled during one sync.
    closed: Vec<ClosedSync>,
    derived: Vec<PathBuf>,
    is_directory_dirty: bool,
    are_epochs_dirty: bool,
    /// The epochs have changed, but checkpoints do not write them yet: see [`FlushState::let_epochs_wait`].
    are_epochs_deferred: bool,
    /// The epoch checkpoint may still name an epoch that the log has withdrawn.
    has_withdrawn_epoch: bool,
    /// The epoch checkpoint exists, so it must not fall behind the log.
    has_epoch_file: bool,
    /// The running sync includes the directory.
    is_directory_syncing: bool,
    /// A caller asked for the directory or the epochs, and the running sync does not include them.
    is_asked_again: bool,
    /// The offsets of the active segment when the derived files of a close were written.
    close_prepared: Option<Range<Offset>>,
}

/// The work that has the log's files. No other work begins meanwhile.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
enum Activity {
    #[default]
    Idle,
    /// A sync of this log alone, or its rescue.
    OwnSync,
    /// A sync that ends together with those of other logs.
    Checkpoint,
    /// The files are being truncated, and are read again afterwards.
    Truncation,
}

impl FlushState {
    /// The state of a log whose segments are on stable storage up to `end_offset`.
    pub(crate) fn new(end_offset: Offset) -> Self {
        FlushState {
            committed: end_offset,
            recovery_point: end_offset,
            unjournaled_end: end_offset,
            wanted: end_offset,
            ..Default::default()
        }
    }

    pub(crate) fn committed(&self) -> Offset {
        self.committed
    }

    pub(crate) fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// The recovery point, if it has risen since the last call.
    pub(super) fn take_new_recovery_point(&mut self) -> Option<Offset> {
        let before = std::mem::replace(&mut self.journaled_recovery_point, self.recovery_point);
        (self.recovery_point > before).then_some(self.recovery_point)
    }

    /// Sequence of the journal's write that holds the oldest append which the segments may lack.
    pub(crate) fn oldest_sequence(&self) -> Option<u64> {
        self.oldest_sequence
    }

    pub(crate) fn batch_sequence(&self) -> Option<u64> {
        self.batch_sequence
    }

    /// Some bytes below the end are neither in a journal, nor synced, nor covered by a receipt.
    pub(crate) fn has_gap(&self) -> bool {
        self.unjournaled_end > self.recovery_point.max(self.receipted.0)
            && !planted::is(Bug::JournalGapIgnored)
    }

    /// Records an append that only the segment has.
    pub(super) fn note_unjournaled(&mut self, end_offset: Offset) {
        self.unjournaled_end = end_offset;
    }

    /// Records an append in the journal's write of this sequence.
    pub(super) fn note_journaled(&mut self, sequence: u64) {
        self.batch_sequence = Some(sequence);
        self.note_entry(sequence);
    }

    fn note_entry(&mut self, sequence: u64) {
        self.sequence = sequence;
        self.oldest_sequence.get_or_insert(sequence);
        if self.is_running() {
            self.oldest_since_sync.get_or_insert(sequence);
        }
    }

    /// Records a receipt in the journal that covers all appends below `end_offset`.
    pub(super) fn note_receipt(&mut self, sequence: u64, end_offset: Offset) {
        self.receipted = (end_offset, sequence);
        self.note_entry(sequence);
    }

    pub(crate) fn note_close_prepared(&mut self, active: Range<Offset>) {
        self.close_prepared = Some(active);
    }

    pub(super) fn has_unsynced_close(&self) -> bool {
        self.close_prepared.is_some() && !self.derived.is_empty()
    }

    /// Whether the disk has all files of a close, for an active segment with these offsets.
    pub(crate) fn is_close_synced(&self, active: Range<Offset>) -> bool {
        self.is_clean(active.end) && self.close_prepared == Some(active)
    }

    /// Everything below `up_to` is as durable as the topic asks for.
    pub(super) fn note_committed(&mut self, up_to: Offset) {
        self.committed = self.committed.max(up_to);
    }

    /// The journal no longer has to keep any record of this log.
    pub(crate) fn note_gone(&mut self) {
        self.oldest_sequence = None;
        self.oldest_since_sync = None;
    }

    /// Keeps the counters that outlive a truncation. `before` is the state before it.
    pub(crate) fn note_cut_from(&mut self, before: &FlushState) {
        self.truncations = before.truncations + 1;
        self.sequence = before.sequence;
    }

    /// Makes the next open check all files, because it is unknown how much of them is left.
    pub(crate) fn distrust_files(&mut self) {
        self.recovery_point = Offset::ZERO;
    }

    /// Returns whether the log was idle, so that the caller must run the sync.
    fn start(&mut self) -> bool {
        let was_idle = !self.is_running();
        if was_idle {
            self.activity = Activity::OwnSync;
        }
        was_idle
    }

    /// Keeps everybody away from the files. A sync that is requested meanwhile does not begin.
    pub(crate) fn begin_truncation(&mut self) {
        self.activity = Activity::Truncation;
    }

    /// A truncation or a rescue has ended.
    pub(crate) fn end_exclusive(&mut self) {
        self.activity = Activity::Idle;
    }

    pub(crate) fn is_truncating(&self) -> bool {
        self.activity == Activity::Truncation
    }

    pub(crate) fn epochs_changed(&mut self) {
        self.are_epochs_dirty = true;
    }

    pub(crate) fn epoch_withdrawn(&mut self) {
        self.epochs_changed();
        self.has_withdrawn_epoch = true;
    }

    /// Whether the disk may still have a withdrawn epoch. It has none once the epochs are written and no sync runs.
    pub(crate) fn may_have_withdrawn_epoch(&mut self) -> bool {
        self.has_withdrawn_epoch &= self.are_epochs_dirty || self.is_running();
        self.has_withdrawn_epoch
    }

    pub(crate) fn note_epoch_file(&mut self) {
        self.has_epoch_file = true;
    }

    /// The next sync writes the epoch checkpoint, however small the log is.
    pub(crate) fn require_epoch_file(&mut self) {
        self.note_epoch_file();
        self.epochs_changed();
        self.directory_changed();
    }

    /// There is no epoch checkpoint, and none is needed yet.
    pub(crate) fn defer_epochs(&mut self) {
        self.are_epochs_deferred = true;
    }

    pub(crate) fn directory_changed(&mut self) {
        self.is_directory_dirty = true;
    }

    /// Whether the segment that begins here has its directory entry on the disk. A busy log with small segments rolls
    /// during every sync, so its directory is never clean.
    pub(crate) fn is_named(&self, base_offset: Offset) -> bool {
        !self.is_directory_dirty() || base_offset < self.recovery_point
    }

    /// Whether some directory entries may not be on the disk yet.
    pub(crate) fn is_directory_dirty(&self) -> bool {
        self.is_directory_dirty || self.is_directory_syncing
    }

    pub(crate) fn are_epochs_dirty(&self) -> bool {
        self.are_epochs_dirty
    }

    pub(crate) fn derived_written(&mut self, path: PathBuf) {
        // Each abort writes the same transaction index, which needs only one fsync.
        if !self.derived.contains(&path) {
            self.derived.push(path);
        }
    }

    pub(super) fn segment_closed(&mut self, closed: ClosedSync) {
        self.closed.push(closed);
    }

    /// Whether a sync is due because of the closed segments. Each keeps a descriptor until it is synced.
    pub(super) fn has_many_closed(&self) -> bool {
        /// A guess. Only tiny segments, or timestamps that jump, roll this often between two checkpoints.
        const CLOSED_MAX: usize = 32;
        self.closed.len() >= CLOSED_MAX
    }

    pub(crate) fn note_append(&mut self, now: Timestamp) {
        self.dirty_since.get_or_insert(now);
    }

    pub(crate) fn is_running(&self) -> bool {
        self.activity != Activity::Idle
    }

    pub(super) fn note_checkpoint(&mut self) {
        self.activity = Activity::Checkpoint;
    }

    pub(crate) fn is_in_checkpoint(&self) -> bool {
        self.activity == Activity::Checkpoint
    }

    /// Everything is on the disk, and no sync is running.
    pub(crate) fn is_clean(&self, end_offset: Offset) -> bool {
        self.recovery_point == end_offset
            && !self.is_running()
            && self.closed.is_empty()
            && self.derived.is_empty()
            && !self.is_directory_dirty
            && !self.are_epochs_dirty
    }

    pub(crate) fn is_due(&self, now: Timestamp, flush_ms: i64) -> bool {
        self.dirty_since
            .is_some_and(|since| now.0.saturating_sub(since.0) >= flush_ms)
    }

    /// Makes sure that a sync covers `up_to`. Returns whether the caller must start one.
    pub(super) fn want(&mut self, up_to: Offset, end_offset: Offset) -> bool {
        let wants_files = up_to == end_offset && (self.is_directory_dirty || self.are_epochs_dirty);
        if self.recovery_point >= up_to && !wants_files {
            return false;
        }
        self.wanted = self.wanted.max(up_to);
        self.is_asked_again |= wants_files;
        self.start()
    }

    /// Makes sure that a receipt or a sync closes the gap. Returns whether the caller must start the task for that.
    pub(super) fn want_no_gap(&mut self) -> bool {
        self.is_gap_awaited = true;
        self.start()
    }

    /// Asks for a sync that begins after this call. Returns whether the caller must start it.
    pub(super) fn want_again(&mut self) -> bool {
        self.is_asked_again = true;
        self.start()
    }

    /// Whether somebody waits for more than a receipt.
    pub(super) fn wants_sync(&self) -> bool {
        self.recovery_point < self.wanted || self.is_asked_again
    }

    /// Begins a sync. Returns everything that it must write.
    pub(crate) fn begin(&mut self) -> Taken {
        self.start();
        self.dirty_since = None;
        self.is_asked_again = false;
        self.oldest_since_sync = None;
        self.is_directory_syncing = self.is_directory_dirty;
        let are_epochs_dirty = std::mem::take(&mut self.are_epochs_dirty);
        if are_epochs_dirty {
            self.are_epochs_deferred = false;
            self.note_epoch_file();
        }
        Taken {
            closed: std::mem::take(&mut self.closed),
            derived: std::mem::take(&mut self.derived),
            is_directory_dirty: std::mem::take(&mut self.is_directory_dirty),
            are_epochs_dirty,
        }
    }

    /// A sync stopped early, but nothing is lost: the next one writes the same files. There must be a next one, because
    /// a caller may wait for the directory or the epochs, not only for records.
    pub(super) fn give_back(&mut self, taken: Taken) {
        self.closed.splice(..0, taken.closed);
        self.derived.splice(..0, taken.derived);
        self.is_directory_dirty |= taken.is_directory_dirty;
        self.are_epochs_dirty |= taken.are_epochs_dirty;
        self.is_directory_syncing = false;
        self.is_asked_again = true;
    }

    /// A sync of everything below `target` has succeeded.
    pub(crate) fn finish(&mut self, target: Offset) {
        assert!(target >= self.recovery_point);
        self.is_directory_syncing = false;
        self.recovery_point = target;
        self.note_committed(target);
        self.oldest_sequence = self.oldest_since_sync.take();
    }

    /// Ends a sync. Returns true if no other sync is wanted.
    pub(crate) fn end(&mut self, is_online: bool) -> bool {
        self.is_gap_awaited &= self.has_gap();
        let has_all = !self.wants_sync() && !self.is_gap_awaited;
        let is_done = !is_online || has_all;
        self.activity = if is_done {
            Activity::Idle
        } else {
            Activity::OwnSync
        };
        is_done
    }

    /// Defers writing the epochs of a small log that has only one epoch and no epoch checkpoint. A start without the
    /// file reads the batch headers instead. Once the file exists, it must not fall behind.
    pub(super) fn let_epochs_wait(&mut self, epochs: &EpochCache, log_bytes: u64) {
        if may_epochs_wait(epochs, log_bytes, self.has_epoch_file) {
            self.are_epochs_deferred |= std::mem::take(&mut self.are_epochs_dirty);
        } else {
            self.call_epochs_due(epochs, log_bytes);
        }
    }

    /// Adds deferred epochs to the next sync if they may not wait any longer.
    pub(super) fn call_epochs_due(&mut self, epochs: &EpochCache, log_bytes: u64) {
        if self.are_epochs_deferred && !may_epochs_wait(epochs, log_bytes, self.has_epoch_file) {
            self.are_epochs_deferred = false;
            self.are_epochs_dirty = true;
        }
    }

    /// Sequence of a write of the journal after which the appends below `up_to` are durable. `None` after a gap, which
    /// makes later entries worthless.
    pub(super) fn journaled_by(&self, up_to: Offset) -> Option<u64> {
        let (receipted_end, sequence) = self.receipted;
        if up_to <= receipted_end {
            return Some(sequence);
        }
        (!self.has_gap()).then_some(self.sequence)
    }

    pub(crate) fn truncations(&self) -> u64 {
        self.truncations
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a record behind a large batch is acknowledged from the journal, and no replay can place it.
    #[test]
    fn after_a_batch_that_bypassed_the_journal_commits_wait_for_one_sync() {
        let mut flush = FlushState::new(Offset(0));
        flush.note_unjournaled(Offset(5));
        flush.note_journaled(7);
        assert_eq!(flush.journaled_by(Offset(6)), None);
        let starts = [flush.want(Offset(5), Offset(6)), flush.want(Offset(6), Offset(6))];
        assert_eq!(starts, [true, false]);
        flush.begin();
        flush.finish(Offset(5));
        assert_eq!(flush.journaled_by(Offset(6)), Some(7));
        assert!(!flush.end(true) && flush.is_running(), "offset 5 is still wanted");
    }
}
