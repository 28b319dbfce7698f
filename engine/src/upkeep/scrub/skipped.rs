//! Reads the producers and the aborted transactions again when a bad range that recovery has skipped is valid again.
//!
//! Timeline of the loss otherwise: recovery replays a segment whose bad range hides an abort marker. A patch brings the range back. The
//! producer's next transaction commits, and the aborted records count as committed.
//!
//! The segment keeps its flag file until all derived files are right, so a crash repeats the work.

use std::io;
use std::ops::Bound::{Excluded, Unbounded};

use reactor::disk;

use crate::format::{FileKind, ScanError};
use crate::log::{Log, State};
use crate::planted::{self, Bug};
use crate::producers::{ProducerScan, Replay};
use crate::segment::Verification;
use types::Offset;

impl Log {
    /// Replays the closed segments from the verified one on, on a helper thread. `None` if that one has nothing new to read.
    pub(super) async fn replay_closed(&self, job: &Verification) -> Option<Result<Replay, ScanError>> {
        let (base_offset, found) = (job.base_offset, &job.quarantine);
        let truncations = {
            let state = self.state();
            let is_unchanged = state.segments.quarantines().get(&base_offset) == Some(found);
            let is_skipped = state.integrity.flag_files.skipped().contains(&base_offset);
            if !is_skipped || is_unchanged || planted::is(Bug::SkippedRangeNotReplayed) {
                return None;
            }
            state.flush.truncations()
        };
        let mut replay = None::<Replay>;
        loop {
            let (mut scan, end, snapshots, expiration_ms) = {
                let state = self.state();
                if state.flush.is_truncating() || state.flush.truncations() != truncations {
                    return Some(Err(io::Error::other("the log was truncated meanwhile").into()));
                }
                let end = state.segments.active.base_offset;
                if let Some(replay) = replay.take_if(|replay| replay.states.end_offset() >= end) {
                    return Some(Ok(replay));
                }
                let snapshots = Vec::from_iter(state.snapshots.up_to(base_offset));
                let expiration_ms = state.config.producer_id_expiration_ms;
                (
                    ProducerScan::of(&state.segments, end),
                    end,
                    snapshots,
                    expiration_ms,
                )
            };
            match found.is_empty() {
                true => scan.quarantines.remove(&base_offset),
                false => scan.quarantines.insert(base_offset, found.clone()),
            };
            let step = reactor::background(move || {
                let mut replay = match replay {
                    Some(replay) => replay,
                    None => Replay::from(scan.states_at(base_offset, &snapshots)?),
                };
                replay.read_closed(&scan, end, expiration_ms).map(|()| replay)
            });
            match step.await {
                Ok(further) => replay = Some(further),
                Err(error) => return Some(Err(error)),
            }
        }
    }

    /// Removes the other snapshots between these offsets, which were written from the wrong state, and then the flag files of the segments
    /// that are `complete`.
    pub(super) async fn end_replay(&self, from: Offset, to: Offset, complete: Vec<Offset>) -> io::Result<()> {
        self.next_sync().await; // it may be writing such a snapshot
        let dir = {
            let state = &mut *self.state_mut();
            state.check_online().map_err(io::Error::other)?;
            let is_wrong = |offset: &Offset| *offset > from && state.segments.get(*offset).is_none();
            for offset in Vec::from_iter(state.snapshots.up_to(to).filter(is_wrong)) {
                disk::remove_if_present(&FileKind::ProducerSnapshot.path(&state.dir, offset))?;
                state.snapshots.remove_aid(offset);
            }
            state.dir.clone()
        };
        reactor::background(move || disk::sync_dir(&dir)).await?;
        let state = &mut *self.state_mut();
        for base_offset in complete {
            state
                .integrity
                .flag_files
                .note_skipped(&state.dir, base_offset, false);
        }
        Ok(())
    }
}

impl State {
    /// Replays the active segment on the shard, so that no append lies between that and the new state. Returns the segments from
    /// `base_offset` on whose batches were all readable.
    pub(super) fn adopt_replay(
        &mut self,
        base_offset: Offset,
        mut replay: Replay,
    ) -> Result<Vec<Offset>, ScanError> {
        let scan = ProducerScan::of(&self.segments, Offset(i64::MAX));
        replay.read_active(&scan, self.tail().unwritten(usize::MAX))?;
        let mut complete = Vec::new();
        for segment in &replay.segments {
            match segment.is_complete {
                true => complete.push(segment.base_offset),
                false => self
                    .integrity
                    .flag_files
                    .note_skipped(&self.dir, segment.base_offset, true),
            }
            self.transactions
                .replace(&self.dir, segment.base_offset, &segment.aborted)?;
        }
        let later = self.segments.closed().range((Excluded(base_offset), Unbounded));
        for boundary in later
            .map(|(base_offset, _)| *base_offset)
            .chain([self.segments.active.base_offset])
        {
            self.snapshots.add(boundary);
        }
        replay.states.advance_to(self.end_offset());
        replay.states.replicated_to(self.offsets.high_watermark());
        self.producers = replay.states;
        Ok(complete)
    }
}
