//! Scrubbing: verifies segments that are rarely read, to find disk errors while other replicas still have the records.
//!
//! Every closed and synced segment is verified once per period, batch by batch. So is the active one of a replicated log.
//! An active segment with damage is closed. The work runs on a helper thread, at a limited byte rate. After an unclean start, the
//! state of the old segments is unknown, so they are verified first. A segment in which a read fails is verified at once.
//!
//! | found | decision |
//! |---|---|
//! | a batch fails its CRC or does not fit between its neighbours | read it from the disk again; if valid, keep it |
//! | it fails again | quarantine the bytes up to the next valid batch |
//! | the disk cannot read the bytes | the same |
//! | a quarantined range is valid | lift the quarantine; if recovery has skipped the range, read it first (see `skipped`) |
//!
//! If the second read succeeds, the fault was in memory and not on the disk.
//!
//! Some fields lie outside a batch's CRC. Length and base offset are checked against the neighbours. For the leader
//! epoch, and for offsets that are missing at the end of a segment, see `log::integrity`.
//!
//! Quarantined ranges are never served. A read of their offsets returns `ReadError::Damaged`, which names the
//! offset where the log continues. All other records stay readable. A file beside the segment stores the
//! ranges (`format::Quarantine`), and is removed with it. Compaction stops before such a segment, because it does not
//! know the keys in the bad range. Retention removes the segment like any other. A replica fetches the range again
//! from its leader (see `patch`). If no replica has it, only its transaction markers are rebuilt (see `lost_markers`).

pub(super) mod lost_markers;
pub(super) mod patch;
mod skipped;

use std::io;

use reactor::disk;

use super::pace::Pace;
use crate::format::{BadRange, DamageAt, FileKind, FileName, Quarantine, Suffix};
use crate::log::{DiskFault, Log, State};
use crate::planted::{self, Bug};
use crate::segment::{Verification, save_quarantine};
use types::{Offset, Timestamp};

/// How often segments are verified, and how fast.
#[derive(Copy, Clone, Debug, PartialEq)]
pub struct ScrubRules {
    /// Time before a verified segment is verified again.
    pub interval_ms: i64,
    /// If not positive, as fast as the disk reads.
    pub bytes_per_second: f64,
}

/// The result of a scrub.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct Scrubbed {
    pub segments: u64,
    pub batches: u64,
    pub bytes: u64,
    /// Bad ranges that were not known before.
    pub ranges_found: u64,
    /// Known bad ranges that are valid again.
    pub ranges_lifted: u64,
}

impl Log {
    /// Verifies the segments that are due, oldest first. Fails if the log is closed or goes offline meanwhile.
    pub async fn scrub(&self, now: Timestamp, rules: ScrubRules) -> Result<Scrubbed, DiskFault> {
        let mut scrubbed = Scrubbed::default();
        let mut pace = Pace::new(rules.bytes_per_second);
        let mut from = Offset::ZERO;
        loop {
            let due = {
                let state = self.state();
                state.check_online()?;
                next_to_scrub(&state, from, now, rules.interval_ms, self.active_checked())
            };
            let Some(base_offset) = due.filter(|_| !self.is_paused(&pace)) else {
                return Ok(scrubbed);
            };
            from = base_offset.next();
            self.scrub_one(base_offset, now, &mut pace, &mut scrubbed).await?;
        }
    }

    /// Verifies one segment now, even if it is not due.
    pub(super) async fn scrub_segment(
        &self,
        base_offset: Offset,
        now: Timestamp,
    ) -> Result<Scrubbed, DiskFault> {
        let (mut scrubbed, mut pace) = (Scrubbed::default(), Pace::new(f64::INFINITY));
        self.scrub_one(base_offset, now, &mut pace, &mut scrubbed).await?;
        Ok(scrubbed)
    }

    /// Verifies the segment in which a read has failed, or that [`Log::suspect`] has named.
    pub async fn verify_suspect(&self, now: Timestamp) -> Result<Scrubbed, DiskFault> {
        let suspect = self.state().integrity.suspect();
        let Some(offset) = suspect else {
            return Ok(Scrubbed::default());
        };
        let scrubbed = self.verify_at(offset, now).await;
        self.state_mut().integrity.clear_suspect();
        scrubbed
    }

    /// Verifies the segment that has `offset` now, unless that offset is quarantined already.
    pub async fn verify_at(&self, offset: Offset, now: Timestamp) -> Result<Scrubbed, DiskFault> {
        let is_known = |range: &BadRange| (range.first_offset..range.next_offset).contains(&offset);
        if self.bad_ranges().iter().any(is_known) {
            return Ok(Scrubbed::default());
        }
        self.scrub_segment(self.segment_start(offset), now).await
    }

    async fn scrub_one(
        &self,
        base_offset: Offset,
        now: Timestamp,
        pace: &mut Pace,
        scrubbed: &mut Scrubbed,
    ) -> Result<(), DiskFault> {
        // Only a closed segment has a quarantine. So an active one with damage is closed, and verified once more.
        for _ in 0..2 {
            let job = scrub_job(&self.state(), base_offset);
            let Some((segment_id, job)) = job else { break };
            let was_active = self.state().segments.active.id == segment_id;
            let Some(job) = verify(self, job, pace).await? else {
                if !self.is_paused(pace) {
                    not_verified(&mut self.state_mut(), base_offset, segment_id, now);
                }
                break;
            };
            scrubbed.segments += 1;
            scrubbed.batches += job.batches;
            scrubbed.bytes += job.size_bytes;
            if !was_active {
                let (found, lifted) = self.judge(segment_id, job, now).await?;
                scrubbed.ranges_found += found;
                scrubbed.ranges_lifted += lifted;
                break;
            }
            if !self.close_if_damaged(segment_id, &job, now).await? {
                break;
            }
        }
        Ok(())
    }

    /// A verification at full speed is part of a repair, and goes on.
    fn is_paused(&self, pace: &Pace) -> bool {
        pace.is_limited() && self.state().integrity.is_scrub_paused()
    }

    /// Applies the verification of a segment that was active. Returns whether it has damage, and is closed and synced now.
    async fn close_if_damaged(
        &self,
        segment_id: u64,
        job: &Verification,
        now: Timestamp,
    ) -> Result<bool, DiskFault> {
        let is_active = {
            let mut state = self.state_mut();
            if !state.segments.has(job.base_offset, segment_id) {
                return Ok(false);
            }
            if state.segments.active.id == segment_id {
                note_verified(&mut state, job.base_offset, segment_id, now);
            }
            state.integrity.note_active_checked(now);
            if let Some(offset) = job.false_epoch {
                state.note_false_epoch(offset);
            }
            if job.quarantine.is_empty() {
                return Ok(false);
            }
            state.segments.active.id == segment_id
        };
        if is_active {
            self.roll(now).await?;
        }
        self.sync().await.map(|()| true)
    }

    /// The known bad ranges of the log.
    pub fn bad_ranges(&self) -> Vec<BadRange> {
        let state = self.state();
        let ranges = state.segments.quarantines().values();
        ranges.flat_map(Quarantine::ranges).copied().collect()
    }

    /// Applies the result of a verification, and stores it.
    async fn judge(
        &self,
        segment_id: u64,
        mut job: Verification,
        now: Timestamp,
    ) -> Result<(u64, u64), DiskFault> {
        let base_offset = job.base_offset;
        let needs_replay = {
            let mut state = self.state_mut();
            state.check_online()?;
            if !note_verified(&mut state, base_offset, segment_id, now) {
                return Ok((0, 0));
            }
            if let Some(offset) = job.false_epoch {
                state.note_false_epoch(offset);
            }
            if state.expects_no_gaps() {
                match job.has_inner_gap {
                    true => state.accept_gaps(),
                    false => job.quarantine_gap(),
                }
            } else if state.is_seamless_at(job.end) {
                job.quarantine_gap();
            }
            state.note_segment_end(base_offset, job.next_offset == job.end);
            state.needs_replay(base_offset, &job.quarantine)
        };
        let replay = match needs_replay {
            true => Some(self.replay_closed(base_offset, &job.quarantine).await),
            false => None,
        };
        let (path, counts, found, adopted) = {
            let mut state = self.state_mut();
            state.check_online()?;
            if !state.segments.has(base_offset, segment_id) {
                return Ok((0, 0));
            }
            let adopted = replay.map(|replay| state.adopt_replay(base_offset, replay?));
            let Ok(adopted) = adopted.transpose().inspect_err(|error| {
                tracing::warn!(partition = %state.partition, segment = %base_offset, %error, "cannot read the producers again; the quarantine stays");
            }) else {
                return Ok((0, 0));
            };
            let found = job.quarantine;
            let known = state.segments.replace_quarantine(base_offset, found.clone());
            if known == found && adopted.is_none() {
                return Ok((0, 0));
            }
            log_changes(&state.partition, base_offset, &known, &found, job.first_damage);
            let counts = (missing(&found, &known), missing(&known, &found));
            // Bytes that were read ahead may still have the damage. They belong to the open file, which this closes.
            let closed_bytes = state
                .segments
                .closed()
                .get(&base_offset)
                .map(|segment| segment.size_bytes);
            if let Some(size_bytes) = closed_bytes.filter(|_| counts.1 > 0) {
                state.segments.note_rewritten(base_offset, size_bytes);
            }
            if found.is_empty() {
                state.compaction.resume(base_offset..=base_offset);
            }
            let name = FileName::new(base_offset, FileKind::Quarantine, Suffix::Live);
            (name.in_dir(&state.dir), counts, found.without_gap(), adopted)
        };
        let written = async {
            if let Some(adopted) = adopted {
                self.end_replay(adopted).await?;
            }
            let path = path.clone();
            reactor::background_upkeep(move || save_quarantine(&path, &found)).await
        };
        if let Err(error) = written.await {
            // The quarantine is in effect. After a restart, the scrubber finds the range again.
            tracing::warn!(path = %path.display(), %error, "quarantine not written");
        }
        if !self.state().segments.has(base_offset, segment_id) {
            let _ = disk::remove_file(&path);
        }
        Ok(counts)
    }
}

/// Runs a job to its end. `None` if its segment was removed or cannot be opened, or if the scrubber is paused.
async fn verify(log: &Log, job: Verification, pace: &mut Pace) -> Result<Option<Verification>, DiskFault> {
    let mut job = job;
    loop {
        let slice_bytes = pace.slice_bytes();
        let (back, step) = reactor::background_upkeep(move || {
            let step = job.step(slice_bytes);
            (job, step)
        })
        .await;
        job = back;
        log.state().check_online()?;
        match step {
            Ok(step) if step.is_done => return Ok(Some(job)),
            Ok(_) if log.is_paused(pace) => return Ok(None),
            Ok(step) => pace.spend(step.bytes).await,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                tracing::warn!(log = %job.log.display(), %error, "segment not verified");
                return Ok(None);
            }
        }
    }
}

/// Number of ranges in `these` that are not in `those`.
fn missing(these: &Quarantine, those: &Quarantine) -> u64 {
    let missing = these
        .ranges()
        .iter()
        .filter(|range| !those.ranges().contains(range));
    missing.count() as u64
}

/// The base offset of the first segment from `from` on that is due.
fn next_to_scrub(
    state: &State,
    from: Offset,
    now: Timestamp,
    interval_ms: i64,
    checked: Timestamp,
) -> Option<Offset> {
    let is_due = |verified: Timestamp| !verified.is_some() || now.0.saturating_sub(verified.0) >= interval_ms;
    let synced = state.flush.recovery_point();
    let closed = state
        .segments
        .closed()
        .range(from..)
        .find(|(base_offset, segment)| {
            // A compacted segment is verified once it has its final name.
            let is_in_place = segment.suffix == Suffix::Live;
            is_due(segment.verified) && is_in_place && state.segments.end_of(**base_offset) <= synced
        });
    // A busy log closes its active segment before that is due, so the scrubber reads those bytes only once.
    let active = state.segments.active.base_offset;
    let is_active_due = state.integrity.is_replicated() && is_due(checked);
    let active = (is_active_due && active >= from).then_some(active);
    closed.map(|(base_offset, _)| *base_offset).or(active)
}

/// The id of the segment, and the job that verifies the batches in its file.
fn scrub_job(state: &State, base_offset: Offset) -> Option<(u64, Verification)> {
    let segment = state.segments.get(base_offset)?;
    let unwritten = state
        .tail()
        .first_unwritten_offset()
        .filter(|_| segment.id == state.segments.active.id);
    let end = unwritten.unwrap_or(state.segments.end_of(base_offset));
    let path = |kind| segment.path(kind);
    let size_bytes = state.segments.readable_bytes(base_offset);
    let mut job = Verification::new(
        path(FileKind::Log),
        path(FileKind::OffsetIndex),
        base_offset..end,
        size_bytes,
    );
    if state.integrity.is_replicated() && !planted::is(Bug::BatchEpochNotChecked) {
        job.epochs = state.epochs.clone();
    }
    Some((segment.id, job))
}

/// The file of a segment could not be opened. Retention or compaction may have removed it meanwhile.
fn not_verified(state: &mut State, base_offset: Offset, segment_id: u64, now: Timestamp) {
    // Readers that wait for the verification must go on.
    note_verified(state, base_offset, segment_id, now);
    state.fail_if_vanished(base_offset, segment_id);
}

/// Returns whether the log still has the segment.
fn note_verified(state: &mut State, base_offset: Offset, segment_id: u64, now: Timestamp) -> bool {
    let Some(segment) = state
        .segments
        .get_mut(base_offset)
        .filter(|segment| segment.id == segment_id)
    else {
        return false;
    };
    segment.verified = now;
    true
}

fn log_changes(
    partition: &str,
    segment: Offset,
    known: &Quarantine,
    found: &Quarantine,
    damage: Option<DamageAt>,
) {
    for range in found
        .ranges()
        .iter()
        .filter(|range| !known.ranges().contains(range))
    {
        tracing::error!(%partition, %segment, ?range, ?damage,
                "bytes on the disk are not what was written; the range is quarantined");
    }
    for range in known
        .ranges()
        .iter()
        .filter(|range| !found.ranges().contains(range))
    {
        tracing::warn!(%partition, %segment, ?range, "quarantine lifted");
    }
}
