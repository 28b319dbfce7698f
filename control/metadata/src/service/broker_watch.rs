//! Liveness of brokers at the active controller. A heartbeat that needs no records is answered at once.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::clock::{BrokerClocks, Clock};
use engine::planted::{self, Bug};
use reactor::Instant;
use reactor::sync::Notify;
use types::{Offset, Timestamp};

use super::heartbeat_times::{HeartbeatTimes, silent_max};
use super::runner::Predecessor;
use super::session::Session;
use super::shared_state::SharedState;
use crate::controller::{
    ApiError, BrokerHeartbeat, BrokerStatus, Context, Controller, Decision, LeadershipChange, Liveness,
    MutationQuota, Request, Response,
};
use crate::delegation_token::TokenIndex;
use crate::image::{BrokerImage, ClusterImage, Impairment};
use crate::record::Record;
use crate::store::MetaLog;
use config::ClusterTiming;
use types::BrokerId;

const FITNESS_CHECK_EVERY: Duration = Duration::from_millis(100);

pub(super) struct BrokerWatch {
    state: Rc<SharedState>,
    controller: Controller,
    liveness: RefCell<Liveness>,
    mutation_quota: RefCell<MutationQuota>,
    token_index: RefCell<TokenIndex>,
    /// A single broker sends no heartbeats, and has nobody to take over its partitions.
    is_alone: bool,
    session: Duration,
    silent_max: Duration,
    heartbeat_times: RefCell<HeartbeatTimes>,
    own_clock: Clock,
    clocks: RefCell<BrokerClocks>,
    /// When a shared store last confirmed that this controller has not been replaced.
    confirmed: Cell<Instant>,
    /// The offset of the image with which this member became the controller.
    first_offset: Cell<Offset>,
    /// Notified when a deadline may have moved forward.
    changed: Notify,
}

impl BrokerWatch {
    pub(super) fn new(
        state: Rc<SharedState>,
        controller: Controller,
        own_clock: Clock,
        timing: &ClusterTiming,
        is_alone: bool,
    ) -> BrokerWatch {
        let session = Duration::from_millis(timing.session_timeout_ms);
        let liveness = RefCell::new(Liveness::new(timing));
        BrokerWatch {
            state,
            controller,
            liveness,
            mutation_quota: RefCell::default(),
            token_index: RefCell::default(),
            is_alone,
            session,
            silent_max: silent_max(Duration::from_millis(timing.heartbeat_interval_ms), session),
            heartbeat_times: RefCell::default(),
            own_clock,
            clocks: RefCell::default(),
            confirmed: Cell::default(),
            first_offset: Cell::new(Offset::NONE),
            changed: Notify::new(),
        }
    }

    pub(super) fn controller(&self) -> &Controller {
        &self.controller
    }

    pub(super) fn changed(&self) -> &Notify {
        &self.changed
    }

    /// This member has become the controller.
    pub(super) fn took_over(&self, image: &ClusterImage, predecessor: Option<Predecessor>) {
        let now = reactor::now();
        let silent = predecessor.map(|(id, suspicion)| (id, suspicion.silent_since));
        let mut liveness = self.liveness.borrow_mut();
        self.controller.update_timeouts(&mut liveness, now, image);
        liveness.took_over(now, image, silent);
        // Only the earlier controllers knew whom they had deposed.
        for broker in image.nodes().keys() {
            liveness.leadership_changed(now, *broker, image.position().offset, LeadershipChange::Deposed);
        }
        if let Some((dead, _)) = predecessor.filter(|(_, suspicion)| suspicion.is_gone) {
            liveness.gone(now, dead);
        }
        let predecessor = predecessor.map(|(id, _)| id);
        self.heartbeat_times
            .borrow_mut()
            .took_over(now, image, predecessor);
        self.first_offset.set(image.position().offset);
        // The store has just accepted this controller.
        self.confirmed.set(now);
    }

    /// The metadata log up to `offset` has changed the leaderships of these brokers.
    pub(super) fn leaderships_changed(
        &self,
        changes: &BTreeSet<(BrokerId, LeadershipChange)>,
        offset: Offset,
    ) {
        let mut liveness = self.liveness.borrow_mut();
        for (broker, change) in changes {
            liveness.leadership_changed(reactor::now(), *broker, offset, *change);
        }
    }

    /// Whether the broker has a session that has not ended.
    pub(super) fn is_live(&self, broker: BrokerId) -> bool {
        self.liveness.borrow().is_live(reactor::now(), broker)
    }

    /// Whether the broker's process has just sent a heartbeat, or has had no time to react to this controller. A process sends none to a
    /// controller with its own id. In a shared store it deposes that controller instead, and in a quorum this one resigns.
    pub(super) fn is_heard(&self, broker: BrokerId) -> bool {
        let (heard, log) = (self.heartbeat_times.borrow().last_heard(broker), self.state.log());
        let has_rivals =
            || !log.is_local() || (log.voters().len() > 1 && !planted::is(Bug::CopyJudgesItself));
        (broker != self.state.me.id || has_rivals())
            && heard.is_some_and(|at| reactor::now().saturating_since(at) < self.silent_max)
    }

    /// The brokers that may have crashed together with this one: see [`Liveness::suspect_outage`].
    pub(super) fn suspect_outage(&self, image: &ClusterImage) -> Vec<BrokerId> {
        match self.is_registered(image) {
            true => Vec::new(),
            false => self.liveness.borrow_mut().suspect_outage(image),
        }
    }

    /// Whether the image has the registration of this process, and not only that of an earlier one.
    pub(super) fn is_registered(&self, image: &ClusterImage) -> bool {
        let me = &self.state.me;
        let own = image.node(me.id);
        own.is_some_and(|own| own.incarnation_id == me.incarnation_id)
    }

    /// Answers a heartbeat at once. `None` if the answer needs records, or if no majority has heard this
    /// controller for a session: then the heartbeat goes through the queue like other requests.
    pub(super) fn heartbeat(&self, heartbeat: &BrokerHeartbeat) -> Option<BrokerStatus> {
        let now = reactor::now();
        self.heartbeat_times.borrow_mut().heard(now, heartbeat.broker_id);
        let time = heartbeat.clock_ms.map(Timestamp);
        self.clocks.borrow_mut().heard(now, heartbeat.broker_id, time);
        let image = self.state.image();
        if self.majority_silence(&image) >= self.session {
            return None;
        }
        let request = Request::BrokerHeartbeat(heartbeat.clone());
        let decision = self.decide(request, &image, Offset(i64::MAX)).ok()?;
        match decision {
            Decision {
                response: Response::BrokerHeartbeat(status),
                records,
            } if records.is_empty() => Some(status),
            _ => None,
        }
    }

    /// How long ago it was certain that this controller had not been replaced. A session counted from later
    /// would keep leaders at work that a new controller has deposed. In a quorum the voters confirm it. With
    /// a shared store, most brokers follow the active controller, so their heartbeats confirm it.
    fn majority_silence(&self, image: &ClusterImage) -> Duration {
        self.state.log().majority_silence().unwrap_or_else(|| {
            let (now, own) = (reactor::now(), self.state.me.id);
            let heard = self.heartbeat_times.borrow().majority_heard(now, own, image);
            now.saturating_since(heard.max(self.confirmed.get()))
        })
    }

    /// While this member is the controller and most brokers are silent, asks the shared store whether it has
    /// been replaced. The silent brokers may be dead, and the others should keep working.
    pub(super) async fn ask_store(self: Rc<Self>) {
        let pause = self.session / 4;
        loop {
            reactor::sleep(pause).await;
            let Some(epoch) = self.state.leading() else {
                continue;
            };
            if self.majority_silence(&self.state.image()) < pause {
                continue;
            }
            let (log, asked) = (self.state.log(), reactor::now());
            let is_unchanged = log.is_unchanged(epoch, self.state.offset().next());
            if reactor::timeout(self.session, is_unchanged).await == Ok(true) {
                self.confirmed.set(asked);
            }
        }
    }

    /// Resigns when this node's disk stalls, when the brokers reach only other voters, or when this process may be a copy. A controller
    /// waits for its own metadata log and shards, so with a stalled disk it could not hand its partitions over. That wait also stops the
    /// runner, which is why this is a task of its own.
    pub(super) async fn resign_if_unfit(self: Rc<Self>, session: Arc<Session>) {
        loop {
            while self.state.leading().is_none() {
                self.state.changed().notified().await;
            }
            reactor::sleep(FITNESS_CHECK_EVERY).await;
            let is_known = |epoch: &_| self.state.controller().is_some_and(|known| known.epoch == *epoch);
            let Some(epoch) = self.state.leading().filter(is_known) else {
                continue;
            };
            if let Some(own) = self.state.image().node(self.state.me.id)
                && self.should_resign(own)
            {
                tracing::warn!(
                    epoch = epoch.0,
                    "this {}'s disk stalls; resigning as the controller",
                    own.role()
                );
                // A voter stores its resignation. That may block this thread, which then hears no verdict.
                session.health().set_impairment(Some(Impairment::DiskStalled));
                self.state.log().resign(epoch).await;
            } else if let MetaLog::Quorum(log) = self.state.log() {
                if let Some(successor) = self.successor_if_isolated() {
                    tracing::warn!(
                        epoch = epoch.0,
                        successor = successor.0,
                        "brokers reach another controller, but not this one; resigning. Check the firewall and the address of its listener"
                    );
                    log.resign_for(epoch, successor);
                } else if let Some(successor) = self.successor_if_unproven() {
                    tracing::info!(
                        epoch = epoch.0,
                        successor = successor.0,
                        "resigning, so that another voter decides whether this node's last process has ended"
                    );
                    log.resign_for(epoch, successor);
                }
            }
        }
    }

    /// A voter that has sent a heartbeat since the takeover, while another process is registered with this node's id. That process may
    /// still run, and only a controller with another id would hear it (invariant 24). A voter that has registered since does not count:
    /// it would not know that all brokers were down.
    fn successor_if_unproven(&self) -> Option<BrokerId> {
        let (image, own) = (self.state.image(), self.state.me.id);
        let is_taken = image.node(own).is_some_and(|own| !own.fenced) && !self.is_registered(&image);
        if !(is_taken && self.is_heard(own)) {
            return None;
        }
        let times = self.heartbeat_times.borrow();
        let mut voters = self.state.log().voters().into_iter();
        let has_stayed = |voter| {
            image
                .node(voter)
                .is_some_and(|node| node.epoch.0 <= self.first_offset.get().0)
        };
        voters.find(|voter| has_stayed(*voter) && times.last_heard(*voter) > times.last_heard(own))
    }

    fn successor_if_isolated(&self) -> Option<BrokerId> {
        let mut liveness = self.liveness.borrow_mut();
        // A broker that starts reads the whole log before its first heartbeat.
        if let Some(at) = self.state.last_broker_fetch() {
            liveness.isolation().broker_heard(at);
        }
        liveness
            .isolation()
            .successor(reactor::now(), &self.state.log().voters())
    }

    fn should_resign(&self, own: &BrokerImage) -> bool {
        self.liveness
            .borrow()
            .should_resign(reactor::now(), own, &self.state.log().voters())
    }

    pub(super) fn session_timeout(&self) -> Duration {
        self.session
    }

    /// The process of `broker` is dead.
    pub(super) fn gone(&self, broker: BrokerId) {
        self.liveness.borrow_mut().gone(reactor::now(), broker);
        self.changed.notify_waiters();
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        match self.is_alone {
            true => self.liveness.borrow().token_check().due(),
            false => self.liveness.borrow().next_deadline(),
        }
    }

    /// Records that are due by now.
    pub(super) fn tick(&self, image: &ClusterImage, next_offset: Offset) -> Vec<Record> {
        self.with_context(next_offset, Duration::ZERO, |context| {
            // Delegation tokens are removed by this time.
            context.wall_clock = self.own_clock.earliest(context.wall_clock);
            match self.is_alone {
                true => self.controller.remove_expired_tokens(context, image),
                false => self.controller.tick(context, image),
            }
        })
    }

    pub(super) fn decide(
        &self,
        request: Request,
        image: &ClusterImage,
        next_offset: Offset,
    ) -> Result<Decision, ApiError> {
        let majority_silence = match &request {
            Request::BrokerHeartbeat(_) => self.majority_silence(image),
            _ => Duration::ZERO,
        };
        self.with_context(next_offset, majority_silence, |context| {
            if matches!(request, Request::BrokerHeartbeat(_)) {
                let registered = image.nodes().keys().copied();
                let so_far = self.own_clock.trusted(context.now);
                context.majority_clock = self.clocks.borrow().majority(context.now, registered, so_far);
            }
            if request.deletes_topics() {
                // The bucket keeps a deleted topic from this time on. A clock that is behind must not shorten that (invariant 23).
                context.wall_clock = self.own_clock.latest(context.wall_clock);
            }
            self.controller.decide(context, request, image)
        })
    }

    fn with_context<T>(
        &self,
        next_offset: Offset,
        majority_silence: Duration,
        judge: impl FnOnce(&mut Context<'_>) -> T,
    ) -> T {
        let mut random = reactor::random_u64;
        judge(&mut Context {
            next_offset,
            voters: &self.state.log().voters(),
            random: &mut random,
            now: reactor::now(),
            wall_clock: Timestamp(reactor::wall_ms()),
            majority_clock: None,
            majority_silence,
            liveness: &mut self.liveness.borrow_mut(),
            mutation_quota: &mut self.mutation_quota.borrow_mut(),
            token_index: &mut self.token_index.borrow_mut(),
        })
    }
}
