//! Runs one coordinator on its partition.
//!
//! ```text
//! request, image --> coordinator --Append--> partition (in order) --replicated--> Committed --> coordinator --Respond--> client
//! timer, marker  -->             --Call----> the host's work     --------------> Reply ------>
//! ```

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, VecDeque};
use std::future::Future;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use coordinator::{
    Action, AppendFailure, Coordinator, EncodedRecord, Event, MonotonicMs, Now, RequestContext, Ticket,
    Token, TransactionResult,
};
use engine::batch::{BatchBuilder, BatchError};
use engine::clock::Clock;
use engine::log::AppendError;
use engine::planted::{self, Bug};
use futures_util::future::{Either, select};
use metadata::image::{ClusterImage, Delta};
use reactor::oneshot;
use reactor::sync::Notify;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionId, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::commit_deadlines::CommitDeadlines;
use super::hosts::Hosted;
use crate::partition::append_checks::check_replicas;
use crate::partition::{Marker, Origin, Partition, ProduceError, Unacknowledged};
use crate::shard::Shard;

/// Offsets in a transaction have no sequence numbers, as in Kafka.
const NO_SEQUENCE: Sequence = Sequence(-1);

/// See the module's documentation.
pub struct Host<C: Coordinator> {
    coordinator: RefCell<C>,
    clock: Clock,
    /// Weak, because the shard owns its hosts.
    shard: Weak<Shard>,
    partition: Rc<Partition>,
    waiting: RefCell<HashMap<Token, oneshot::Sender<C::Response>>>,
    next_token: Cell<u64>,
    /// Appends that may not be replicated yet, in log order, each with the end of the log after it.
    uncommitted: RefCell<VecDeque<(Offset, Uncommitted)>>,
    calls: RefCell<VecDeque<C::Call>>,
    called: Notify,
    deadlines: RefCell<CommitDeadlines>,
    /// An append has timed out, and none has been committed since. Further records are rejected, but no markers.
    is_overdue: Cell<bool>,
    /// The last append has failed. The log has one line for many.
    has_failed: Cell<bool>,
    appended: Notify,
    timers_changed: Notify,
    loaded: Cell<bool>,
    started: Notify,
    stopped: Cell<bool>,
    ended: Notify,
}

enum Uncommitted {
    Records(Ticket),
    /// The channel notifies the marker's sender when the coordinator has applied it.
    Marker(Marker, oneshot::Sender<()>),
}

impl<C: Hosted> Host<C> {
    pub(super) fn new(shard: &Rc<Shard>, partition: Rc<Partition>) -> Rc<Host<C>> {
        let deadlines = CommitDeadlines::new(shard.node.config.offsets.commit_timeout_ms);
        Rc::new(Host {
            coordinator: RefCell::new(C::new(shard)),
            clock: partition.log.config().clock.clone(),
            shard: Rc::downgrade(shard),
            partition,
            waiting: RefCell::default(),
            next_token: Cell::new(0),
            uncommitted: RefCell::default(),
            calls: RefCell::default(),
            called: Notify::new(),
            deadlines: RefCell::new(deadlines),
            is_overdue: Cell::new(false),
            has_failed: Cell::new(false),
            appended: Notify::new(),
            timers_changed: Notify::new(),
            loaded: Cell::new(false),
            started: Notify::new(),
            stopped: Cell::new(false),
            ended: Notify::new(),
        })
    }

    /// Reads the coordinator, for metrics.
    pub fn inspect<T>(&self, read: impl FnOnce(&C) -> T) -> T {
        read(&self.coordinator.borrow())
    }

    /// The partition and its leader epoch. `None` unless the coordinator is loaded and serves.
    pub fn leadership(&self) -> Option<(PartitionId, LeaderEpoch)> {
        let serves = self.loaded.get() && !self.stopped.get();
        serves.then(|| {
            (
                self.partition.id.partition,
                LeaderEpoch(self.partition.leader_epoch()),
            )
        })
    }

    pub(super) fn with_coordinator<T>(&self, load: impl FnOnce(&mut C) -> T) -> T {
        load(&mut self.coordinator.borrow_mut())
    }

    /// Starts once the replayed log is committed on all in-sync replicas. Until then a successor may lack its last records, so no
    /// client may learn of them, and no marker may follow from them.
    pub(super) async fn start_when_replicated(self: Rc<Self>, shard: Rc<Shard>) {
        let end = self.partition.log.end_offset();
        if planted::is(Bug::UnreplicatedStateServed) || self.replicate(end).await {
            self.start(&shard);
        }
    }

    fn start(self: &Rc<Self>, shard: &Rc<Shard>) {
        let epoch = LeaderEpoch(self.partition.leader_epoch());
        self.coordinator
            .borrow_mut()
            .loaded(now(&self.clock), &shard.image(), epoch);
        self.loaded.set(true);
        self.started.notify_waiters();
        self.act();
        reactor::spawn(self.clone().run_commits()).detach();
        reactor::spawn(self.clone().run_timers()).detach();
        reactor::spawn(self.clone().run_calls(shard.clone())).detach();
    }

    /// Returns when this host serves requests or has stopped, and at the latest after `timeout`.
    pub(super) async fn await_load(&self, timeout: Duration) {
        if !self.loaded.get() {
            let started = self.unless_stopped(self.started.notified());
            let _may_still_load = reactor::timeout(timeout, started).await;
        }
    }

    /// Whether this host gave up its partition or was stopped.
    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.get()
    }

    pub(super) fn stop(&self) {
        self.stopped.set(true);
        self.coordinator.borrow_mut().unload();
        self.act();
        self.appended.notify_waiters();
        self.timers_changed.notify_waiters();
        self.called.notify_waiters();
        self.ended.notify_waiters();
        self.uncommitted.borrow_mut().clear();
    }

    pub(super) fn on_image(&self, image: &Arc<ClusterImage>, delta: &Delta) {
        if !self.loaded.get() || self.stopped.get() {
            return;
        }
        self.coordinator
            .borrow_mut()
            .on_image(now(&self.clock), image, delta);
        self.act();
    }

    /// Asks the coordinator. The answer can take as long as a rebalance.
    pub(super) async fn request(
        &self,
        context: RequestContext,
        request: C::Request,
    ) -> Result<C::Response, ErrorCode> {
        let token = Token(self.next_token.get());
        self.next_token.set(token.0 + 1);
        let (answer, answered) = reactor::oneshot();
        self.waiting.borrow_mut().insert(token, answer);
        self.handle(Event::Request {
            token,
            context,
            request,
        });
        answered.await.map_err(|_| ErrorCode::NotCoordinator)
    }

    /// Writes the marker that ends a producer's transaction here. Resolves when the coordinator has the outcome.
    pub(super) async fn end_transaction(&self, marker: Marker) -> Result<(), ErrorCode> {
        if !self.loaded.get() {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        if self.stopped.get() {
            return Err(ErrorCode::NotCoordinator);
        }
        let end = self
            .partition
            .append_marker(&marker)
            .map_err(|error| error.code())?;
        let (done, is_done) = reactor::oneshot();
        self.wait_for(end, Uncommitted::Marker(marker, done));
        is_done.await.map_err(|_| ErrorCode::NotCoordinator)
    }

    fn wait_for(&self, end: Offset, uncommitted: Uncommitted) {
        self.uncommitted.borrow_mut().push_back((end, uncommitted));
        self.appended.notify_waiters();
    }

    fn handle(&self, event: Event<C::Request, C::Reply>) {
        self.coordinator.borrow_mut().handle(now(&self.clock), event);
        self.act();
    }

    /// Performs the coordinator's actions, in order.
    fn act(&self) {
        loop {
            let action = self.coordinator.borrow_mut().poll_action();
            match action {
                None => break,
                Some(Action::Respond { token, response }) => {
                    let client = self.waiting.borrow_mut().remove(&token);
                    if let Some(client) = client {
                        let _client_may_be_gone = client.send(response);
                    }
                }
                Some(Action::Append { .. }) if self.stopped.get() => {}
                Some(Action::Append {
                    ticket,
                    producer,
                    records,
                }) => self.append(ticket, producer, &records),
                Some(Action::Call(call)) => {
                    self.calls.borrow_mut().push_back(call);
                    self.called.notify_waiters();
                }
            }
        }
        self.timers_changed.notify_waiters();
    }

    fn append(
        &self,
        ticket: Ticket,
        producer: Option<(ProducerId, ProducerEpoch)>,
        records: &[EncodedRecord],
    ) {
        match self.write(producer, records) {
            Ok(end) => {
                self.has_failed.set(false);
                self.deadlines
                    .borrow_mut()
                    .appended(monotonic(reactor::now()), ticket);
                self.wait_for(end, Uncommitted::Records(ticket));
            }
            Err(error) => {
                // The timeout of an overdue append has been logged already.
                if !matches!(error, ProduceError::Overdue) && !self.has_failed.replace(true) {
                    tracing::error!(topic = C::TOPIC, partition = self.partition.id.partition.0, %error, "a coordinator's records were not appended");
                }
                let failure = match error {
                    ProduceError::Unavailable(_) | ProduceError::Deposed => AppendFailure::NotLeader,
                    ProduceError::NotEnoughReplicas(_) | ProduceError::Overdue => {
                        AppendFailure::NotEnoughReplicas
                    }
                    ProduceError::Batch(BatchError::TooLarge { .. })
                    | ProduceError::Append(AppendError::LargerThanSegment { .. }) => AppendFailure::TooLarge,
                    ProduceError::Disk(_) | ProduceError::Append(_) => AppendFailure::Storage,
                    _ => AppendFailure::Unknown,
                };
                self.coordinator
                    .borrow_mut()
                    .handle(now(&self.clock), Event::AppendFailed { ticket, failure });
            }
        }
    }

    /// Writes the records of one decision as one batch, so that a crash leaves all or none of them.
    fn write(
        &self,
        producer: Option<(ProducerId, ProducerEpoch)>,
        records: &[EncodedRecord],
    ) -> Result<Offset, ProduceError> {
        let at = Timestamp(reactor::wall_ms());
        let mut batch = BatchBuilder::new(Offset(0));
        if let Some((id, epoch)) = producer {
            batch = batch.producer(id, epoch, NO_SEQUENCE).transactional();
        }
        for record in records {
            batch.append(at, Some(&record.key), record.value.as_deref());
        }
        let shard = self.shard.upgrade().ok_or(ProduceError::Deposed)?;
        check_replicas(&shard, &self.partition)?;
        if self.is_overdue.get() {
            return Err(ProduceError::Overdue);
        }
        let appended = self.partition.append(batch.build()?, Origin::Coordinator)?;
        Ok(appended.commit_offset())
    }

    /// Waits for one commit at a time. Records appended meanwhile share the next one.
    async fn run_commits(self: Rc<Self>) {
        while !self.stopped.get() {
            let last = self.uncommitted.borrow().back().map(|(end, _)| *end);
            let Some(end) = last else {
                self.appended.notified().await;
                continue;
            };
            if self.replicate(end).await {
                self.report_committed(end);
            }
        }
    }

    /// Waits until all in-sync replicas have the log below `end`. If they never will, it stops this host and returns `false`.
    async fn replicate(&self, end: Offset) -> bool {
        if let Err(fault) = self.partition.commit(end).await {
            // A stopped host has answered its clients, and its log may have been closed or deleted since.
            if !(self.stopped.get() && fault.is_gone()) {
                tracing::error!(topic = C::TOPIC, partition = self.partition.id.partition.0, %fault, "a coordinator's records are not durable: unloading it");
                self.stop();
            }
            return false;
        }
        // Timeline of the loss otherwise: the offset is on this disk only, the client learns that it is
        // committed, this broker dies, and the group reads records again that it had processed.
        if planted::is(Bug::CoordinatorAnswersEarly) {
            return !self.stopped.get();
        }
        // A stopped host must not wait: the wait keeps the partition open, which may have to move or to close.
        if let Some(Err(Unacknowledged)) = self.unless_stopped(self.partition.replicated(end)).await {
            self.stop();
        }
        !self.stopped.get()
    }

    /// Tells the coordinator what is replicated, in log order: offsets of a producer's next transaction must not count
    /// because of a marker before them.
    fn report_committed(&self, end: Offset) {
        let mut last_ticket = None;
        loop {
            let next = {
                let mut uncommitted = self.uncommitted.borrow_mut();
                let is_committed = uncommitted.front().is_some_and(|(of, _)| *of <= end);
                is_committed.then(|| uncommitted.pop_front()).flatten()
            };
            match next {
                Some((_, Uncommitted::Records(ticket))) => last_ticket = Some(ticket),
                Some((_, Uncommitted::Marker(marker, done))) => {
                    self.report_records(last_ticket.take());
                    self.handle(Event::TransactionEnded {
                        producer_id: marker.producer_id,
                        result: match marker.is_committed {
                            true => TransactionResult::Commit,
                            false => TransactionResult::Abort,
                        },
                    });
                    let _sender_may_be_gone = done.send(());
                }
                None => return self.report_records(last_ticket.take()),
            }
        }
    }

    fn report_records(&self, up_to: Option<Ticket>) {
        let Some(ticket) = up_to else { return };
        self.deadlines.borrow_mut().committed(ticket);
        self.is_overdue.set(false);
        self.handle(Event::Committed { up_to: ticket });
    }

    /// Does the coordinator's work outside its partition, until the partition gets another leader.
    async fn run_calls(self: Rc<Self>, shard: Rc<Shard>) {
        while !self.stopped.get() {
            let called = self.called.notified();
            let calls = std::mem::take(&mut *self.calls.borrow_mut());
            if calls.is_empty() {
                called.await;
                continue;
            }
            for call in calls {
                let (host, shard) = (self.clone(), shard.clone());
                let work = async move {
                    if let Some(reply) = host.unless_stopped(C::perform(shard, call)).await {
                        host.handle(Event::Reply(reply));
                    }
                };
                reactor::spawn(work).detach();
            }
        }
    }

    async fn unless_stopped<T>(&self, wait: impl Future<Output = T>) -> Option<T> {
        let ended = self.ended.notified();
        if self.stopped.get() {
            return None;
        }
        match select(pin!(wait), pin!(ended)).await {
            Either::Left((done, _)) => Some(done),
            Either::Right(_) => None,
        }
    }

    /// Makes clients retry if replication takes too long. The records stay in the log, and count once they
    /// are committed.
    fn expire_commits(&self) {
        loop {
            let expired = self.deadlines.borrow_mut().pop_expired(monotonic(reactor::now()));
            let Some(ticket) = expired else { return };
            self.handle(Event::CommitTimedOut { ticket });
            if !self.is_overdue.replace(true) {
                tracing::warn!(
                    topic = C::TOPIC,
                    partition = self.partition.id.partition.0,
                    "records are not replicated within offsets.commit.timeout.ms: clients are asked to retry"
                );
            }
        }
    }

    async fn run_timers(self: Rc<Self>) {
        while !self.stopped.get() {
            self.expire_commits();
            let deadlines = [
                self.coordinator.borrow().next_deadline(),
                self.deadlines.borrow().next_deadline(),
            ];
            let deadline = deadlines.into_iter().flatten().min();
            let changed = self.timers_changed.notified();
            let Some(deadline) = deadline else {
                changed.await;
                continue;
            };
            let wait = deadline.0.saturating_sub(monotonic(reactor::now()).0);
            if wait == 0 {
                self.handle(Event::Tick);
                continue;
            }
            let (changed, slept) = (pin!(changed), pin!(reactor::sleep(Duration::from_millis(wait))));
            match select(changed, slept).await {
                Either::Left(_) => {}
                Either::Right(_) => self.handle(Event::Tick),
            }
        }
    }
}

/// Reads the monotonic clock and the wall clock.
fn now(clock: &Clock) -> Now {
    let instant = reactor::now();
    let (earliest, latest) = clock.bounds(instant, Timestamp(reactor::wall_ms()));
    Now {
        monotonic: monotonic(instant),
        wall: latest,
        doubt_ms: latest.0.saturating_sub(earliest.0),
    }
}

fn monotonic(instant: reactor::Instant) -> MonotonicMs {
    MonotonicMs(instant.as_nanos() / 1_000_000)
}
