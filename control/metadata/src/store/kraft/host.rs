//! Runs the quorum's rules: delivers events to the core, and executes its actions.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::Path;
use std::rc::{Rc, Weak};
use std::time::Duration;

use bytes::Bytes;
use engine::directory::MetaProperties;
use engine::segment::is_disk_failure;
use reactor::sync::Notify;
use reactor::{Instant, disk, oneshot};
use types::{Offset, Timestamp};

use super::contacts::Contacts;
use super::disk_space::DiskSpace;
use super::disk_task::Op;
use super::files::{self, Files};
use super::identity::Identity;
use super::network::{ChangeOutcome, QuorumPeers};
use super::own_address::AddressCheck;
use super::pending::{AppendOutcome, PendingAppend, append_outcome};
use super::seen_file::SeenFile;
use super::{election_state, encode};
use crate::quorum::planted::{self, Bug};
use crate::quorum::{
    Action, Core, Description, Entry, Event, FetchOutcome, FetchRequest, FetchResponse,
    FetchSnapshotResponse, LeaderView, NoAnswer, Refusal, Request, RequestId, Response, SnapshotPart,
    VoterChange,
};
use crate::record::Record;
use crate::store::batch;
use crate::store::error::{AppendError, LogFault};
use crate::store::meta_log::{Appended, Leadership, Member, SnapshotId};
use types::{BrokerId, ControllerEpoch};

/// Bytes of log per answer; a batch is at most about this large.
const FETCH_BYTES: usize = 1 << 20;
/// Bytes of a snapshot per answer.
const PART_BYTES: usize = 1 << 20;
/// Maximum size of a fetched snapshot in memory.
const SNAPSHOT_BYTES_MAX: u64 = 1 << 30;
/// Timeout of our requests. By then the core has long retried.
const ASK_MAX: Duration = Duration::from_secs(5);
/// Pause before a retry after the disk was full.
pub(super) const FULL_RETRY: Duration = Duration::from_millis(100);
/// Unanswered requests of other replicas. Further ones are dropped.
const ASKED_MAX: usize = 4096;

pub(super) struct Host {
    pub(super) member: Member,
    pub(super) identity: RefCell<Identity>,
    pub(super) core: RefCell<Core>,
    pub(super) files: RefCell<Files>,
    pub(super) peers: OnceCell<Rc<dyn QuorumPeers>>,
    pub(super) queue: RefCell<VecDeque<Op>>,
    pub(super) queued: Notify,
    /// Notified after every step.
    pub(super) changed: Notify,
    pub(super) fault: RefCell<Option<LogFault>>,
    pub(super) contacts: Contacts,
    pub(super) disk_space: DiskSpace,
    pub(super) address_check: AddressCheck,
    seen_file: Rc<SeenFile>,
    not_before: Cell<Instant>,
    next_request: Cell<u64>,
    asked: RefCell<BTreeMap<RequestId, oneshot::Sender<Response>>>,
    changes: RefCell<BTreeMap<RequestId, oneshot::Sender<ChangeOutcome>>>,
    pending: RefCell<Vec<PendingAppend>>,
    partial: RefCell<Option<(SnapshotId, Vec<u8>)>>,
    own: Weak<Host>,
}

impl Host {
    pub(super) fn new(
        member: Member,
        identity: Identity,
        core: Core,
        files: Files,
        seen_file: Rc<SeenFile>,
        contacts: Contacts,
    ) -> Rc<Host> {
        Rc::new_cyclic(|own| Host {
            member,
            identity: RefCell::new(identity),
            core: RefCell::new(core),
            files: RefCell::new(files),
            peers: OnceCell::new(),
            queue: RefCell::default(),
            queued: Notify::new(),
            changed: Notify::new(),
            fault: RefCell::new(None),
            contacts,
            disk_space: DiskSpace::default(),
            address_check: AddressCheck::default(),
            seen_file,
            not_before: Cell::new(Instant::default()),
            next_request: Cell::new(0),
            asked: RefCell::default(),
            changes: RefCell::default(),
            pending: RefCell::default(),
            partial: RefCell::new(None),
            own: own.clone(),
        })
    }

    /// End of the records that are committed and on this disk. Readers see the log up to here.
    pub(super) fn committed(&self) -> Offset {
        let core = self.core.borrow();
        core.high_watermark().min(core.log().durable())
    }

    pub(super) fn controller(&self) -> Option<Leadership> {
        let core = self.core.borrow();
        let leader = core.leader()?;
        let endpoint = if leader == self.member.id {
            self.member.endpoint.clone()
        } else {
            core.endpoint_of(leader)?
        };
        Some(Leadership {
            controller: leader,
            epoch: core.epoch(),
            endpoint,
        })
    }

    pub(super) fn describe(&self) -> Option<Description> {
        self.core.borrow().describe(reactor::now())
    }

    fn next_request(&self) -> RequestId {
        self.next_request.set(self.next_request.get() + 1);
        RequestId(self.next_request.get())
    }

    /// Passes a request of another replica to the core.
    pub(super) fn ask_core(&self, request: Request) -> oneshot::Receiver<Response> {
        let (answer, answered) = reactor::oneshot();
        if matches!(&request, Request::Fetch(fetch) if self.has_other_records(fetch)) {
            let refused = FetchOutcome::Refused(Refusal::OtherRecords);
            let _receiver_is_here = answer.send(self.core.borrow().fetch_response(refused));
            return answered;
        }
        let id = self.next_request();
        {
            let mut asked = self.asked.borrow_mut();
            asked.retain(|_, answer| !answer.is_closed());
            if asked.len() >= ASKED_MAX {
                return answered;
            }
            asked.insert(id, answer);
        }
        self.step(Event::Asked { id, request });
        answered
    }

    /// Whether this replica leads, and the follower's last batch only seems to be one of its log. The core must not count that Fetch.
    fn has_other_records(&self, fetch: &FetchRequest) -> bool {
        let Some(crc) = fetch.last_crc.filter(|_| !planted::is(Bug::LastBatchNotCompared)) else {
            return false;
        };
        let core = self.core.borrow();
        let log = core.log();
        let seems_equal = core.is_leader()
            && fetch.offset <= log.durable()
            && log.epoch_at(fetch.offset.saturating_add(-1)) == Some(fetch.last_epoch);
        seems_equal
            && self
                .files
                .borrow()
                .crc_before(fetch.offset)
                .is_some_and(|own| own != crc)
    }

    pub(super) fn change_voters(&self, change: VoterChange) -> oneshot::Receiver<ChangeOutcome> {
        let (answer, answered) = reactor::oneshot();
        let id = self.next_request();
        self.changes.borrow_mut().insert(id, answer);
        self.step(Event::Change { id, change });
        answered
    }

    pub(super) fn step(&self, event: Event) {
        {
            let core = self.core.borrow();
            self.contacts
                .note(reactor::now(), &event, core.voters(), core.epoch());
        }
        // The step fails only if the disk is full, and then leaves the core's state unchanged. The sender
        // will retry.
        let _refused = self.try_step(|core, now| Ok(core.step(now, event)));
    }

    pub(super) fn try_step(
        &self,
        step: impl FnOnce(&mut Core, Instant) -> Result<Vec<Action>, AppendError>,
    ) -> Result<(), AppendError> {
        if let Some(fault) = &*self.fault.borrow() {
            return Err(fault.clone().into());
        }
        let (before, actions) = {
            let mut core = self.core.borrow_mut();
            let before = core.clone();
            let actions = step(&mut core, reactor::now())?;
            (before, actions)
        };
        let done = self.prepare(&actions);
        if let Err(error) = &done {
            *self.core.borrow_mut() = before;
            self.not_before.set(reactor::now() + FULL_RETRY);
            tracing::warn!(%error, "the quorum waits for space on the disk");
            return done.map(drop);
        }
        for (action, encoded) in actions.into_iter().zip(done.into_iter().flatten()) {
            self.act(action, encoded);
        }
        if let Some(seen) = self.core.borrow().seen() {
            self.seen_file.store(seen);
        }
        self.settle();
        self.changed.notify_waiters();
        Ok(())
    }

    /// Executes the actions that can fail without an effect. All later ones only change memory, or end the
    /// process if they fail.
    fn prepare(&self, actions: &[Action]) -> Result<Vec<Vec<Bytes>>, AppendError> {
        let now = Timestamp(reactor::wall_ms());
        let mut encoded = Vec::with_capacity(actions.len());
        for action in actions {
            encoded.push(match action {
                Action::Append { entries, .. } => entries
                    .iter()
                    .map(|entry| encode::encode(entry, now))
                    .collect::<Result<_, _>>()?,
                _ => Vec::new(),
            });
        }
        let bytes: usize = encoded.iter().flatten().map(Bytes::len).sum();
        let queued: usize = self.queue.borrow().iter().map(Op::bytes).sum();
        let files = self.files.borrow();
        if bytes > 0 && !files.fits((bytes + queued) as u64, 0) {
            return Err(AppendError::NoSpace {
                bytes: bytes + queued,
            });
        }
        let dir = &files.dir;
        // Appends in the queue rely on the reserve.
        let beside = |write: &dyn Fn() -> io::Result<()>| match queued {
            0 => files.write_beside(write),
            _ => write(),
        };
        let written = |path: &Path, result: io::Result<()>| {
            result.map_err(|error| match is_disk_failure(&error) {
                false => {
                    tracing::warn!(path = %path.display(), %error, "this voter's state could not be written; retrying");
                    AppendError::NoSpace { bytes: 0 }
                }
                true => AppendError::Fault(self.fail(LogFault::new("write", path, &error))),
            })
        };
        // Timeline otherwise: the replica stores a vote or records, restarts without an id, and takes that of another cluster.
        if !self.identity.borrow().is_settled() && actions.iter().any(stores_data) {
            let properties = MetaProperties {
                cluster_id: self.identity.borrow().id().to_owned(),
                node_id: self.member.id.0,
                directory_id: self.member.log_dirs.first().map(|directory| directory.0),
            };
            let (path, text) = (dir.with_file_name("meta.properties"), properties.encode());
            written(&path, beside(&|| disk::write_atomic(&path, text.as_bytes())))?;
            self.identity.replace(Identity::Settled(properties.cluster_id));
        }
        for action in actions {
            match action {
                Action::Found(voters) => {
                    let (path, bytes) = files::encode_founders(dir, voters)?;
                    written(&path, beside(&|| disk::write_atomic(&path, &bytes)))?;
                }
                Action::Persist(state) => {
                    let stored = beside(&|| election_state::store(dir, state));
                    written(&election_state::path(dir), stored)?;
                }
                _ => break,
            }
        }
        Ok(encoded)
    }

    pub(super) fn fail(&self, fault: LogFault) -> LogFault {
        tracing::error!(%fault, "this replica has left the quorum");
        let fault = self.fault.borrow_mut().get_or_insert(fault).clone();
        for pending in self.pending.take() {
            let _asker_may_be_gone = pending.answer.send(Err(fault.clone().into()));
        }
        self.changed.notify_waiters();
        fault
    }

    fn act(&self, action: Action, encoded: Vec<Bytes>) {
        match action {
            // already done in [`Self::prepare`]
            Action::Persist(_) | Action::Found(_) => {}
            Action::Append { write, entries } => self.enqueue(write, &entries, encoded),
            Action::KeepLog => self.queue.borrow_mut().push_back(Op::Keep),
            Action::Truncate { end_offset } => self.truncate(end_offset),
            Action::Ask { to, request } => self.ask(to, request),
            Action::Answer { id, response } => self.answer(id, response),
            Action::AnswerRecords {
                id,
                view,
                high_watermark,
                from,
                end,
            } => {
                let outcome = match self.records(from, end) {
                    Ok(entries) => FetchOutcome::Records(entries),
                    Err(()) => FetchOutcome::Refused(Refusal::Storage),
                };
                let response = FetchResponse {
                    view,
                    high_watermark,
                    outcome,
                };
                self.answer(id, Response::Fetch(response));
            }
            Action::AnswerSnapshot {
                id,
                view,
                snapshot,
                position,
            } => self.answer_snapshot(id, view, snapshot, position),
            Action::StoreSnapshot { id, position, bytes } => self.store_part(id, position, &bytes),
            Action::InstallSnapshot { id } => {
                let (_, bytes) = self.partial.take().unwrap_or_default();
                self.queue.borrow_mut().push_back(Op::Install { id, bytes });
                self.queued.notify_waiters();
            }
            Action::AnswerChange { id, result } => {
                if let Some(answer) = self.changes.borrow_mut().remove(&id) {
                    let _asker_may_be_gone = answer.send(result);
                }
            }
            Action::Fault(what) => {
                let dir = self.files.borrow().dir.clone();
                self.fail(LogFault::new("agreement", &dir, &std::io::Error::other(what)));
            }
        }
    }

    fn enqueue(&self, write: u64, entries: &[Entry], encoded: Vec<Bytes>) {
        let mut queue = self.queue.borrow_mut();
        let last = entries.len().saturating_sub(1);
        for (index, (entry, bytes)) in entries.iter().zip(encoded).enumerate() {
            queue.push_back(Op::Write {
                write: (index == last).then_some(write),
                base: entry.base_offset,
                end: entry.last_offset.next(),
                bytes,
            });
        }
        self.queued.notify_waiters();
    }

    /// Drops writes that have not started. The one at the front may be in progress, so it is truncated
    /// afterwards.
    fn truncate(&self, end: Offset) {
        let mut queue = self.queue.borrow_mut();
        let mut dropped = None;
        let mut index = 0;
        queue.retain(|op| {
            index += 1;
            match op {
                Op::Write { write, base, .. } if index > 1 && *base >= end => {
                    dropped = dropped.max(*write);
                    false
                }
                _ => true,
            }
        });
        queue.push_back(Op::Truncate { end, write: dropped });
        self.queued.notify_waiters();
    }

    /// The core gets every answer, as it would those of a duplicated request. It learns of a failure if all endpoints fail.
    fn ask(&self, to: BrokerId, mut request: Request) {
        if let Request::Fetch(fetch) = &mut request
            && !self.core.borrow().is_log_accepted()
        {
            fetch.last_crc = self.files.borrow().crc_before(fetch.offset);
        }
        let own = self.own.clone();
        let endpoints = self.core.borrow().endpoints_to_ask(to);
        let asked = endpoints.into_iter().filter_map(|endpoint| {
            let answer = self.peers.get()?.ask(&endpoint, request.clone());
            Some((endpoint, answer))
        });
        let asked = Vec::from_iter(asked);
        reactor::spawn(async move {
            let deliveries = asked.into_iter().map(async |(endpoint, answer)| {
                let outcome = reactor::timeout(ASK_MAX, answer).await;
                let outcome = outcome.unwrap_or(Err(NoAnswer::Lost));
                let host = own.upgrade().ok_or(NoAnswer::Lost)?;
                host.core
                    .borrow_mut()
                    .note_endpoint(to, &endpoint, &request, outcome.as_ref().ok());
                host.step(Event::Answered {
                    from: to,
                    request: request.clone(),
                    response: outcome?,
                });
                Ok::<(), NoAnswer>(())
            });
            let outcomes = reactor::join_all(deliveries).await;
            if let Some(host) = own.upgrade().filter(|_| outcomes.iter().all(Result::is_err)) {
                let is_gone = !outcomes.is_empty() && !outcomes.contains(&Err(NoAnswer::Lost));
                let why = if is_gone {
                    NoAnswer::Refused
                } else {
                    NoAnswer::Lost
                };
                host.step(Event::Unanswered { to, request, why });
            }
        })
        .detach();
    }

    fn answer(&self, id: RequestId, response: Response) {
        if let Some(answer) = self.asked.borrow_mut().remove(&id) {
            let _asker_may_be_gone = answer.send(response);
        }
    }

    /// Reads entries from the files, and from the queue of pending writes.
    fn records(&self, from: Offset, end: Offset) -> Result<Vec<Entry>, ()> {
        if from >= end {
            return Ok(Vec::new());
        }
        let queue = self.queue.borrow();
        let files = self.files.borrow();
        let (mut files_end, mut unwritten) = (files.end(), Vec::new());
        for op in queue.iter() {
            match op {
                Op::Truncate { end, .. } => {
                    files_end = files_end.min(*end);
                    unwritten.retain(|(base, _): &(Offset, &Bytes)| base < end);
                }
                Op::Write { base, bytes, .. } => unwritten.push((*base, bytes)),
                Op::Keep | Op::Begin { .. } | Op::Install { .. } => {}
            }
        }
        let mut bytes = Vec::new();
        if from < files_end {
            let read = files.read_bytes(from, end.min(files_end), FETCH_BYTES);
            bytes = read.map_err(|error| tracing::error!(%error, "the log cannot be read"))?;
        }
        if bytes.len() < FETCH_BYTES {
            for (_, more) in unwritten
                .iter()
                .filter(|(base, _)| *base >= from.max(files_end) && *base < end)
            {
                if !bytes.is_empty() && bytes.len() + more.len() > FETCH_BYTES {
                    break;
                }
                bytes.extend_from_slice(more);
            }
        }
        encode::decode(&Bytes::from(bytes), from)
            .map_err(|error| tracing::error!(%error, "the log cannot be read"))
    }

    fn answer_snapshot(&self, id: RequestId, view: LeaderView, snapshot: SnapshotId, position: u64) {
        let read = self.files.borrow().read_snapshot(snapshot, position, PART_BYTES);
        let part = match read {
            Ok((size_bytes, bytes)) => Ok(SnapshotPart {
                id: snapshot,
                size_bytes,
                position,
                bytes: bytes.into(),
            }),
            Err(error) if error.kind() == std::io::ErrorKind::InvalidInput => {
                Err(Refusal::PositionOutOfRange)
            }
            Err(_) => Err(Refusal::SnapshotNotFound),
        };
        self.answer(id, Response::FetchSnapshot(FetchSnapshotResponse { view, part }));
    }

    fn store_part(&self, id: SnapshotId, position: u64, bytes: &[u8]) {
        let mut partial = self.partial.borrow_mut();
        if position == 0 {
            *partial = Some((id, Vec::new()));
        }
        if let Some((known, stored)) = &mut *partial
            && *known == id
            && stored.len() as u64 == position
            && position < SNAPSHOT_BYTES_MAX
        {
            stored.extend_from_slice(bytes);
        }
    }

    /// Appends a batch. The answer comes when it is committed, or can never be.
    pub(super) fn propose(
        &self,
        epoch: ControllerEpoch,
        records: &[Record],
    ) -> Result<oneshot::Receiver<Result<Appended, AppendError>>, AppendError> {
        let (answer, answered) = reactor::oneshot();
        let base_offset = self.core.borrow().log().end();
        let bytes = batch::encode(base_offset, epoch, Timestamp(reactor::wall_ms()), records)?;
        let appended = Appended {
            base_offset,
            last_offset: base_offset.saturating_add(records.len() as i64 - 1),
        };
        self.pending.borrow_mut().push(PendingAppend {
            appended,
            epoch,
            answer,
        });
        let stepped = self.try_step(|core, now| {
            let proposed = core.propose(now, epoch, base_offset, appended.last_offset, Bytes::from(bytes));
            proposed.map_err(|_| AppendError::Fenced {
                own: epoch,
                current: core.epoch(),
            })
        });
        self.disk_space.note(stepped.as_ref().err());
        if let Err(error) = stepped {
            // the step had no effect
            self.pending
                .borrow_mut()
                .retain(|pending| (pending.appended, pending.epoch) != (appended, epoch));
            return Err(error);
        }
        Ok(answered)
    }

    /// Answers the appends whose result is known.
    fn settle(&self) {
        let committed = self.committed();
        let core = self.core.borrow();
        let mut open = Vec::new();
        for pending in self.pending.take() {
            let PendingAppend {
                appended,
                epoch,
                answer,
            } = pending;
            let result = match append_outcome(&core, committed, appended, epoch) {
                AppendOutcome::Open => {
                    open.push(PendingAppend {
                        appended,
                        epoch,
                        answer,
                    });
                    continue;
                }
                AppendOutcome::Committed => Ok(appended),
                AppendOutcome::Never(current) => Err(AppendError::Fenced { own: epoch, current }),
                AppendOutcome::Unknown => {
                    let untold = std::io::Error::other(
                        "a snapshot replaced the part of the log that shows the result of an append",
                    );
                    let dir = self.files.borrow().dir.clone();
                    Err(LogFault::new("append", &dir, &untold).into())
                }
            };
            let _asker_may_be_gone = answer.send(result);
        }
        self.pending.replace(open);
    }

    /// Delivers ticks to the core; ends with the log.
    pub(super) async fn watch_time(own: Weak<Host>) {
        loop {
            let Some(host) = own.upgrade() else {
                return;
            };
            let changed = host.changed.notified();
            let now = reactor::now();
            let due = host.core.borrow().next_deadline().max(host.not_before.get());
            if host.fault.borrow().is_some() {
                return;
            }
            if due <= now {
                host.step(Event::Tick);
                // a deadline that does not move must not block the thread
                reactor::yield_now().await;
                continue;
            }
            let _due_or_changed = reactor::timeout(due.saturating_since(now), changed).await;
        }
    }
}

/// Whether the action gives the directory data of a cluster.
fn stores_data(action: &Action) -> bool {
    match action {
        Action::Found(_)
        | Action::Persist(_)
        | Action::Append { .. }
        | Action::StoreSnapshot { .. }
        | Action::InstallSnapshot { .. } => true,
        Action::KeepLog
        | Action::Truncate { .. }
        | Action::Ask { .. }
        | Action::Answer { .. }
        | Action::AnswerRecords { .. }
        | Action::AnswerSnapshot { .. }
        | Action::AnswerChange { .. }
        | Action::Fault(_) => false,
    }
}
