//! Starting and ending the control thread.

use std::cell::RefCell;
use std::future::Future;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, LocalBoxFuture, select};
use reactor::{mailbox, oneshot};
use thiserror::Error;
use types::{BrokerEpoch, Offset};

use super::admission::{self, AdmissionError};
use super::broker_watch::BrokerWatch;
use super::call_router::CallRouter;
use super::last_copy;
use super::log_reader::{self, LogReader};
use super::membership::{Membership, PREDECESSOR_SESSIONS, Registration};
use super::metrics::ControlMetrics;
use super::missed_move::{self, Known};
use super::peers::{OpenNetwork, Peers};
use super::port::{Call, CallError, ControllerPort, ServiceFault};
use super::predecessor;
use super::queue::Queue;
use super::relocation::{NextStore, Relocation};
use super::remote::RemoteCalls;
use super::replay::{ReplayError, Replayed, replay};
use super::runner::{Publish, Runner};
use super::session::Session;
use super::shared_state::SharedState;
use super::snapshots::Snapshots;
use super::store_watch::StoreWatch;
use crate::controller::Controller;
use crate::image::ClusterImage;
use crate::record::{BrokerEndpoint, Record};
use crate::store::{
    AppendError, LastCreation, LeadError, Member, MetaLog, OpenError, Opened, ReadError, StoreConfig,
};
use config::BrokerConfig;

pub struct ServiceConfig {
    pub broker: Arc<BrokerConfig>,
    /// The store that the data directory uses.
    pub store: StoreConfig,
    pub next_store: Option<NextStore>,
    /// This process. Its endpoint is that of the control listener, if there is one.
    pub member: Member,
    pub shard_count: usize,
    /// The number of threads that make calls; each gets a port.
    pub port_count: usize,
    /// For the control thread.
    pub reactor: reactor::Config,
    /// `None` for a cluster of one broker.
    pub network: Option<OpenNetwork>,
    pub session: Arc<Session>,
    pub metrics: Arc<ControlMetrics>,
    /// Initial records of a new cluster, in addition to the controller's own.
    pub first_records: Vec<Record>,
    /// An earlier release made or adopted the log directories.
    pub is_of_earlier_release: bool,
}

#[derive(Debug, Error)]
pub enum StartError {
    #[error("the metadata log: {0}")]
    Open(#[from] OpenError),
    #[error("the metadata log: {0}")]
    Read(#[from] ReadError),
    #[error("the metadata log: {0}")]
    Lead(#[from] LeadError),
    #[error("{0}")]
    Fault(#[from] ServiceFault),
    #[error("the metadata log has no record at offset {at}, but ends at {end}")]
    Ended { at: Offset, end: Offset },
    #[error("the metadata log is inconsistent: {0}")]
    Replay(#[from] ReplayError),
    #[error("the metadata log: {0}")]
    Admission(#[from] AdmissionError),
    #[error("the control listener: {0}")]
    Network(io::Error),
    #[error("the controller's thread: {0}")]
    Thread(#[from] io::Error),
    #[error("the controller's thread ended while it started")]
    Died,
}

/// A running control thread that has replayed the metadata log and takes calls.
pub struct Started {
    pub service: ControllerService,
    /// One per shard.
    pub ports: Vec<ControllerPort>,
    pub log_reader: LogReader,
    /// The image that the shards begin with. Publishes continue from it without a gap.
    pub image: Arc<ClusterImage>,
}

/// Opens the metadata log on a new thread and replays it. If the cluster has only this broker, also begins a
/// controller epoch.
///
/// The caller of an `async fn` compiles its body and all that it awaits. This future is boxed, so that the
/// control thread and the clients of the stores are compiled here, and not with the broker's optimisation.
#[inline(never)]
pub fn start(
    config: ServiceConfig,
    publish: Box<dyn Publish>,
) -> LocalBoxFuture<'static, Result<Started, StartError>> {
    Box::pin(start_thread(config, publish))
}

async fn start_thread(config: ServiceConfig, publish: Box<dyn Publish>) -> Result<Started, StartError> {
    let (ports, mailboxes): (Vec<_>, Vec<_>) = (0..config.port_count).map(|_| ControllerPort::new()).unzip();
    let (started, has_started) = reactor::oneshot();
    let (stop, stopped) = reactor::oneshot();
    let (ended, outcome) = reactor::oneshot();
    let (commands, ordered) = mailbox::channel(COMMANDS);
    let (log_reader, reads) = LogReader::new();
    let reactor_config = config.reactor.clone();
    let thread = reactor::thread(reactor_config, move || async move {
        match prepare(config, publish).await {
            Ok(prepared) => {
                let image = Arc::new(prepared.runner.seen.image.clone());
                if started.send(Ok(image)).is_ok() {
                    reactor::spawn(log_reader::serve(prepared.runner.state.clone(), reads)).detach();
                    let result = serve(prepared, mailboxes, ordered, stopped).await;
                    let _ = ended.send(result);
                }
            }
            Err(error) => drop(started.send(Err(error))),
        }
    })?;
    let image = has_started.await.map_err(|_| StartError::Died)??;
    let service = ControllerService {
        stop: Some(stop),
        commands: Rc::new(RefCell::new(commands)),
        outcome,
        thread,
    };
    Ok(Started {
        service,
        ports,
        log_reader,
        image,
    })
}

/// Commands of the main thread that may wait.
const COMMANDS: usize = 16;

/// Commands of the main thread to the control thread.
pub(super) enum Command {
    Join(
        Registration,
        oneshot::Sender<()>,
        oneshot::Sender<Result<BrokerEpoch, CallError>>,
    ),
    Leave(Duration, oneshot::Sender<()>),
    Advertise(Vec<BrokerEndpoint>, oneshot::Sender<Result<(), CallError>>),
}

pub(super) struct Prepared {
    pub(super) runner: Runner,
    membership: Rc<Membership>,
}

pub(super) async fn prepare(
    config: ServiceConfig,
    publish: Box<dyn Publish>,
) -> Result<Prepared, StartError> {
    let is_alone = config.network.is_none();
    if is_alone {
        config
            .session
            .clock()
            .compare(engine::clock::MajorityTime::NotCompared);
    }
    let mut member = config.member;
    let mut network = None;
    if let Some(open) = config.network {
        let opened = open().await.map_err(StartError::Network)?;
        member.endpoint = opened.endpoint.clone();
        network = Some(opened);
    }
    if let StoreConfig::Quorum(quorum) = &config.store {
        admission::check_copy(&quorum.dir, &member, config.is_of_earlier_release).await?;
    }
    let peers: Option<Rc<dyn Peers>> = network.as_ref().map(|network| network.peers.clone());
    let mut store_watch = StoreWatch::new(config.metrics.clone(), config.store.endpoints());
    let relocation = Relocation::new(config.store, config.next_store, &member, peers.clone());
    let opening = store_watch.while_opening(MetaLog::open(relocation.store(), &member));
    let known = Known {
        reached: relocation.store().followed_end(),
        ..Known::default()
    };
    let Opened { log, cluster_id } = match missed_move::unless_moved(&relocation, known, opening).await {
        Ok(Ok(opened)) => opened,
        // An operator may have deleted the previous store's keys, or restored them from a backup.
        Ok(Err(error @ (OpenError::WentBack { .. } | OpenError::OtherLog { .. }))) => {
            match missed_move::find(&relocation, known).await {
                Some(kind) => relocation.join(&kind, None).await?,
                None => return Err(error.into()),
            }
        }
        Ok(Err(error)) => return Err(error.into()),
        Err(kind) => relocation.join(&kind, None).await?,
    };
    let last_creation = LastCreation::check(relocation.store(), &log, member.id, &config.broker.log_dirs)?;
    let timing = &config.broker.cluster;
    let session_timeout = Duration::from_millis(timing.session_timeout_ms);
    let heartbeat_every = Duration::from_millis(timing.heartbeat_interval_ms);
    let controller = Controller::new(&config.broker, config.shard_count);
    let state = Rc::new(SharedState::new(
        member,
        config.session.clone(),
        relocation,
        log,
        ClusterImage::empty(&cluster_id),
        config.metrics,
    ));
    let queue = Rc::new(Queue::default());
    let clock = config.session.clock().clone();
    let watch = Rc::new(BrokerWatch::new(
        state.clone(),
        controller,
        clock,
        timing,
        is_alone,
    ));
    let router = Rc::new(CallRouter::new(
        state.clone(),
        queue.clone(),
        watch.clone(),
        peers.clone(),
    ));
    let membership = Rc::new(Membership::new(
        state.clone(),
        router.clone(),
        config.session,
        session_timeout,
        heartbeat_every,
    ));
    if let Some((network, peers)) = network.zip(peers.clone()) {
        let calls = RemoteCalls::new(state.clone(), router.clone(), watch.clone(), peers);
        // Serve before the log is known: the voters of a quorum need each other's answers to learn it.
        (network.serve)(Rc::new(calls));
    }
    if !is_alone {
        reactor::spawn(store_watch.run(state.clone(), membership.clone())).detach();
    }
    state.metrics().start_waits_for("the records of the metadata log");
    let seen = read_log(&state, cluster_id).await?;
    if matches!(state.log(), MetaLog::Embedded(_)) {
        admission::check(state.me.id, &state.log().voters(), &seen.image)?;
        admission::check_tiered(&seen.image, config.is_of_earlier_release)?;
    }
    let formatted = state.log().bootstrap_records()?.unwrap_or_default();
    admission::check_levels(&seen.image, &formatted)?;
    admission::check_bucket(&seen.image, config.broker.remote.is_some())?;
    if let Some(peers) = peers.as_deref().filter(|_| !state.log().is_local()) {
        let timeout = session_timeout * PREDECESSOR_SESSIONS;
        state.metrics().start_waits_for("this node's last process to end");
        predecessor::await_end(peers, &state.me, &seen.image, timeout).await?;
    }
    state.set_image(Arc::new(seen.image.clone()));
    let mut runner = Runner {
        state,
        session: membership.session.clone(),
        router,
        queue,
        watch,
        peers,
        seen,
        publish,
        snapshots: Snapshots::new(config.broker.metadata_snapshot_bytes),
        last_creation,
        is_alone,
        has_shards: false,
        refused_until: None,
        first_records: config.first_records,
    };
    if is_alone {
        // There are no shards yet. The image that they begin with contains the changes of the takeover.
        let epoch = runner.state.log().lead(None).await?;
        runner.take_over(epoch, None).await?;
    }
    Ok(Prepared { runner, membership })
}

/// Replays the log. If it has ended, follows it to the next store.
async fn read_log(state: &SharedState, cluster_id: String) -> Result<Replayed, StartError> {
    loop {
        let log = state.log();
        let known = Known {
            since: log.start_offset(),
            ..Known::default()
        };
        match missed_move::unless_moved(&state.relocation, known, log.caught_up()).await {
            Ok(caught_up) => caught_up.map_err(|fault| ServiceFault::from(AppendError::from(fault)))?,
            Err(kind) => {
                state.relocation.join(&kind, Some(state)).await?;
                continue;
            }
        }
        let mut seen = replay(&log, log.learned_cluster_id().as_ref().unwrap_or(&cluster_id)).await?;
        if seen.has_ended() {
            state.relocation.continue_log(state, &mut seen, false).await?;
        } else if let Some(kind) = missed_move::find_before_leading(state, &seen.image).await {
            state.relocation.join(&kind, Some(state)).await?;
        } else {
            return Ok(seen);
        }
    }
}

pub(super) async fn serve(
    prepared: Prepared,
    mailboxes: Vec<mailbox::Receiver<Call>>,
    mut ordered: mailbox::Receiver<Command>,
    stopped: oneshot::Receiver<()>,
) -> Result<(), ServiceFault> {
    let Prepared {
        mut runner,
        membership,
    } = prepared;
    runner.has_shards = true;
    for mailbox in mailboxes {
        reactor::spawn(runner.router.clone().serve(mailbox)).detach();
    }
    let is_alone = runner.is_alone;
    let state = runner.state.clone();
    reactor::spawn(async move { state.follow_refusals().await }).detach();
    let state = runner.state.clone();
    reactor::spawn(async move { last_copy::expire(&state).await }).detach();
    if !is_alone {
        let state = runner.state.clone();
        reactor::spawn(async move { state.follow_controller().await }).detach();
        reactor::spawn(runner.watch.clone().resign_if_unfit(runner.session.clone())).detach();
        let is_prepared = runner.state.relocation.next().is_some();
        if is_prepared || !runner.state.log().is_local() {
            reactor::spawn(runner.watch.clone().ask_store()).detach();
        }
    }
    let member = membership.clone();
    let superseded = Box::pin(async move {
        let (superseded, left_behind) = (member.superseded(), missed_move::watch(&member.state));
        select(pin!(superseded), pin!(left_behind)).await.factor_first().0
    });
    reactor::spawn(async move {
        while let Some(command) = ordered.recv().await {
            let membership = membership.clone();
            reactor::spawn(async move {
                match command {
                    Command::Join(registration, registered, answer) => {
                        let joined = match is_alone {
                            true => membership.join_alone(registration).await,
                            false => membership.join(registration, registered).await,
                        };
                        let _asker_may_be_gone = answer.send(joined);
                    }
                    Command::Advertise(endpoints, answer) => {
                        let registered = membership.advertise(endpoints).await;
                        let _asker_may_be_gone = answer.send(registered);
                    }
                    Command::Leave(timeout, answer) => {
                        membership.leave(timeout).await;
                        let _asker_may_be_gone = answer.send(());
                    }
                }
            })
            .detach();
        }
    })
    .detach();
    let state = runner.state.clone();
    // The sender is dropped to stop this thread, also when its owner is gone.
    reactor::spawn(async move {
        let _ = stopped.await;
        state.stop();
    })
    .detach();
    let state = runner.state.clone();
    let timed_out = async {
        state.stopped().await;
        reactor::sleep(STOP_TIMEOUT).await;
    };
    let ended = match select(Box::pin(runner.run()), select(superseded, Box::pin(timed_out))).await {
        Either::Left((ended, _)) => ended,
        Either::Right((Either::Left((fault, _)), _)) => Err(fault),
        // An append may be under way. Its callers got `Undecided`; the next start reads from the log whether
        // it succeeded.
        Either::Right(_) => {
            tracing::warn!("stopped without an answer from the store");
            Ok(())
        }
    };
    last_copy::save_current(&state).await;
    ended
}

/// How long a stopping broker waits for a store that does not answer, such as a quorum whose other voters are
/// gone for good. As long as callers wait for the store. A guess.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Changes the registration of this broker while it is a member.
pub struct Registrar(Rc<RefCell<mailbox::Sender<Command>>>);

impl Registrar {
    /// Replaces the addresses for clients. Returns when every shard of this broker knows them.
    pub async fn advertise(&self, endpoints: Vec<BrokerEndpoint>) -> Result<(), CallError> {
        let (answer, registered) = reactor::oneshot();
        let sent = self
            .0
            .borrow_mut()
            .try_send(Command::Advertise(endpoints, answer));
        match sent {
            Ok(()) => registered.await.unwrap_or(Err(CallError::Stopped)),
            Err(_) => Err(CallError::Busy),
        }
    }
}

/// The control thread. Dropping this stops the thread without waiting for it.
pub struct ControllerService {
    stop: Option<oneshot::Sender<()>>,
    commands: Rc<RefCell<mailbox::Sender<Command>>>,
    outcome: oneshot::Receiver<Result<(), ServiceFault>>,
    thread: reactor::ThreadHandle,
}

impl ControllerService {
    /// Registers the broker and waits until the controller unfences it. `registered` resolves in between,
    /// when every shard knows what the registration has changed. Until then the shards see leaderships of an
    /// earlier process, whose log may have had more records than this one's.
    pub fn join(
        &mut self,
        registration: Registration,
        registered: oneshot::Sender<()>,
    ) -> impl Future<Output = Result<BrokerEpoch, CallError>> + use<> {
        let (answer, joined) = reactor::oneshot();
        let sent = self
            .commands
            .borrow_mut()
            .try_send(Command::Join(registration, registered, answer));
        async move {
            match sent {
                Ok(()) => joined.await.unwrap_or(Err(CallError::Stopped)),
                Err(_) => Err(CallError::Busy),
            }
        }
    }

    pub fn registrar(&self) -> Registrar {
        Registrar(self.commands.clone())
    }

    /// Controlled shutdown: returns when other brokers lead this broker's partitions, or after `timeout`.
    pub async fn leave(&mut self, timeout: Duration) {
        let (answer, left) = reactor::oneshot();
        let leave = Command::Leave(timeout, answer);
        let sent = self.commands.borrow_mut().try_send(leave);
        if sent.is_ok() {
            let _thread_may_be_gone = left.await;
        }
    }

    /// Resolves when the thread has ended by itself, because the metadata log failed or another process has the id: the
    /// broker must stop. Otherwise pending; meant for a `select` beside the broker's work.
    pub fn ended(&mut self) -> impl Future<Output = Result<(), ServiceFault>> {
        let outcome = &mut self.outcome;
        async move { outcome.await.unwrap_or(Err(ServiceFault::ThreadLost)) }
    }

    /// Answers the calls that have arrived, makes a snapshot if the log is long, and ends the thread.
    pub async fn stop(mut self) -> Result<(), ServiceFault> {
        drop(self.stop.take());
        let result = self.outcome.await;
        // The thread sends its outcome last, so this wait is short.
        let joined = self.thread.ended().await;
        match result {
            Ok(outcome) => outcome.and(joined.map_err(|_| ServiceFault::ThreadLost)),
            Err(_) => Err(ServiceFault::ThreadLost),
        }
    }
}
