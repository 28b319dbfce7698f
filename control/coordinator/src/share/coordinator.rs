//! The coordinator of one partition of `__share_group_state`: keeps the progress of share groups.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use metadata::controller::InternalTopic;
use metadata::image::{ClusterImage, Delta};
use types::{ErrorCode, LeaderEpoch, ProducerId};
use uuid::Uuid;

use super::record::{self, Record};
use super::state::{Progress, Request, Response, ShareKey};
use crate::phase::Phase;
use crate::planted::{self, Bug};
use crate::timers::Timers;
use crate::{
    Action, Coordinator, Event, MonotonicMs, Now, RecordError, Ticket, Token, TransactionResult,
    UNKNOWN_TOPIC_TIMEOUT_MS,
};

/// Pause before the progress on a deleted topic is deleted again, in case an append has failed. A guess.
const REPEAT_PAUSE_MS: i64 = 5_000;

#[derive(Default)]
struct Entry {
    committed: Option<Progress>,
    /// A change is being appended. There is no other one until it has ended.
    is_changing: bool,
}

struct Pending {
    ticket: Ticket,
    key: ShareKey,
    progress: Option<Progress>,
    /// `None` once the client was asked to retry.
    token: Option<Token>,
}

/// See the module's documentation.
pub struct ShareCoordinator {
    phase: Phase,
    entries: BTreeMap<ShareKey, Entry>,
    /// When the progress on each topic that no longer exists is deleted.
    deletions: Timers<Uuid>,
    pending: VecDeque<Pending>,
    last_ticket: u64,
    actions: VecDeque<Action<Response>>,
}

impl Default for ShareCoordinator {
    fn default() -> Self {
        ShareCoordinator {
            phase: Phase::Loading,
            entries: BTreeMap::new(),
            deletions: Timers::default(),
            pending: VecDeque::new(),
            last_ticket: 0,
            actions: VecDeque::new(),
        }
    }
}

impl Coordinator for ShareCoordinator {
    const TOPIC: &'static str = InternalTopic::SHARE_STATE;
    type Request = Request;
    type Response = Response;
    type Call = Infallible;
    type Reply = Infallible;

    fn replay(&mut self, _: Option<ProducerId>, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let (key, record) = record::decode(key, value)?;
        match record {
            Record::Snapshot(Some(progress)) => {
                self.entries.entry(key).or_default().committed = Some(progress)
            }
            Record::Snapshot(None) => drop(self.entries.remove(&key)),
            Record::Update(Some(write)) => {
                if let Some(progress) = self
                    .entries
                    .get_mut(&key)
                    .and_then(|entry| entry.committed.as_mut())
                {
                    *progress = progress.after(&write);
                }
            }
            Record::Update(None) | Record::Unknown => {}
        }
        Ok(())
    }

    fn replay_marker(&mut self, _: ProducerId, _: TransactionResult) {}

    /// A topic may have been deleted while the partition had no coordinator. Its progress would stay for ever.
    fn loaded(&mut self, now: Now, image: &Arc<ClusterImage>, _: LeaderEpoch) {
        self.phase = Phase::Active;
        let deadline = now.monotonic.after_ms(UNKNOWN_TOPIC_TIMEOUT_MS);
        for key in self.entries.keys() {
            if image.topic(key.topic_id).is_none() {
                self.deletions.set(key.topic_id, deadline);
            }
        }
    }

    fn handle(&mut self, now: Now, event: Event<Request>) {
        match event {
            Event::Request { token, request, .. } => self.handle_request(now, token, request),
            Event::Committed { up_to } => {
                while self
                    .pending
                    .front()
                    .is_some_and(|pending| pending.ticket <= up_to)
                {
                    if let Some(pending) = self.pending.pop_front() {
                        self.end(pending, true);
                    }
                }
            }
            Event::AppendFailed { ticket, failure } => {
                if let Some(at) = self.pending.iter().position(|pending| pending.ticket == ticket)
                    && let Some(mut pending) = self.pending.remove(at)
                {
                    self.refuse(&mut pending, failure.error_code());
                    self.end(pending, false);
                }
            }
            Event::CommitTimedOut { ticket } => {
                if let Some(at) = self.pending.iter().position(|pending| pending.ticket == ticket)
                    && let Some(token) = self.pending.get_mut(at).and_then(|pending| pending.token.take())
                {
                    self.respond(token, Err(ErrorCode::CoordinatorNotAvailable));
                }
            }
            Event::TransactionEnded { .. } | Event::Tick => {}
            Event::Reply(never) => match never {},
        }
        while let Some(topic_id) = self.deletions.pop_due(now.monotonic) {
            self.delete_topic(now, topic_id);
        }
    }

    /// Deletes the progress on deleted topics.
    fn on_image(&mut self, now: Now, _: &Arc<ClusterImage>, delta: &Delta) {
        if self.phase != Phase::Active {
            return;
        }
        for topic_id in delta.topics_deleted.keys() {
            self.delete_topic(now, *topic_id);
        }
        for topic_id in delta.topics.keys() {
            self.deletions.cancel(topic_id);
        }
    }

    fn poll_action(&mut self) -> Option<Action<Response>> {
        self.actions.pop_front()
    }

    fn next_deadline(&self) -> Option<MonotonicMs> {
        self.deletions.next_deadline()
    }

    fn unload(&mut self) {
        self.phase = Phase::Unloaded;
        self.actions
            .retain(|action| matches!(action, Action::Respond { .. }));
        for mut pending in std::mem::take(&mut self.pending) {
            self.refuse(&mut pending, ErrorCode::NotCoordinator);
        }
        self.deletions.clear();
        self.entries.clear();
    }
}

impl ShareCoordinator {
    /// The stored progress of all groups, ordered by topic, partition and group.
    pub fn progress(&self) -> impl Iterator<Item = (&ShareKey, &Progress)> {
        let entries = self.entries.iter();
        entries.filter_map(|(key, entry)| Some((key, entry.committed.as_ref()?)))
    }

    /// Deletes the progress of all groups on a topic, and looks again later until none is left.
    fn delete_topic(&mut self, now: Now, topic_id: Uuid) {
        let first = ShareKey {
            group: Arc::default(),
            topic_id,
            partition: i32::MIN,
        };
        let entries = self.entries.range(first..);
        let mut entries = entries.take_while(|(key, _)| key.topic_id == topic_id).peekable();
        if entries.peek().is_some() {
            self.deletions
                .set(topic_id, now.monotonic.after_ms(REPEAT_PAUSE_MS));
        }
        let idle = entries.filter(|(_, entry)| !entry.is_changing);
        for key in Vec::from_iter(idle.map(|(key, _)| key.clone())) {
            self.append(now, key, None, None);
        }
    }

    fn respond(&mut self, token: Token, response: Response) {
        self.actions.push_back(Action::Respond { token, response });
    }

    fn refuse(&mut self, pending: &mut Pending, code: ErrorCode) {
        if let Some(token) = pending.token.take() {
            self.respond(token, Err(code));
        }
    }

    fn end(&mut self, pending: Pending, is_committed: bool) {
        let entry = self.entries.entry(pending.key.clone()).or_default();
        entry.is_changing = false;
        if is_committed {
            entry.committed.clone_from(&pending.progress);
        }
        if entry.committed.is_none() {
            self.entries.remove(&pending.key);
        }
        if let Some(token) = pending.token {
            self.respond(token, Ok(pending.progress));
        }
    }

    fn handle_request(&mut self, now: Now, token: Token, request: Request) {
        if let Err(code) = self.phase.admit() {
            return self.respond(token, Err(code));
        }
        let key = request.key().clone();
        let entry = self.entries.get(&key);
        if entry.is_some_and(|entry| entry.is_changing) {
            return self.respond(token, Err(ErrorCode::CoordinatorNotAvailable));
        }
        let current = entry.and_then(|entry| entry.committed.as_ref());
        match decide(current, request) {
            Ok(Some(next)) => self.append(now, key, next, Some(token)),
            Ok(None) => {
                let current = current.cloned();
                self.respond(token, Ok(current));
            }
            Err(code) => self.respond(token, Err(code)),
        }
    }

    fn append(&mut self, now: Now, key: ShareKey, progress: Option<Progress>, token: Option<Token>) {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        let record = record::encode(&key, progress.as_ref(), now.wall.0);
        self.entries.entry(key.clone()).or_default().is_changing = true;
        self.pending.push_back(Pending {
            ticket,
            key,
            progress,
            token,
        });
        self.actions.push_back(Action::Append {
            ticket,
            producer: None,
            records: vec![record],
        });
    }
}

/// The next progress: `Some(None)` deletes it, `None` changes nothing.
fn decide(current: Option<&Progress>, request: Request) -> Result<Option<Option<Progress>>, ErrorCode> {
    match request {
        // Two leaders may begin the same group, one of them late. Its request must not delete the progress of the other.
        Request::Initialize {
            start_offset: Progress::NOT_STARTED,
            ..
        } if current.is_some() => Ok(None),
        Request::Initialize {
            state_epoch,
            start_offset,
            ..
        } => {
            if current.is_some_and(|current| state_epoch < current.state_epoch) {
                return Err(ErrorCode::FencedStateEpoch);
            }
            let leader_epoch = current.map_or(-1, |current| current.leader_epoch);
            Ok(Some(Some(Progress::new(state_epoch, leader_epoch, start_offset))))
        }
        Request::Read { leader_epoch, .. } => match current {
            None => Err(ErrorCode::InvalidRequest),
            Some(current) if leader_epoch < current.leader_epoch => Err(ErrorCode::FencedLeaderEpoch),
            Some(current) if leader_epoch == current.leader_epoch => Ok(None),
            Some(current) => Ok(Some(Some(Progress {
                leader_epoch,
                ..current.clone()
            }))),
        },
        Request::Write { write, .. } => match current {
            // deleted meanwhile
            None => Err(ErrorCode::FencedStateEpoch),
            Some(current)
                if write.leader_epoch < current.leader_epoch && !planted::is(Bug::FormerLeaderStores) =>
            {
                Err(ErrorCode::FencedLeaderEpoch)
            }
            Some(current) if write.state_epoch < current.state_epoch => Err(ErrorCode::FencedStateEpoch),
            Some(current) => Ok(Some(Some(current.after(&write)))),
        },
        Request::Summary { .. } => Ok(None),
        Request::Delete { .. } => Ok(current.map(|_| None)),
    }
}

#[cfg(test)]
mod tests;
