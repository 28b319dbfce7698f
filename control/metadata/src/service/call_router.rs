//! Routes calls: into the queue while this broker is the controller, otherwise over the network to the
//! controller.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use engine::planted::{self, Bug};
use futures_util::future::{Either, select};
use reactor::sync::Notify;
use reactor::{Instant, mailbox};
use types::{ControllerEpoch, ErrorCode, Offset};

use super::broker_watch::BrokerWatch;
use super::peers::{Peer, PeerError, Peers};
use super::port::{CALL_TIMEOUT, Call, CallError, Decided, Outcome};
use super::predecessor;
use super::probe::{self, Found};
use super::queue::Queue;
use super::shared_state::{SharedState, Suspicion};
use super::stop_checks::StopChecks;
use super::wire::{Question, Reply};
use crate::controller::{ApiError, Request, Response, StoreCommand};
use crate::store::Leadership;

/// Calls under way to another broker. A guess; more calls wait in the mailboxes.
const FORWARDED_MAX: usize = 1024;
/// Pause between two tries to reach a missing controller.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Timeout for a connection: other members are near.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1000);

pub(super) struct CallRouter {
    state: Rc<SharedState>,
    queue: Rc<Queue>,
    watch: Rc<BrokerWatch>,
    stop_checks: Rc<StopChecks>,
    /// `None` for a cluster of one broker.
    peers: Option<Rc<dyn Peers>>,
    link: RefCell<Option<Link>>,
    connecting: Cell<bool>,
    linked: Notify,
    forwarded: Cell<usize>,
    returned: Notify,
}

/// The connection to the controller of an epoch.
#[derive(Clone)]
struct Link {
    epoch: ControllerEpoch,
    peer: Rc<dyn Peer>,
}

impl CallRouter {
    pub(super) fn new(
        state: Rc<SharedState>,
        queue: Rc<Queue>,
        watch: Rc<BrokerWatch>,
        peers: Option<Rc<dyn Peers>>,
    ) -> CallRouter {
        CallRouter {
            stop_checks: StopChecks::new(state.clone(), watch.clone()),
            state,
            queue,
            watch,
            peers,
            link: RefCell::new(None),
            connecting: Cell::new(false),
            linked: Notify::new(),
            forwarded: Cell::new(0),
            returned: Notify::new(),
        }
    }

    /// Routes the calls of one shard.
    pub(super) async fn serve(self: Rc<Self>, mut mailbox: mailbox::Receiver<Call>) {
        while let Some(call) = mailbox.recv().await {
            self.room().await;
            self.submit(call);
        }
    }

    async fn room(&self) {
        self.queue.room().await;
        loop {
            let returned = self.returned.notified();
            if self.forwarded.get() < FORWARDED_MAX {
                return;
            }
            returned.await;
        }
    }

    /// Accepts a call that another member sent to the controller; `false` if the queue is full.
    pub(super) fn take(self: &Rc<Self>, call: Call) -> bool {
        let is_taken = !self.queue.is_full();
        if is_taken {
            self.submit(call);
        }
        is_taken
    }

    pub(super) fn submit(self: &Rc<Self>, call: Call) {
        if let Request::Store(StoreCommand::Survey(action)) = call.request {
            let router = self.clone();
            reactor::spawn(async move {
                let status = super::store_survey::run(&router, &router.state, action).await;
                let decided = |status| Decided {
                    response: Response::Store(Some(status)),
                    offset: router.state.offset(),
                };
                let _asker_may_be_gone = call.answer.send(status.map(decided));
            })
            .detach();
            return;
        }
        let is_check = matches!(call.request, Request::CheckStop(_));
        if self.state.leading().is_some()
            || self.peers.is_none()
            || (is_check && planted::is(Bug::StopJudgedWithoutWrite))
        {
            self.decide(call);
            return;
        }
        let router = self.clone();
        self.forwarded.set(self.forwarded.get() + 1);
        reactor::spawn(async move {
            let outcome = router.forward(&call.request).await;
            router.forwarded.set(router.forwarded.get() - 1);
            router.returned.notify_waiters();
            match outcome {
                // This broker has become the controller in the meantime.
                None => router.submit(call),
                // For the rolling upgrade from 0.7.0, whose controller cannot check a stop. A write brings this broker's image up to date.
                Some(Err(CallError::Refused(error)))
                    if is_check && error.code == ErrorCode::UnsupportedVersion =>
                {
                    router.decide(call)
                }
                Some(outcome) => drop(call.answer.send(outcome)),
            }
        })
        .detach();
    }

    fn decide(self: &Rc<Self>, call: Call) {
        if let Request::CheckStop(question) = call.request {
            self.stop_checks.ask(self, question, call.answer);
            return;
        }
        if let Request::BrokerHeartbeat(heartbeat) = &call.request
            && let Some(status) = self.watch.heartbeat(heartbeat)
        {
            let decided = Decided {
                response: Response::BrokerHeartbeat(status),
                offset: self.state.offset(),
            };
            let _asker_may_be_gone = call.answer.send(Ok(decided));
            return;
        }
        if let Request::RegisterBroker(request) = &call.request
            && let Some(peers) = self.peers.clone()
            && let Some(registered) = predecessor::replaced_by(request, &self.state.image()).cloned()
        {
            let (router, request) = (self.clone(), request.clone());
            reactor::spawn(async move {
                let (watch, id) = (&router.watch, request.broker_id);
                if watch.is_heard(id)
                    || (watch.is_live(id) && !predecessor::has_ended(&*peers, &registered, &request).await)
                {
                    let refused = CallError::Refused(ApiError::duplicate_broker());
                    let _asker_may_be_gone = call.answer.send(Err(refused));
                } else if router.state.leading().is_some() {
                    router.queue.push(call);
                } else {
                    router.submit(call);
                }
            })
            .detach();
            return;
        }
        self.queue.push(call);
    }

    /// Sends a request to the controller, wherever it is, and waits for the answer.
    pub(super) async fn call(self: &Rc<Self>, request: Request) -> Outcome {
        let (answer, outcome) = reactor::oneshot();
        self.submit(Call { request, answer });
        match reactor::timeout(CALL_TIMEOUT, outcome).await {
            Ok(outcome) => outcome.unwrap_or(Err(CallError::Stopped)),
            Err(_) => Err(CallError::Undecided),
        }
    }

    /// `None`: this broker has become the controller; the request was not sent.
    async fn forward(&self, request: &Request) -> Option<Outcome> {
        let question = Question::Decide(Box::new(request.clone())).encode();
        let give_up = reactor::now() + CALL_TIMEOUT;
        loop {
            let changed = self.state.changed().notified();
            if self.state.leading().is_some() {
                return None;
            }
            if self.state.is_stopping() || reactor::now() >= give_up {
                return Some(Err(CallError::NoController));
            }
            let Some(controller) = self
                .state
                .controller()
                .filter(|controller| controller.controller != self.state.me.id)
            else {
                let _changed_or_late = reactor::timeout(left(give_up), changed).await;
                continue;
            };
            // Timeline otherwise: the voters were restored from old copies. Their leader creates a topic for this broker's client, just
            // before this broker refuses its log.
            if !matches!(request, Request::BrokerHeartbeat(_)) && !self.state.log().follows_controller() {
                self.pause(give_up).await;
                continue;
            }
            let reply = match self.link(&controller).await {
                Ok(peer) => self.ask(peer, &question, controller.epoch).await,
                Err(error) => Err(error),
            };
            match reply {
                Ok(reply) => {
                    self.state.trust(controller.epoch);
                    match self.interpret(request, &reply, controller.epoch, give_up).await {
                        Some(outcome) => return Some(outcome),
                        None => self.pause(give_up).await,
                    }
                }
                Err(PeerError::Lost(_)) if !can_be_repeated(request) => {
                    self.unlink(controller.epoch);
                    return Some(Err(CallError::Undecided));
                }
                Err(_) => {
                    self.unlink(controller.epoch);
                    self.pause(give_up).await;
                }
            }
        }
    }

    /// Waits for the answer as long as `epoch` is the controller's epoch. A machine that lost power or its
    /// network sends nothing, not even the end of the connection.
    async fn ask(
        &self,
        peer: Rc<dyn Peer>,
        question: &[u8],
        epoch: ControllerEpoch,
    ) -> Result<Vec<u8>, PeerError> {
        match select(pin!(peer.ask(question.to_vec())), pin!(self.overtaken(epoch))).await {
            Either::Left((reply, _)) => reply,
            Either::Right(((), _)) => Err(PeerError::Lost("there is another controller now".to_owned())),
        }
    }

    /// Resolves when there is a newer controller, perhaps this broker.
    async fn overtaken(&self, epoch: ControllerEpoch) {
        loop {
            let changed = self.state.changed().notified();
            let controller = self.state.controller();
            if self.state.leading().is_some() || controller.is_some_and(|controller| controller.epoch > epoch)
            {
                return;
            }
            changed.await;
        }
    }

    /// Waits for a change, but only shortly: the controller may answer soon.
    async fn pause(&self, give_up: Instant) {
        let changed = self.state.changed().notified();
        let _changed_or_late = reactor::timeout(left(give_up).min(RETRY_PAUSE), changed).await;
    }

    /// `None`: ask again. The request was meant for the controller of the epoch `asked`.
    async fn interpret(
        &self,
        request: &Request,
        reply: &[u8],
        asked: ControllerEpoch,
        give_up: Instant,
    ) -> Option<Outcome> {
        match Reply::decode(reply) {
            // The node was restored from an old copy, so its decision is no part of this broker's log.
            Ok(Reply::Decided {
                epoch: Some(epoch), ..
            }) if epoch < asked => Some(Err(CallError::NoController)),
            Ok(Reply::Decided { response, offset, .. }) => {
                let offset = Offset(offset);
                // The caller may look for the result on this broker, so wait until its shards have it. Do not
                // wait for a heartbeat: its answer proves that the controller lives, however late its log is
                // read here. A check has no result to look for.
                if !matches!(request, Request::BrokerHeartbeat(_) | Request::CheckStop(_)) {
                    let _reached = reactor::timeout(left(give_up), self.state.reached(offset)).await;
                }
                Some(Ok(Decided {
                    response: *response,
                    offset,
                }))
            }
            Ok(Reply::Refused(error)) => Some(Err(CallError::Refused(error))),
            Ok(Reply::Busy) => Some(Err(CallError::Busy)),
            Ok(Reply::Undecided) => Some(Err(CallError::Undecided)),
            Ok(Reply::NotController { .. }) => None,
            Ok(Reply::Misunderstood(_)) if matches!(request, Request::AlterUserScramCredentials(_)) => {
                let message = "The controller's version cannot import users. Finish the upgrade first.";
                let error = ApiError::new(ErrorCode::UnsupportedVersion, message);
                Some(Err(CallError::Refused(error)))
            }
            Ok(Reply::Misunderstood(_)) if matches!(request, Request::Balance(_)) => {
                let message = "The controller has a version without the balancer. Finish the upgrade first.";
                let error = ApiError::new(ErrorCode::UnsupportedVersion, message);
                Some(Err(CallError::Refused(error)))
            }
            Ok(Reply::Misunderstood(_)) if matches!(request, Request::CheckStop(_) | Request::NoOp) => {
                let error = ApiError::new(
                    ErrorCode::UnsupportedVersion,
                    "The controller has an earlier version.",
                );
                Some(Err(CallError::Refused(error)))
            }
            Ok(
                other @ (Reply::Pong
                | Reply::Suspects(_)
                | Reply::Store(_)
                | Reply::Process { .. }
                | Reply::Confirmed { .. }
                | Reply::Misunderstood(_)),
            ) => {
                tracing::error!(reply = ?other, "the controller's answer");
                Some(Err(CallError::NoController))
            }
            Err(error) => {
                tracing::error!(%error, "unknown answer of the controller");
                Some(Err(CallError::Undecided))
            }
        }
    }

    /// `None` for a cluster of one broker.
    pub(super) fn peers(&self) -> Option<Rc<dyn Peers>> {
        self.peers.clone()
    }

    /// The connection to this controller. Only one is opened at a time; other callers wait for it.
    pub(super) async fn link(&self, to: &Leadership) -> Result<Rc<dyn Peer>, PeerError> {
        let Some(peers) = &self.peers else {
            return Err(PeerError::Refused);
        };
        loop {
            let linked = self.linked.notified();
            if let Some(link) = self.link.borrow().as_ref().filter(|link| link.epoch == to.epoch) {
                return Ok(link.peer.clone());
            }
            if !self.connecting.replace(true) {
                break;
            }
            linked.await;
        }
        let connected = reactor::timeout(CONNECT_TIMEOUT, peers.connect(&to.endpoint)).await;
        self.connecting.set(false);
        let result = match connected {
            Ok(Ok(peer)) => {
                let link = Link {
                    epoch: to.epoch,
                    peer: peer.clone(),
                };
                self.link.replace(Some(link));
                self.watch_link(to, peers, peer.clone());
                Ok(peer)
            }
            Ok(Err(error)) => {
                if error == PeerError::Refused {
                    self.state.suspect(Suspicion::gone(to.epoch, reactor::now()));
                }
                Err(error)
            }
            Err(_) => Err(PeerError::Unreachable("no answer".to_owned())),
        };
        self.linked.notify_waiters();
        result
    }

    /// Waits for the connection to end, and then checks at once whether the controller's process is gone.
    fn watch_link(&self, controller: &Leadership, peers: &Rc<dyn Peers>, peer: Rc<dyn Peer>) {
        let (state, peers, controller) = (self.state.clone(), peers.clone(), controller.clone());
        let lost = peer.lost();
        drop(peer);
        reactor::spawn(async move {
            lost.await;
            let since = reactor::now();
            let is_current = || {
                state
                    .controller()
                    .is_some_and(|now| now.epoch == controller.epoch)
            };
            if !state.is_stopping()
                && is_current()
                && probe::ask(&*peers, &controller.endpoint).await == Found::Gone
                && is_current()
            {
                state.suspect(Suspicion::gone(controller.epoch, since));
            }
        })
        .detach();
    }

    /// Drops the connection to the controller of this epoch.
    pub(super) fn unlink(&self, epoch: ControllerEpoch) {
        let mut link = self.link.borrow_mut();
        if link.as_ref().is_some_and(|link| link.epoch <= epoch) {
            *link = None;
        }
    }
}

fn left(until: Instant) -> Duration {
    until.saturating_since(reactor::now())
}

/// Whether the request is idempotent. A leader repeats AlterPartition itself, because it must mark the repetition.
fn can_be_repeated(request: &Request) -> bool {
    matches!(
        request,
        Request::RegisterBroker(_)
            | Request::UnfenceBroker(_)
            | Request::BrokerHeartbeat(_)
            | Request::AssignDirectories(_)
            | Request::ReportDamage(_)
            | Request::ReportLogs(_)
            | Request::Mirror(_)
            | Request::Store(_)
            | Request::CheckStop(_)
            | Request::NoOp
            | Request::AllocateProducerIds(_)
            | Request::AutoCreateTopics(_)
    )
}
