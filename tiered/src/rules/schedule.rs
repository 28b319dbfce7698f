//! The times at which a partition needs the bucket. They follow from the totals of the manifest, so the manifest need not be read.

use engine::format::RemotePart;
use types::{LeaderEpoch, Offset, Timestamp};

use super::backoff::{Backoff, Dice};
use super::list::Limits;
use super::policy::after;
use super::{LogFacts, Mode, Policy};
use crate::format::Manifest;

/// The summary of a manifest that a leader keeps in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Summary {
    pub(super) part: RemotePart,
    pub(super) compacted_to: Option<Offset>,
    /// No uploaded record has a later epoch. The epochs of a compacted log alone do not show that: a replica that has copied it
    /// lacks those whose records are gone.
    pub(super) epoch_max: Option<LeaderEpoch>,
    last_epoch: Option<LeaderEpoch>,
    pub(super) garbage_count: u64,
    pub(super) garbage_bytes: u64,
}

impl Summary {
    pub(super) fn of(manifest: &Manifest, policy: &Policy) -> Summary {
        let sizes = manifest.garbage.iter().map(|garbage| garbage.size_bytes);
        let uploaded_in = manifest.entries.last().map(|last| last.name.writer.leader_epoch);
        Summary {
            part: manifest.remote_part(policy.delete_delay_ms),
            compacted_to: manifest.compacted_to,
            epoch_max: manifest.last_epoch().max(uploaded_in),
            last_epoch: manifest.last_epoch(),
            garbage_count: manifest.garbage.len() as u64,
            garbage_bytes: sizes.fold(0, u64::saturating_add),
        }
    }

    /// For a manifest that is known only by its totals. `None`: nothing was uploaded.
    pub(super) fn of_part(part: Option<RemotePart>) -> Summary {
        Summary {
            part: part.unwrap_or(RemotePart::empty(Offset::ZERO)),
            compacted_to: None,
            epoch_max: None,
            last_epoch: None,
            garbage_count: 0,
            garbage_bytes: 0,
        }
    }
}

/// How far the bucket is behind the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lag {
    /// The totals of the last manifest that is known to be written.
    pub part: RemotePart,
    /// Closed segments that are not uploaded.
    pub segment_count: u64,
    pub size_bytes: u64,
    /// About the time of the oldest record that is not uploaded.
    pub oldest_pending: Option<Timestamp>,
    /// Since when the next upload is due.
    pub due_since: Option<Timestamp>,
    /// The next segment ends above the last stable offset.
    pub is_unstable: bool,
    pub garbage_count: u64,
    pub garbage_bytes: u64,
}

/// The clocks of one leadership. Failed uploads, retention and deletions pause separately, so that none holds up the others.
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    pub(super) dice: Dice,
    /// Reads and writes of the manifest, on which everything else depends.
    pub(super) manifest: Backoff,
    pub(super) upload: Backoff,
    pub(super) retention: Backoff,
    pub(super) cleanup: Backoff,
    pub(super) roll: Backoff,
    jitter: u64,
    began_at: Timestamp,
    /// The base offset of the active segment, and since when this leader has seen records in it.
    active: Option<(Offset, Timestamp)>,
    due_since: Option<Timestamp>,
    /// When the list of a backup was begun, as far as this leader knows.
    listed_at: Timestamp,
    /// The last time at which the cleaner had not passed the end of the backup.
    safe_at: Option<Timestamp>,
}

impl Schedule {
    pub(super) fn new(now: Timestamp, seed: u64) -> Schedule {
        let (mut dice, pause) = (Dice(seed), Backoff::default());
        Schedule {
            jitter: dice.roll(),
            dice,
            manifest: pause,
            upload: pause,
            retention: pause,
            cleanup: pause,
            roll: pause,
            began_at: now,
            active: None,
            due_since: None,
            listed_at: now,
            safe_at: None,
        }
    }

    /// Notes what only the passing of time can tell. `summary` is of the list that is being written.
    pub(super) fn observe(&mut self, now: Timestamp, facts: &LogFacts<'_>, summary: &Summary) {
        let last = facts.segments.list(facts.end.saturating_add(-1)).pop();
        self.active = last
            .filter(|segment| segment.is_active)
            .map(|segment| match self.active {
                Some(seen) if seen.0 == segment.base_offset => seen,
                _ => (segment.base_offset, now),
            });
        if !has_cleaner_passed(facts, summary) {
            self.safe_at = Some(now);
        }
    }

    pub(super) fn list_begun(&mut self, now: Timestamp) {
        (self.listed_at, self.safe_at) = (now, Some(now));
    }

    /// When the active segment is closed for its upload. Up to a twentieth of the interval is random.
    pub(super) fn roll_at(
        &self,
        facts: &LogFacts<'_>,
        policy: &Policy,
        tiered_end: Offset,
    ) -> Option<Timestamp> {
        let ((base_offset, seen_at), since) = (self.active?, facts.active_since?);
        let twentieth_ms = policy.roll_ms / 20;
        let jitter_ms = self.jitter % (twentieth_ms + 1);
        // Timestamps may be old. Only the segment that a new leader finds can be older than its first sight. Those rolls are spread, too.
        let since = if seen_at == self.began_at { since } else { seen_at };
        let at = after(since, policy.roll_ms - jitter_ms).max(after(seen_at, twentieth_ms + jitter_ms));
        let next = tiered_end.max(facts.log_start);
        let is_urgent = base_offset.max(next) < policy.urgent_below;
        (!policy.is_copy_disabled && next < facts.end).then_some(if is_urgent { AT_ONCE } else { at })
    }

    /// When the list must be begun again, because it does not fit the mode or the compacted log.
    ///
    /// A backup cannot grow at its end after the cleaner has removed a tombstone there. A restore would bring the deleted key back.
    pub(super) fn restart_at(
        &self,
        facts: &LogFacts<'_>,
        policy: &Policy,
        summary: &Summary,
    ) -> Option<Timestamp> {
        if summary.part.segment_count == 0 {
            let is_ahead = policy.mode != Mode::Tiered && summary.part.start > restart_offset(facts, policy);
            return is_ahead.then_some(AT_ONCE);
        }
        match (policy.mode, summary.compacted_to) {
            (Mode::Tiered, None) => None,
            (Mode::Tiered, Some(_)) => (facts.log_start == facts.local_start).then_some(AT_ONCE),
            (Mode::Off, _) | (Mode::Backup, None) => Some(AT_ONCE),
            (Mode::Backup, Some(_)) if has_truncated_records(facts, policy, summary) => Some(AT_ONCE),
            (Mode::Backup, Some(_)) => {
                // The round of the cleaner began before its end was seen. Half of the time leaves room for that.
                let unsafe_at = self
                    .safe_at
                    .map_or(AT_ONCE, |at| after(at, policy.delete_retention_ms / 2));
                has_cleaner_passed(facts, summary).then_some(unsafe_at)
            }
        }
    }

    /// When a backup is replaced, so that the records that compaction has removed leave the bucket, too.
    pub(super) fn refresh_at(
        &self,
        facts: &LogFacts<'_>,
        policy: &Policy,
        summary: &Summary,
    ) -> Option<Timestamp> {
        let is_stale =
            summary.part.segment_count > 0 && summary.compacted_to.is_some_and(|to| facts.cleaned > to);
        (policy.mode == Mode::Backup && is_stale).then_some(after(self.listed_at, policy.replace_ms))
    }

    /// The first time at which a partition with this manifest needs a request.
    pub(super) fn work_at(
        &self,
        now: Timestamp,
        facts: &LogFacts<'_>,
        policy: &Policy,
        summary: &Summary,
    ) -> Option<Timestamp> {
        let part = &summary.part;
        let has_start_moved = part.segment_count > 0 && part.start < facts.log_start;
        let times = [
            (has_start_moved || is_behind_copy(facts, policy, summary)).then_some(AT_ONCE),
            self.restart_at(facts, policy, summary),
            self.refresh_at(facts, policy, summary),
            upload_at(now, facts, policy, part.end).map(|at| self.upload.delay(now, at)),
            expiry_at(facts, policy, part).map(|at| self.retention.delay(now, at)),
            part.cleanup_at
                .is_some()
                .then(|| self.cleanup.delay(now, part.cleanup_at)),
        ];
        times.into_iter().flatten().min()
    }

    pub(super) fn lag(
        &mut self,
        now: Timestamp,
        facts: &LogFacts<'_>,
        policy: &Policy,
        summary: &Summary,
    ) -> Lag {
        let part = summary.part;
        let mut closed = facts.pending(part.end);
        let has_active = closed.pop_if(|segment| segment.is_active).is_some();
        let timestamp = closed
            .first()
            .and_then(|first| facts.segments.timestamp_at(first.base_offset));
        let is_due = ripe_at(now, facts, policy, part.end).is_some_and(|at| at <= now);
        self.due_since = is_due.then(|| self.due_since.unwrap_or(now));
        Lag {
            part,
            segment_count: closed.len() as u64,
            size_bytes: closed.iter().map(|segment| segment.size_bytes).sum(),
            oldest_pending: timestamp.or(facts.active_since.filter(|_| has_active)),
            // A busy partition always has a segment that is due, but not the same one.
            due_since: self
                .due_since
                .map(|since| since.max(timestamp.filter(|at| *at <= now).unwrap_or(since))),
            is_unstable: is_due && closed.first().is_some_and(|first| first.end > facts.last_stable),
            garbage_count: summary.garbage_count,
            garbage_bytes: summary.garbage_bytes,
        }
    }
}

/// A time that has always come.
pub(super) const AT_ONCE: Timestamp = Timestamp(0);

/// Where a list begins again. Without tiered storage, a manifest must not keep a log start that the log may fall below.
///
/// Timeline of the loss otherwise: an unclean election picks a shorter log, which gives out offsets below that start again. Tiered storage
/// is switched on, and the leader deletes the new records, because it follows the manifest's log start.
pub(super) fn restart_offset(facts: &LogFacts<'_>, policy: &Policy) -> Offset {
    match policy.mode {
        Mode::Off => Offset::ZERO,
        Mode::Tiered | Mode::Backup => facts.log_start,
    }
}

/// When the next closed segment is uploaded. `None` while it has an open transaction, or records that a replica lacks.
pub(super) fn upload_at(
    now: Timestamp,
    facts: &LogFacts<'_>,
    policy: &Policy,
    tiered_end: Offset,
) -> Option<Timestamp> {
    let is_stable = facts.pending(tiered_end).first()?.end <= facts.last_stable;
    ripe_at(now, facts, policy, tiered_end).filter(|_| is_stable)
}

/// When the next closed segment has waited for `remote.copy.lag.*`.
fn ripe_at(now: Timestamp, facts: &LogFacts<'_>, policy: &Policy, tiered_end: Offset) -> Option<Timestamp> {
    let pending = facts.pending(tiered_end);
    let (first, later) = pending.split_first()?;
    if first.is_active || policy.is_copy_disabled {
        return None;
    }
    let later_bytes: u64 = later.iter().map(|segment| segment.size_bytes).sum();
    match (policy.copy_lag_ms, policy.copy_lag_bytes) {
        _ if tiered_end.max(facts.log_start) < policy.urgent_below => Some(AT_ONCE),
        (Some(0), _) => Some(AT_ONCE),
        (_, Some(lag_bytes)) if later_bytes >= lag_bytes => Some(AT_ONCE),
        (None, _) => None,
        (Some(lag_ms), _) => {
            // As in Kafka, a future timestamp does not hold back its segment and all later ones.
            let timestamp = facts
                .segments
                .timestamp_at(first.base_offset)
                .filter(|at| *at <= now);
            Some(timestamp.map_or(AT_ONCE, |timestamp| after(timestamp, lag_ms)))
        }
    }
}

/// When the oldest uploaded segment exceeds a limit of the whole log.
fn expiry_at(facts: &LogFacts<'_>, policy: &Policy, part: &RemotePart) -> Option<Timestamp> {
    let limits = Limits::new(facts, policy, part.end, part.size_bytes);
    limits
        .expiry_at(part.oldest_bytes, part.oldest_timestamp)
        .filter(|_| part.segment_count > 0)
}

/// Whether the backup of a compacted log has records that the log has lost. Such a backup is neither continued nor replaced: it may be
/// their only copy (invariant 17).
pub(super) fn is_behind_copy(facts: &LogFacts<'_>, policy: &Policy, summary: &Summary) -> bool {
    let is_copy = summary.compacted_to.is_some() && summary.part.segment_count > 0;
    policy.mode == Mode::Backup
        && is_copy
        && facts.diverges(summary.part.end, summary.epoch_max)
        && !has_truncated_records(facts, policy, summary)
}

/// Whether the backup of a mirror has records that the log has replaced by those of its source. The leader saved them in a file before
/// the truncation. A shorter log proves nothing, because it may have lost its files.
///
/// `epoch_max` cannot show this: it includes the uploader's epoch, which is above all epochs of a mirror's records.
fn has_truncated_records(facts: &LogFacts<'_>, policy: &Policy, summary: &Summary) -> bool {
    let end = summary.part.end;
    if !policy.is_mirror || end <= facts.log_start || end > facts.end {
        return false;
    }
    let own_epoch = facts.segments.epoch_at(end.saturating_add(-1));
    own_epoch
        .zip(summary.last_epoch)
        .is_some_and(|(own, uploaded)| own != uploaded)
}

fn has_cleaner_passed(facts: &LogFacts<'_>, summary: &Summary) -> bool {
    facts.cleaned > summary.part.end.max(summary.compacted_to.unwrap_or(Offset::ZERO))
}
