//! The peer of one leadership of one partition.

use std::mem::replace;

use types::{Offset, Timestamp};

use super::backoff::Backoff;
use super::draft::Draft;
use super::policy::after;
use super::schedule::{AT_ONCE, Schedule, Summary, is_behind_copy};
use super::{Action, Claim, Lag, LogFacts, Mode, Outcome, Policy, Refusal};
use crate::catalog::Stored;
use crate::format::{RandomId, Writer};
use crate::planted::{self, Bug};

/// A partition without work keeps only the totals of its manifest after this time. Getting the manifest back costs one read.
const REST_MS: u64 = 60_000;

/// Decides the uploads and deletions of a partition.
///
/// Contract with the driver:
/// - call [`Uploader::handle_tick`] about every second while the log is open, and at [`Uploader::next_deadline`] while it is closed;
/// - call [`Uploader::poll_action`] only while this broker leads in the writer's epoch, has a live session, and may write to the bucket;
/// - begin the action at once, and pass its outcome to [`Uploader::handle_outcome`] before any other call;
/// - make a new peer for each leader epoch.
#[derive(Clone, Debug)]
pub struct Uploader {
    writer: Writer,
    state: State,
    /// Summary of the last manifest that was read or written.
    summary: Option<Summary>,
    schedule: Schedule,
    worked_at: Timestamp,
    refusal: Option<Refusal>,
}

#[derive(Clone, Debug)]
enum State {
    /// This leader has not taken over.
    Outside,
    /// This leader has taken over, and has dropped the manifest of its last write.
    Resting {
        write_id: RandomId,
        settled_at: Timestamp,
    },
    Working(Box<Draft>),
    /// The draft was sent, and no answer has confirmed it.
    Unsure(Box<Draft>),
    /// The bucket did not have the draft, but the first request may still arrive. Only the same write may follow it.
    Repeating(Box<Draft>),
    /// A later leader has taken over.
    Fenced,
}

impl Uploader {
    /// `seed` must be random: the ids of writes and objects come from it.
    pub fn new(now: Timestamp, writer: Writer, seed: u64) -> Uploader {
        Uploader {
            writer,
            state: State::Outside,
            summary: None,
            schedule: Schedule::new(now, seed),
            worked_at: now,
            refusal: None,
        }
    }

    /// Why this leader does not write although requests succeed.
    pub fn refusal(&self) -> Option<&Refusal> {
        self.refusal.as_ref()
    }

    /// Whether some action has failed, and none of its kind has succeeded since.
    pub fn is_failing(&self) -> bool {
        let Schedule {
            manifest,
            upload,
            retention,
            cleanup,
            roll,
            ..
        } = &self.schedule;
        [manifest, upload, retention, cleanup, roll]
            .into_iter()
            .any(Backoff::has_failed)
    }

    /// Looks at the log, and returns how far the bucket is behind it.
    pub fn handle_tick(&mut self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) -> Lag {
        if let State::Working(draft) = &self.state
            && draft.is_at_rest()
            && now >= after(self.worked_at, REST_MS)
        {
            self.state = State::Resting {
                write_id: draft.manifest().write_id,
                settled_at: draft.settled_at(),
            };
        }
        self.observe(now, facts, policy);
        let summary = self.known(facts, policy).unwrap_or(Summary::of_part(None));
        self.schedule.lag(now, facts, policy, &summary)
    }

    /// The first time at which there may be an action, unless the log or the policy changes before.
    pub fn next_deadline(&self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) -> Option<Timestamp> {
        let request_at = self.request_at(now, facts, policy);
        request_at
            .into_iter()
            .chain(self.roll_at(now, facts, policy))
            .min()
    }

    pub fn poll_action(&mut self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) -> Option<Action> {
        self.observe(now, facts, policy);
        if self.roll_at(now, facts, policy).is_some_and(|at| at <= now) {
            return Some(Action::Roll);
        }
        if self.request_at(now, facts, policy).is_none_or(|at| at > now) {
            return None;
        }
        let (is_unknown, confirmation) = (
            self.known(facts, policy).is_none(),
            self.confirmation(facts, policy),
        );
        match &mut self.state {
            State::Fenced => None,
            State::Outside if is_unknown && policy.mode != Mode::Tiered => Some(Action::Read),
            State::Outside => Some(Action::TakeOver(self.claim(facts))),
            State::Resting { .. } | State::Unsure(_) => Some(Action::Read),
            State::Repeating(draft) => Some(draft.repeat_write()),
            State::Working(draft) => {
                let stored = &draft.stored.manifest;
                let is_tier = policy.mode == Mode::Tiered && stored.compacted_to.is_none();
                let end = stored.end;
                self.refusal = if is_tier && facts.diverges(end, stored.last_epoch()) {
                    Some(Refusal::Diverged { end })
                } else {
                    is_behind_copy(facts, policy, &Summary::of(stored, policy))
                        .then_some(Refusal::BehindCopy { end })
                };
                if self.refusal.is_some() {
                    self.schedule
                        .manifest
                        .fail(now, policy.task_interval_ms, &mut self.schedule.dice);
                    return None;
                }
                confirmation.or_else(|| draft.poll_action(now, facts, policy, &mut self.schedule))
            }
        }
    }

    pub fn handle_outcome(&mut self, now: Timestamp, policy: &Policy, action: Action, outcome: Outcome) {
        self.worked_at = now;
        self.pace(now, policy, &action, &outcome);
        self.state = match (replace(&mut self.state, State::Outside), outcome) {
            (_, Outcome::TakenOver(stored)) => {
                let settled_at = stored
                    .manifest
                    .sweep_at
                    .map(|_| after(now, policy.delete_delay_ms));
                State::Working(Box::new(Draft::new(stored, settled_at.unwrap_or(AT_ONCE))))
            }
            (state, Outcome::Read(found)) => self.after_read(state, found, policy),
            (State::Working(mut draft) | State::Repeating(mut draft), Outcome::Written(version)) => {
                draft.written(version);
                State::Working(draft)
            }
            (State::Working(draft) | State::Repeating(draft), _) if matches!(action, Action::Write(..)) => {
                State::Unsure(draft)
            }
            (State::Working(mut draft), outcome) => {
                let is_deleted = matches!((&action, &outcome), (Action::Delete(_), Outcome::Done));
                draft.handle_outcome(now, policy, action, outcome);
                if is_deleted && !draft.is_behind(now, policy) {
                    self.schedule.cleanup.succeed(now, policy.task_interval_ms);
                }
                State::Working(draft)
            }
            (state, _) => state,
        };
        if let State::Working(draft) = &self.state {
            self.summary = Some(Summary::of(&draft.stored.manifest, policy));
            if planted::is(Bug::UnwrittenManifestConfirmed) {
                self.summary = Some(Summary::of(draft.manifest(), policy));
            }
        }
    }

    fn after_read(&mut self, state: State, found: Option<Stored>, policy: &Policy) -> State {
        let Some(found) = found else {
            self.summary = Some(Summary::of_part(None));
            return State::Outside;
        };
        let (id, writer) = (found.manifest.write_id, found.manifest.writer);
        self.summary = Some(Summary::of(&found.manifest, policy));
        if writer > self.writer {
            self.refusal = Some(Refusal::Fenced {
                own: self.writer,
                found: writer,
            });
            return State::Fenced;
        }
        match state {
            State::Resting { write_id, settled_at } if write_id == id => {
                State::Working(Box::new(Draft::new(found, settled_at)))
            }
            State::Unsure(mut draft) if draft.manifest().write_id == id => {
                draft.written(found.version);
                self.schedule.manifest = Backoff::default();
                State::Working(draft)
            }
            State::Unsure(mut draft) if draft.stored.manifest.write_id == id => {
                draft.stored.version = found.version;
                State::Repeating(draft)
            }
            _ => State::Outside,
        }
    }

    /// Starts or ends the pause of the action's kind.
    fn pace(&mut self, now: Timestamp, policy: &Policy, action: &Action, outcome: &Outcome) {
        let schedule = &mut self.schedule;
        let backoff = match action {
            // A store may serve reads and fail writes.
            Action::Read if matches!((&self.state, outcome), (State::Unsure(_), Outcome::Read(_))) => return,
            Action::Read | Action::TakeOver(_) | Action::Write(..) | Action::Confirm(..) => {
                &mut schedule.manifest
            }
            Action::Upload { .. } | Action::WritePage(..) => &mut schedule.upload,
            Action::ReadPage(_) => &mut schedule.retention,
            Action::Delete(_) | Action::Survey(_) => &mut schedule.cleanup,
            Action::Roll => &mut schedule.roll,
        };
        match (action, outcome) {
            (_, Outcome::Failed) | (Action::Upload { .. }, Outcome::Done) => {
                backoff.fail(now, policy.task_interval_ms, &mut schedule.dice);
            }
            _ => backoff.succeed(now, 0),
        }
    }

    fn observe(&mut self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) {
        let summary = match &self.state {
            State::Working(draft) if policy.mode == Mode::Backup => {
                Some(Summary::of(draft.manifest(), policy))
            }
            _ => self.known(facts, policy),
        };
        self.schedule
            .observe(now, facts, &summary.unwrap_or(Summary::of_part(None)));
    }

    /// The totals of the manifest. `None`: only a request can tell.
    fn known(&self, facts: &LogFacts<'_>, policy: &Policy) -> Option<Summary> {
        match (&self.state, policy.mode) {
            (State::Outside, Mode::Tiered) => {
                let is_lost = facts.has_gap_after(facts.confirmed.map_or(Offset::ZERO, |part| part.end));
                (!is_lost).then(|| Summary::of_part(facts.confirmed))
            }
            (State::Outside, Mode::Backup | Mode::Off) if facts.end == Offset::ZERO => {
                self.summary.or(Some(Summary::of_part(None)))
            }
            _ => self.summary,
        }
    }

    fn request_at(&self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) -> Option<Timestamp> {
        let at = match (&self.state, self.known(facts, policy)) {
            (State::Fenced, _) => None,
            (State::Unsure(_) | State::Repeating(_), _) | (_, None) => Some(AT_ONCE),
            (State::Working(draft), _) if !draft.is_at_rest() => Some(AT_ONCE),
            _ if self.confirmation(facts, policy).is_some() => Some(AT_ONCE),
            (_, Some(summary)) => self.schedule.work_at(now, facts, policy, &summary),
        };
        at.map(|at| self.schedule.manifest.delay(now, at))
    }

    fn roll_at(&self, now: Timestamp, facts: &LogFacts<'_>, policy: &Policy) -> Option<Timestamp> {
        let summary = self
            .known(facts, policy)
            .filter(|_| !matches!(self.state, State::Fenced))?;
        let at = self.schedule.roll_at(facts, policy, summary.part.end)?;
        Some(self.schedule.roll.delay(now, at))
    }

    /// The action that tells the log of this leader's last manifest, unless the log knows it.
    fn confirmation(&self, facts: &LogFacts<'_>, policy: &Policy) -> Option<Action> {
        let is_own = matches!(self.state, State::Working(_) | State::Resting { .. });
        let summary = self
            .summary
            .filter(|summary| is_own && policy.mode == Mode::Tiered && summary.compacted_to.is_none())?;
        // The high watermark of a new leader may be below the tiered end for a moment.
        let start = match facts.has_gap_after(summary.part.end) {
            true => facts.local_start,
            false => summary.part.start.min(facts.high_watermark),
        };
        (facts.confirmed != Some(summary.part) || facts.log_start < start)
            .then_some(Action::Confirm(start, summary.part))
    }

    fn claim(&self, facts: &LogFacts<'_>) -> Claim {
        Claim {
            writer: self.writer,
            log_start: facts.log_start,
            local_start: facts.local_start,
            log_end: facts.end,
            confirmed_end: facts.confirmed.map(|part| part.end),
            is_unclean: false,
        }
    }
}
