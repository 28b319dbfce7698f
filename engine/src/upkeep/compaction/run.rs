//! Runs a compaction in rounds, groups and slices. A helper thread does the work; the shard only swaps segments.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::cleaner::{self, Cleaned, Cleaning, Unpublished};
use super::mapping::Mapping;
use super::plan::{Plan, compact_error, new_cleaner, plan_compaction, sources};
use super::swap::{finish_swap, swap_in};
use super::transactions::Transactions;
use super::{CompactError, Compacted, Purging, Sliced, Source};
use crate::log::Log;
use crate::segment::{copy_of, is_shortage, trash};
use crate::upkeep::pace::Pace;
use types::{Offset, Timestamp};

/// Pause before the directory is synced again after a shortage, such as no free descriptor.
const SYNC_AGAIN_AFTER: Duration = Duration::from_millis(100);

impl Log {
    /// Compacts the log if it is due. `None` if it is not due, or if a compaction is already running.
    pub async fn compact(&self, now: Timestamp) -> Result<Option<Compacted>, CompactError> {
        self.compact_with(now, Purging::Allowed, Offset(i64::MAX)).await
    }

    /// [`Log::compact`] for a log with other replicas, which may still need its tombstones and markers. It ends at `below` or earlier.
    pub async fn compact_with(
        &self,
        now: Timestamp,
        purging: Purging,
        below: Offset,
    ) -> Result<Option<Compacted>, CompactError> {
        let plan = {
            let mut state = self.state_mut();
            state.check_online()?;
            if !state.compaction.begin() {
                return Ok(None);
            }
            let plan = plan_compaction(&mut state, now, purging, below);
            plan.map_err(|error| compact_error(&state, state.offsets.log_start(), error))
        };
        let guard = Running(self);
        let Some(plan) = plan? else {
            return Ok(None);
        };
        let compacted = self.compact_rounds(plan, now).await;
        drop(guard);
        match compacted {
            Ok(compacted) => Ok(Some(compacted)),
            Err(error) => Err(self.stopped_by(error, now).await),
        }
    }

    async fn compact_rounds(&self, plan: Plan, now: Timestamp) -> Result<Compacted, CompactError> {
        let mut compacted = Compacted {
            cleaned_to: plan.first_dirty,
            ..Default::default()
        };
        let mut pace = Pace::new(self.config().cleaner_bytes_per_second);
        while compacted.cleaned_to < plan.uncleanable {
            let first_dirty = compacted.cleaned_to;
            let round = self
                .compact_round(plan, first_dirty, now, &mut pace, &mut compacted)
                .await;
            match round {
                Ok(round_end) if round_end > first_dirty => {
                    compacted.rounds += 1;
                    compacted.cleaned_to = round_end;
                    self.state_mut().compaction.note_round(round_end);
                }
                Ok(_) => break, // retention deleted everything that was left to compact
                // Retention deleted a segment during the compaction, which ends here.
                Err(CompactError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => break,
                Err(error) => return Err(error),
            }
        }
        let remaining = sources(&self.state(), plan.uncleanable);
        compacted.segments_after = remaining.len();
        compacted.bytes_after = remaining.iter().map(|source| source.size_bytes).sum();
        Ok(compacted)
    }

    /// Runs one round: maps as many dirty keys as the memory holds, and rewrites all segments. Returns the end of the
    /// round.
    async fn compact_round(
        &self,
        plan: Plan,
        first_dirty: Offset,
        now: Timestamp,
        pace: &mut Pace,
        compacted: &mut Compacted,
    ) -> Result<Offset, CompactError> {
        let (sources, cleaner, end_offset) = {
            let state = self.state();
            state.check_online()?;
            let cleaner = Arc::new(new_cleaner(&state, now, plan.purging));
            (sources(&state, plan.uncleanable), cleaner, state.end_offset())
        };
        // Commit first: the cleaner keeps only the last batch of each producer, which may lie behind the compacted
        // part. If a power cut removed it, the acknowledged batch before it would already be gone, with its sequence.
        if self.commit(end_offset).await.is_err() {
            self.state().check_online()?;
            return Ok(first_dirty); // the log was truncated
        }
        if compacted.rounds == 0 {
            compacted.segments_before = sources.len();
            compacted.bytes_before = sources.iter().map(|source| source.size_bytes).sum();
        }
        let mapping = Mapping::new(cleaner.clone(), sources.clone().into(), first_dirty);
        let map = Arc::new(self.in_slices(mapping, pace).await?.finish());
        let round_end = map.end_offset();
        if round_end <= first_dirty {
            return Ok(round_end);
        }
        let group_bytes = u64::from(self.config().segment_bytes);
        let mut transactions = Transactions::default();
        for group in cleaner::group(&sources, round_end, group_bytes) {
            let cleaning = Cleaning::new(cleaner.clone(), group, map.clone(), transactions);
            let (group, cleaned, known) = self.in_slices(cleaning, pace).await?.finish();
            transactions = known;
            if let Some(cleaned) = cleaned {
                self.exchange(&group, cleaned).await?;
            }
        }
        Ok(round_end)
    }

    /// Runs the job slice by slice, at the log's rate.
    async fn in_slices<J: Sliced>(&self, mut job: J, pace: &mut Pace) -> Result<J, CompactError> {
        loop {
            let slice_bytes = pace.slice_bytes();
            let (back, step) = reactor::background_upkeep(move || {
                let step = job.step(slice_bytes);
                if step.is_err() {
                    job.abandon();
                }
                (job, step)
            })
            .await;
            job = back;
            let step = step.map_err(|error| self.give_up_if_unpublished(error))?;
            if step.is_done {
                return Ok(job);
            }
            pace.spend(step.bytes).await;
            let online = self.state().check_online();
            if let Err(fault) = online {
                reactor::background_upkeep(move || job.abandon()).await;
                return Err(fault.into());
            }
        }
    }

    fn give_up_if_unpublished(&self, error: CompactError) -> CompactError {
        match error {
            CompactError::Io { source, .. } if Unpublished::is_cause_of(&source) => {
                let fault = self.state_mut().fail("compact", copy_of(&source));
                CompactError::Offline(fault)
            }
            error => error,
        }
    }

    async fn exchange(&self, group: &[Source], cleaned: Cleaned) -> Result<(), CompactError> {
        let base_offset = cleaned.segment.base_offset;
        let (swapped, delay_ms) = {
            let state = &mut *self.state_mut();
            state.check_online()?;
            // The id changes in the same step as the records that followers get.
            if let Some(purge) = cleaned.purge {
                state.integrity.flag_files.replace_purge(&state.dir, purge);
            }
            let swapped = swap_in(state, group, cleaned);
            let swapped = swapped.map_err(|error| state.fail("swap compacted segment", error))?;
            (swapped, state.config.file_delete_delay_ms)
        };
        let Some(swapped) = swapped else {
            return Ok(()); // a source is gone, so nothing was swapped
        };
        trash::unlink_later(swapped.discarded, delay_ms);
        let dir = self.dir();
        let synced = loop {
            let dir = dir.clone();
            match reactor::background(move || reactor::disk::sync_dir(&dir)).await {
                Err(error) if is_shortage(&error) => reactor::sleep(SYNC_AGAIN_AFTER).await,
                synced => break synced,
            }
        };
        let mut state = self.state_mut();
        state.check_online()?;
        let finished = synced.and_then(|()| finish_swap(&mut state, base_offset, swapped.segment_id));
        finished.map_err(|error| state.fail("swap compacted segment", error))?;
        Ok(())
    }

    /// Handles a segment that cannot be read to its end. Compaction stops before it from now on and does not retry. The
    /// scrubber checks the segment at once.
    async fn stopped_by(&self, error: CompactError, now: Timestamp) -> CompactError {
        let segment = match &error {
            CompactError::Damaged { segment, .. } | CompactError::Undecodable { segment, .. } => *segment,
            CompactError::Offline(_) | CompactError::Io { .. } => return error,
        };
        self.state_mut().compaction.stop_at(segment);
        if let Err(fault) = self.scrub_segment(segment, now).await {
            return fault.into();
        }
        error
    }
}

/// Allows the next compaction, even if the future of this one is dropped before its end.
struct Running<'a>(&'a Log);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.state_mut().compaction.end();
    }
}
