//! The next manifest of a leader that has taken over, and the work that leads to it.

use std::mem::take;

use types::{Offset, Timestamp};

use super::list::{Limits, List};
use super::policy::after;
use super::schedule::{Schedule, Summary, restart_offset, upload_at};
use super::{Action, LogFacts, Mode, Outcome, Policy};
use crate::bucket::Version;
use crate::catalog::Stored;
use crate::format::{Manifest, Object, ObjectName, Page, RandomId};

/// A backlog of small segments shares one write of the manifest for this long. GCS accepts one write a second to a key.
const BATCH_MS: u64 = 1000;
/// The manifest is written before a larger segment is uploaded, because that takes long.
const BATCHED_BYTES_MAX: u64 = 16 << 20;
/// Each has up to two keys, and S3 deletes 1,000 in a request.
const DELETE_OBJECTS_MAX: usize = 500;

/// The manifest in the bucket, and the changes that are not written yet.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    pub(super) stored: Stored,
    list: List,
    /// The time of the first upload that is not written.
    batch_since: Option<Timestamp>,
    /// The list replaces that of a backup. It is written only when it is complete.
    is_replacement: bool,
    sweep: Sweep,
    /// A survey before this time may miss an object whose request is still on its way.
    settled_at: Timestamp,
}

#[derive(Clone, Debug)]
enum Sweep {
    Idle,
    /// A write of the manifest must come before the deletion. Timeline otherwise: another process takes over in the same epoch and
    /// uploads a segment. The survey finds it, that process commits it, and this one deletes it.
    Unfenced(Vec<Object>, Timestamp),
    /// The orphans that are left, and the time of their survey.
    Deleting(Vec<Object>, Timestamp),
}

impl Draft {
    /// The requests of earlier writers have ended by `settled_at`.
    pub(super) fn new(stored: Stored, settled_at: Timestamp) -> Draft {
        Draft {
            list: List::new(stored.manifest.clone()),
            stored,
            batch_since: None,
            is_replacement: false,
            sweep: Sweep::Idle,
            settled_at,
        }
    }

    pub(super) fn manifest(&self) -> &Manifest {
        &self.list.manifest
    }

    pub(super) fn settled_at(&self) -> Timestamp {
        self.settled_at
    }

    /// Whether the draft can be dropped without a loss of work.
    pub(super) fn is_at_rest(&self) -> bool {
        self.list.manifest == self.stored.manifest && matches!(self.sweep, Sweep::Idle)
    }

    pub(super) fn poll_action(
        &mut self,
        now: Timestamp,
        facts: &LogFacts<'_>,
        policy: &Policy,
        schedule: &mut Schedule,
    ) -> Option<Action> {
        // The cleanup comes first, because a busy partition may always have an upload.
        if !self.needs_write()
            && schedule.cleanup.is_over(now)
            && let Some(action) = self.cleanup(now, policy)
        {
            return Some(action);
        }
        self.fit_to_mode(now, facts, policy, schedule);
        let end = self.manifest().end;
        let is_upload_due = upload_at(now, facts, policy, end).is_some_and(|at| at <= now);
        if is_upload_due || !self.manifest().is_empty() {
            self.list.raise_start(facts.log_start);
        }
        if schedule.upload.is_over(now)
            && let Some(action) = self.upload(now, facts, is_upload_due, schedule)
        {
            return Some(action);
        }
        if self.is_replacement {
            // An earlier leader has rolled at other offsets. The new list must not end before the old one.
            let is_short = self.manifest().end < self.stored.manifest.end.min(facts.end);
            if is_upload_due || is_short {
                let is_active = facts.pending(end).first().is_some_and(|first| first.is_active);
                return (is_active && schedule.roll.is_over(now)).then_some(Action::Roll);
            }
        }
        let manifest = self.manifest();
        let limits = Limits::new(facts, policy, manifest.end, manifest.size_bytes());
        if let Some(page) = self.list.expire(now, limits)
            && schedule.retention.is_over(now)
        {
            return Some(Action::ReadPage(page));
        }
        if take(&mut self.list.has_strays) {
            self.want_sweep(now, policy);
        }
        self.needs_write()
            .then(|| self.write(now, RandomId(schedule.dice.roll())))
    }

    fn needs_write(&self) -> bool {
        self.list.manifest != self.stored.manifest || matches!(self.sweep, Sweep::Unfenced(..))
    }

    /// Begins the list again where that is due, and marks it as a backup or not.
    fn fit_to_mode(
        &mut self,
        now: Timestamp,
        facts: &LogFacts<'_>,
        policy: &Policy,
        schedule: &mut Schedule,
    ) {
        let summary = Summary::of(self.manifest(), policy);
        let refresh_at = schedule
            .refresh_at(facts, policy, &summary)
            .filter(|_| !self.is_replacement);
        let times = [schedule.restart_at(facts, policy, &summary), refresh_at];
        let is_backup = policy.mode == Mode::Backup;
        let restarts = times.into_iter().flatten().any(|at| at <= now);
        if restarts {
            self.list.restart(restart_offset(facts, policy));
            self.is_replacement = !self.stored.manifest.is_empty();
        }
        self.is_replacement &= is_backup;
        let manifest = &mut self.list.manifest;
        if !is_backup {
            manifest.compacted_to = None;
        } else if manifest.is_empty() && (restarts || upload_at(now, facts, policy, Offset::ZERO).is_some()) {
            manifest.compacted_to = Some(facts.cleaned);
            (manifest.log_start, manifest.end) = (facts.log_start, facts.log_start);
            schedule.list_begun(now);
        }
    }

    fn upload(
        &mut self,
        now: Timestamp,
        facts: &LogFacts<'_>,
        is_due: bool,
        schedule: &mut Schedule,
    ) -> Option<Action> {
        let manifest = self.manifest();
        let mut name = |base_offset| ObjectName {
            base_offset,
            writer: manifest.writer,
            random: RandomId(schedule.dice.roll()),
        };
        if let Some(entries) = self.list.full_page() {
            let entries = entries.to_vec();
            return Some(Action::WritePage(name(entries[0].base_offset), Page { entries }));
        }
        let size_bytes = facts.pending(manifest.end).first().filter(|_| is_due)?.size_bytes;
        let joins_batch =
            |since| size_bytes <= BATCHED_BYTES_MAX && (since..after(since, BATCH_MS)).contains(&now);
        let may = self.is_replacement || self.batch_since.is_none_or(joins_batch);
        may.then(|| Action::Upload {
            name: name(manifest.end),
            is_first: manifest.is_empty(),
            size_bytes,
        })
    }

    fn write(&mut self, now: Timestamp, write_id: RandomId) -> Action {
        let manifest = &mut self.list.manifest;
        manifest.write_id = write_id;
        for garbage in manifest
            .garbage
            .iter_mut()
            .filter(|garbage| !garbage.released_at.is_some())
        {
            garbage.released_at = now;
        }
        assert_eq!(
            manifest.check(),
            Ok(()),
            "the rules have made an invalid manifest"
        );
        self.repeat_write()
    }

    /// The last write again. Nothing changes the draft until the outcome of that write is known.
    pub(super) fn repeat_write(&self) -> Action {
        Action::Write(Box::new(self.manifest().clone()), self.stored.version.clone())
    }

    /// Only called while the bucket has all changes, so no upload of this leader looks like an orphan.
    fn cleanup(&self, now: Timestamp, policy: &Policy) -> Option<Action> {
        let manifest = &self.stored.manifest;
        let objects: Vec<Object> = match &self.sweep {
            Sweep::Deleting(orphans, _) => orphans.iter().rev().take(DELETE_OBJECTS_MAX).copied().collect(),
            Sweep::Idle | Sweep::Unfenced(..) => {
                let garbage = manifest.garbage.iter().take(DELETE_OBJECTS_MAX);
                let due =
                    garbage.take_while(|garbage| after(garbage.released_at, policy.delete_delay_ms) <= now);
                due.map(|garbage| garbage.object).collect()
            }
        };
        if !objects.is_empty() {
            return Some(Action::Delete(objects));
        }
        let is_sweep_due = manifest.sweep_at.is_some_and(|at| at <= now);
        is_sweep_due.then(|| Action::Survey(Box::new(manifest.clone())))
    }

    /// The bucket has the draft.
    pub(super) fn written(&mut self, version: Version) {
        let manifest = self.manifest().clone();
        self.stored = Stored { manifest, version };
        (self.batch_since, self.is_replacement) = (None, false);
        if let Sweep::Unfenced(orphans, surveyed_at) = &mut self.sweep {
            self.sweep = Sweep::Deleting(take(orphans), *surveyed_at);
        }
    }

    /// Handles the outcome of an upload, of a page, or of a step of the cleanup.
    pub(super) fn handle_outcome(
        &mut self,
        now: Timestamp,
        policy: &Policy,
        action: Action,
        outcome: Outcome,
    ) {
        match (action, outcome) {
            (_, Outcome::Uploaded(uploaded)) => {
                self.list.append(uploaded);
                self.batch_since.get_or_insert(now);
            }
            (Action::WritePage(name, _), Outcome::Done) => self.list.fold_page(name),
            (Action::Upload { .. } | Action::WritePage(..), _) => self.want_sweep(now, policy),
            (_, Outcome::PageRead(entries)) => self.list.set_first_page(entries),
            (_, Outcome::Surveyed(orphans)) if orphans.is_empty() => self.swept(now),
            (_, Outcome::Surveyed(orphans)) => self.sweep = Sweep::Unfenced(orphans, now),
            (Action::Delete(objects), Outcome::Done) => match &mut self.sweep {
                Sweep::Deleting(orphans, surveyed_at) => {
                    orphans.truncate(orphans.len() - objects.len());
                    if orphans.is_empty() {
                        let surveyed_at = *surveyed_at;
                        self.swept(surveyed_at);
                    }
                }
                Sweep::Idle | Sweep::Unfenced(..) => drop(self.list.manifest.garbage.drain(..objects.len())),
            },
            _ => {}
        }
    }

    /// Whether more objects can be deleted at once.
    pub(super) fn is_behind(&self, now: Timestamp, policy: &Policy) -> bool {
        let first = self.manifest().garbage.first();
        !matches!(self.sweep, Sweep::Idle)
            || first.is_some_and(|garbage| after(garbage.released_at, policy.delete_delay_ms) <= now)
    }

    fn want_sweep(&mut self, now: Timestamp, policy: &Policy) {
        self.settled_at = after(now, policy.delete_delay_ms);
        self.list.manifest.sweep_at.get_or_insert(self.settled_at);
    }

    fn swept(&mut self, surveyed_at: Timestamp) {
        self.sweep = Sweep::Idle;
        let manifest = &mut self.list.manifest;
        manifest.sweep_at = (self.settled_at > surveyed_at).then_some(self.settled_at);
        if manifest.sweep_at.is_none() {
            manifest.released = None;
        }
    }
}
