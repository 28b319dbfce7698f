//! A log's knowledge of its own damage, for the replica that repairs it from the leader.
//!
//! A log that another replica can repair has two further checks. Each can misjudge a log from Kafka or from an earlier release, and
//! only another replica can tell:
//! - Offsets that are missing at the end of a segment are lost. For a log that was compacted at some time, see `super::seamless`.
//! - The leader epoch of a batch is the one that `leader-epoch-checkpoint` names. No checksum covers either.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use reactor::{File, OpenMode, disk};

use super::handle::Log;
use super::state::State;
use crate::batch::BatchBuilder;
use crate::format::{Damage, DamageAt, FileKind, Quarantine};
use crate::planted::{self, Bug};
use crate::recovery::{FlagFiles, HAS_GAPS, REFETCH, SEAMLESS_FROM, TORN};
use crate::segment::FailedCheck;
use types::{LeaderEpoch, Offset, Timestamp};

/// A segment that was verified within this time is not verified again for a failed read. So a reader that fails again and again keeps the
/// disk busy only for a part of the time.
const VERIFIED_FOR_MS: i64 = 10_000;

#[derive(Debug)]
pub(crate) struct Integrity {
    pub(crate) is_replicated: bool,
    pub(super) flag_files: FlagFiles,
    /// A repair needs the log, so the scrubber gives way.
    pub(crate) is_scrub_paused: bool,
    /// Recovery has read the producers and the aborted transactions around a bad range. They may lack what that range had.
    pub(crate) has_skipped_damage: bool,
    pub(super) failed_check: FailedCheck,
    /// An offset at which a read has failed. Its segment is verified next.
    pub(crate) suspect: Option<Offset>,
    /// The first batch whose leader epoch differs from the log's epochs.
    false_epoch: Option<Offset>,
    /// The id of the active segment, and when it was verified.
    pub(crate) active_verified: Option<(u64, Timestamp)>,
}

impl Integrity {
    pub(super) fn new(flag_files: FlagFiles, has_skipped_damage: bool) -> Integrity {
        Integrity {
            is_replicated: false,
            flag_files,
            is_scrub_paused: false,
            has_skipped_damage,
            failed_check: FailedCheck::default(),
            suspect: None,
            false_epoch: None,
            active_verified: None,
        }
    }
}

/// Damage inside a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The bytes of these offsets are invalid, and quarantined.
    BadRange(Range<Offset>),
    /// A segment ends before these offsets, and the next one begins behind them.
    Gap(Range<Offset>),
    /// The batch at this offset and the log's epochs contradict each other. The records are readable.
    FalseEpoch(Offset),
}

impl Flaw {
    pub fn offsets(&self) -> Range<Offset> {
        match self {
            Flaw::BadRange(offsets) | Flaw::Gap(offsets) => offsets.clone(),
            Flaw::FalseEpoch(offset) => *offset..offset.next(),
        }
    }
}

impl Log {
    /// Whether another replica can repair this log: see the module's documentation.
    pub fn set_replicated(&self, is_replicated: bool) {
        self.inner.state.borrow_mut().integrity.is_replicated = is_replicated;
    }

    pub fn is_replicated(&self) -> bool {
        self.inner.state.borrow().integrity.is_replicated
    }

    /// The first known damage in records that are not deleted.
    pub fn first_flaw(&self) -> Option<Flaw> {
        let state = self.inner.state.borrow();
        let bad_range = state.first_bad_range().map(|(_, range)| match range.is_gap() {
            true => Flaw::Gap(range.first_offset..range.next_offset),
            false => Flaw::BadRange(range.first_offset..range.next_offset),
        });
        bad_range.or(state.false_epoch().map(Flaw::FalseEpoch))
    }

    /// The offset of [`Flaw::FalseEpoch`]. Unlike the other flaws, it is in no file.
    pub fn false_epoch(&self) -> Option<Offset> {
        self.inner.state.borrow().false_epoch()
    }

    /// Restores [`Log::false_epoch`] from before the log was closed. Its repair would otherwise find an intact log.
    pub fn restore_false_epoch(&self, offset: Option<Offset>) {
        self.inner.state.borrow_mut().restore_false_epoch(offset);
    }

    /// Asks for a verification of the segment that has `offset`, unless it was verified a moment ago. See [`Log::verify_suspect`].
    pub fn suspect(&self, offset: Offset) {
        self.inner.state.borrow_mut().suspect(offset);
    }

    pub fn has_suspect(&self) -> bool {
        self.inner.state.borrow().integrity.suspect.is_some()
    }

    /// A leader's batch has an earlier epoch than the last record of this log, although the leader sees no divergence.
    pub fn doubt_latest_epoch(&self) {
        let mut state = self.inner.state.borrow_mut();
        let start = state.epochs.latest().map(|latest| latest.start_offset);
        if let Some(start) = start.filter(|start| *start < state.end_offset) {
            let start = start.max(state.local_start);
            state.note_false_epoch(start);
        }
    }

    /// While paused, [`Log::scrub`] ends at its next step. At its limited rate it could keep a repair waiting for hours.
    pub fn set_scrub_paused(&self, is_paused: bool) {
        self.inner.state.borrow_mut().integrity.is_scrub_paused = is_paused;
    }

    /// When the active segment was created or last verified. `NONE`: not since the log was opened.
    pub fn active_checked(&self) -> Timestamp {
        self.inner.state.borrow().active.checked
    }

    /// Restores [`Log::active_checked`] from before the log was closed. So opening an idle log does not make it due for the scrubber.
    pub fn set_active_checked(&self, checked: Timestamp) {
        self.inner.state.borrow_mut().active.checked = checked;
    }

    /// Whether a gap in the offsets would be damage.
    pub fn expects_no_gaps(&self) -> bool {
        self.inner.state.borrow().expects_no_gaps()
    }

    /// Stops treating gaps in the offsets as damage. Call it if the other replicas have the same gaps:
    /// compaction left them before the topic's policy changed.
    pub fn accept_gaps(&self) {
        self.inner.state.borrow_mut().accept_gaps();
    }

    /// A batch without records, which a follower stores in place of offsets that no replica can read. So its log has no gap, and begins
    /// each leader epoch where this one does. The batch ends early if another epoch begins within `lost`.
    pub fn empty_batch(&self, lost: Range<Offset>) -> Option<Bytes> {
        let state = self.inner.state.borrow();
        let mut starts = state.epochs.entries().iter().map(|entry| entry.start_offset);
        let end = starts
            .find(|start| *start > lost.start)
            .map_or(lost.end, |start| start.min(lost.end));
        let batch = BatchBuilder::new(lost.start)
            .leader_epoch(state.epochs.epoch_of(lost.start).unwrap_or(LeaderEpoch::NONE))
            .last_offset(end.saturating_add(-1));
        batch.build().ok().map(Bytes::from)
    }

    /// The leader epoch of the last record before `offset`.
    pub fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.inner.state.borrow().epochs.epoch_before(offset)
    }

    /// `None` if the log has no record. The log's latest epoch may be a later one without records.
    pub fn last_record_epoch(&self) -> Option<LeaderEpoch> {
        self.epoch_before(self.end_offset())
    }

    /// The base offset of the segment that has `offset`. A truncation there reads none of its bytes.
    pub fn segment_start(&self, offset: Offset) -> Offset {
        self.inner.state.borrow().floor_segment(offset)
    }
}

impl State {
    pub(crate) fn expects_no_gaps(&self) -> bool {
        let was_compacted = self
            .compaction
            .cleaned_to
            .is_some_and(|cleaned| cleaned > self.local_start);
        self.integrity.is_replicated
            && !(self.config.cleanup_policy.compact || was_compacted || self.integrity.flag_files.has_gaps)
            && !planted::is(Bug::GapsNotChecked)
    }

    /// Fails if a read would skip the offsets from `from` to the end of this closed segment, which has no batch for them.
    pub(super) fn check_gap(&self, base_offset: Offset, from: Offset) -> Result<(), DamageAt> {
        let found = self.end_of_closed(base_offset);
        if from >= found || !(self.expects_no_gaps() || self.is_seamless_at(found)) {
            return Ok(());
        }
        Err(DamageAt {
            position: self.readable_bytes(base_offset),
            damage: Damage::Gap {
                expected: from,
                found,
            },
        })
    }

    pub(crate) fn accept_gaps(&mut self) {
        self.note_gaps();
        let mut ranges = self.quarantines.values().flat_map(Quarantine::ranges);
        if let Some(last) = ranges.rfind(|range| range.is_gap()).copied() {
            self.accept_gap_before(last.next_offset);
            self.compaction.stop = None;
        }
        self.quarantines.retain(|_, quarantine| {
            *quarantine = quarantine.without_gap();
            !quarantine.is_empty()
        });
    }

    pub(super) fn suspect(&mut self, offset: Offset) {
        let verified = self.verified(self.floor_segment(offset));
        let is_due =
            !verified.is_some() || State::now().0.abs_diff(verified.0) >= VERIFIED_FOR_MS.unsigned_abs();
        if is_due {
            self.integrity.suspect.get_or_insert(offset);
        }
    }

    /// When the segment was last verified. `NONE`: not since the log was opened.
    pub(super) fn verified(&self, base_offset: Offset) -> Timestamp {
        match (self.closed.get(&base_offset), self.integrity.active_verified) {
            (Some(segment), _) => segment.verified,
            (None, Some((id, verified))) if id == self.active.segment.id => verified,
            (None, _) => Timestamp::NONE,
        }
    }

    pub(super) fn false_epoch(&self) -> Option<Offset> {
        self.integrity
            .false_epoch
            .filter(|offset| *offset >= self.local_start)
    }

    /// Keeps a finding from before the log was loaded again, unless its batch was truncated.
    pub(super) fn restore_false_epoch(&mut self, offset: Option<Offset>) {
        self.integrity.false_epoch = offset.filter(|offset| *offset < self.end_offset);
    }

    pub(crate) fn note_false_epoch(&mut self, offset: Offset) {
        if self.false_epoch().is_none_or(|known| offset < known) {
            tracing::error!(partition = %self.partition, %offset, "the leader epoch of a batch contradicts the log's epochs");
            self.integrity.false_epoch = Some(offset);
        }
    }

    /// Takes a replicated log offline if the file of one of its segments has vanished. Opening it again finds what is lost.
    pub(crate) fn fail_if_vanished(&mut self, segment_id: u64) {
        let path = (self.closed.values().chain([&self.active.segment]))
            .find(|segment| segment.id == segment_id)
            .map(|segment| segment.path(&self.dir, FileKind::Log));
        let is_changing = self.flush.is_truncating() || !self.is_in_service();
        if self.integrity.is_replicated && !is_changing && path.is_some_and(|path| !disk::exists(&path)) {
            self.fail("verify segment", io::ErrorKind::NotFound.into());
        }
    }
}

impl Log {
    /// Whether recovery has truncated bytes that may have been acknowledged records, and the replica was not in sync since.
    pub fn is_torn(&self) -> bool {
        self.inner.state.borrow().integrity.flag_files.is_torn
    }

    pub fn set_torn(&self, is_torn: bool) {
        let mut state = self.inner.state.borrow_mut();
        if std::mem::replace(&mut state.integrity.flag_files.is_torn, is_torn) != is_torn {
            state.set_note(TORN, is_torn);
        }
    }

    /// Offsets that the log lacks or has wrong, although neither its end nor a quarantine shows that.
    pub fn pending_refetch(&self) -> Option<Range<Offset>> {
        self.inner.state.borrow().integrity.flag_files.refetch.clone()
    }

    /// The change is on stable storage when the future resolves, unless the disk refuses it.
    pub async fn set_pending_refetch(&self, offsets: Option<Range<Offset>>) {
        let dir = {
            let mut state = self.inner.state.borrow_mut();
            let before = std::mem::replace(&mut state.integrity.flag_files.refetch, offsets.clone());
            if before == offsets {
                return;
            }
            for (offsets, exists) in [(offsets, true), (before, false)] {
                if let Some(Range { start, end }) = offsets {
                    state.set_note(&format!("{REFETCH}{start}-{end}"), exists);
                }
            }
            state.dir.clone()
        };
        if let Err(error) = reactor::background(move || disk::sync_dir(&dir)).await {
            self.inner.state.borrow_mut().refuse("sync directory", error);
        }
    }
}

impl State {
    pub(super) fn note_gaps(&mut self) {
        self.integrity.flag_files.has_gaps = true;
        self.set_note(HAS_GAPS, true);
    }

    pub(super) fn note_seamless_from(&mut self, from: Offset) {
        self.set_note(&format!("{SEAMLESS_FROM}{from}"), true);
        if let Some(before) = self.integrity.flag_files.seamless_from.replace(from) {
            self.set_note(&format!("{SEAMLESS_FROM}{before}"), false);
        }
    }

    /// Does not sync the directory. A note that cannot be written holds until the log closes.
    fn set_note(&self, name: &str, exists: bool) {
        let path = self.dir.join(name);
        let done = match exists {
            true => File::open(&path, OpenMode::Create).map(drop),
            false => disk::remove_file(&path),
        };
        if let Some(error) = done.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            tracing::warn!(path = %path.display(), %error, "cannot change a note about damage");
        }
    }
}
