//! The life of a broker: lock the directories, read the metadata, start the shards, register, listen, wait
//! for the signal, stop in order.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use admin_api::{ClientMetrics, History};
use config::{ADMIN_LISTENER, BrokerConfig, ConsoleMode, Endpoint, IoBackend, StoreUrl};
use futures_util::future::{Either, LocalBoxFuture, OptionFuture, select, select_all};
use membership::control_channel::{self, Protection};
use membership::quorum_wire::{self, Meeting, QuorumApis};
use membership::store::{self, StoreConfigError};
use metadata::acl::Authorizer;
use metadata::controller::first_producer_ids;
use metadata::image::ClusterImage;
use metadata::service::{
    self, CallError, ControlMetrics, ControllerPort, NextStore, OpenNetwork, Registrar, ServiceConfig,
    ServiceFault, Session,
};
use metadata::store::{ClusterSecret, Member, StoreConfig};
use net::listener::Listener;
use net::tls::ClientTlsError;
use node::admission::{self, RejectionLog};
use node::cluster::connector::Connector;
use node::cluster::follower_contacts::FollowerContacts;
use node::cluster::reachability::Reachability;
use node::cluster::transition::Transition;
use node::listeners::Listeners;
use node::log_dirs::{
    self, Checkpoint, DirIndex, Directories, FoundPartitions, Incarnations, Locked, ReplayProgress,
};
use node::machine::address::{self, ListenError, PREDECESSOR_TIMEOUT};
use node::machine::backends::ShardBackends;
use node::machine::cores::Cores;
use node::machine::descriptors;
use node::machine::disks::Disk;
use node::machine::kernel;
use node::machine::memory::CacheLimit;
use node::machine::memory_plan::MemoryPlan;
use node::machine::withheld_cpu::WithheldCpu;
use node::remote::RemoteStorage;
use node::throttles::Throttles;
use node::{Extensions, Node, RegistryHandle, audit};
use reactor::{BackendChoice, Task, oneshot};
use security::first_user;
use security::listeners::{AuthenticationTable, OpenError};
use security::tls::{self, Certificates, ListenerTlsError};
use service_calls::{BalanceHandle, MirrorHandle};
use services::{Broker, Services};
use shard::{Mesh, Router, Setup, topic_config};
use tiered::bucket::{Bucket, OpenError as BucketOpenError};
use types::{BrokerEpoch, BrokerId, LeanCollect, Principal, UuidText};

use super::accept;
use super::listeners::OpenListeners;
use super::publish::ShardPublisher;
use super::service_manager::ServiceManager;
use super::shards::Shards;
use super::{disk_health, offline_directories, registration, start_log, superseded};
use crate::admin::{self, Life, Running, Stage};
use crate::watchdog::Guard;

/// Why the broker did not start, or did not stop cleanly. Each message says what to check.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("{0}")]
    Directory(#[from] log_dirs::DirectoryError),
    #[error("{0}")]
    Controller(#[from] service::StartError),
    #[error("the controller has failed: {0}")]
    ControllerFault(#[from] ServiceFault),
    #[error("the controller rejected this broker: {0}")]
    Registration(CallError),
    #[error("{0}")]
    Superseded(ServiceFault),
    #[error(
        "another process has taken over this broker's node id, so its data is outdated: to use it nevertheless, stop that process \
         and remove {}",
        mark.display()
    )]
    SupersededDirectory { mark: PathBuf },
    #[error("{0}")]
    Listen(#[from] ListenError),
    #[error("{0}")]
    Tls(#[from] ListenerTlsError),
    #[error("{0}")]
    Listener(#[from] OpenError),
    #[error("the admin port could not be opened: see the log above")]
    AdminPort,
    #[error("{0}")]
    Service(#[from] services::StartError),
    #[error("the listener between brokers: {0}")]
    BrokerTls(#[from] ClientTlsError),
    #[error("{0}")]
    Store(#[from] StoreConfigError),
    #[error("cannot use ringlog.remote.url: {0}")]
    Bucket(#[from] BucketOpenError),
    #[error("ringlog.io.backend: {0}")]
    Backend(std::io::Error),
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
    #[error("shard {index} has stopped, and its partitions are offline: see the log above")]
    Shard { index: usize },
}

/// Runs the broker until SIGTERM or SIGINT. Calls `announce` when it accepts clients.
/// `announce` must not block. It is no generic argument, because the caller's crate would then compile much of
/// the broker again. For the same reason, the caller names the `commit` of the build, which is empty if it is unknown.
pub fn serve(
    config: BrokerConfig,
    commit: &'static str,
    announce: &dyn Fn(&Serving),
) -> Result<(), ServeError> {
    let backend = match config.io_backend {
        IoBackend::Auto => BackendChoice::Auto,
        IoBackend::IoUring => BackendChoice::Uring,
        IoBackend::Epoll => BackendChoice::Epoll,
    };
    kernel::check();
    descriptors::raise_limit(&config);
    let main = reactor_config(backend, "main".to_owned(), None);
    let timeout = watchdog_timeout(&config);
    let served = |serving: &Serving| {
        announce(serving);
        timeout.map(|timeout| Guard::start(timeout, serving.listeners.clone(), serving.session.clone()))
    };
    let manager = ServiceManager::of_process(&config);
    let life = run_under(manager, commit, config, backend, None, None, served);
    reactor::run(main, life).map_err(ServeError::Thread)?
}

/// `None` for a single broker: its clients have no other one to use.
fn watchdog_timeout(config: &BrokerConfig) -> Option<Duration> {
    let is_wanted = config.has_watchdog && config.store != StoreUrl::Embedded;
    is_wanted.then(|| Duration::from_millis(config.cluster.session_timeout_ms))
}

/// Details of a running broker, reported once it accepts clients.
#[derive(Debug)]
pub struct Serving {
    pub node_id: BrokerId,
    /// One readable line.
    pub announcement: String,
    /// The bound addresses of the client listeners.
    pub listeners: Vec<SocketAddr>,
    session: Arc<Session>,
}

pub(super) fn reactor_config(backend: BackendChoice, name: String, core: Option<usize>) -> reactor::Config {
    reactor::Config {
        backend,
        core,
        name,
        ..reactor::Config::default()
    }
}

fn plan_memory(config: &BrokerConfig, shard_count: usize, dir_count: usize) -> MemoryPlan {
    let memory_bytes = reactor::memory_bytes();
    let plan = MemoryPlan::new(config, memory_bytes, shard_count, dir_count);
    if plan.request_bytes < config.requests.request_max_bytes as usize {
        tracing::info!(
            memory_bytes,
            request_bytes_max = plan.request_bytes,
            "the memory lowers socket.request.max.bytes; set ringlog.memory.request.bytes for longer requests"
        );
    }
    plan
}

/// Runs the broker on the reactor of its first thread, until it is asked to stop or cannot continue. A
/// simulation passes its own `store` and `bucket`, which replace the configured ones. Calls `ready` once
/// clients are accepted, and drops its result when the broker stops.
pub async fn run<G>(
    config: BrokerConfig,
    backend: BackendChoice,
    store: Option<StoreConfig>,
    bucket: Option<Bucket>,
    ready: impl FnOnce(&Serving) -> G,
) -> Result<(), ServeError> {
    run_under(None, "", config, backend, store, bucket, ready).await
}

/// Like [`run`], with reports to the service manager that has started the process.
async fn run_under<G>(
    manager: Option<ServiceManager>,
    commit: &'static str,
    config: BrokerConfig,
    backend: BackendChoice,
    store: Option<StoreConfig>,
    bucket: Option<Bucket>,
    ready: impl FnOnce(&Serving) -> G,
) -> Result<(), ServeError> {
    let began = reactor::now();
    // Armed first, so that a signal never stops the start half-way.
    let mut signal = pin!(reactor::shutdown_signal());
    let session = Arc::new(Session::default());
    let metrics = Arc::new(ControlMetrics::default());
    let life = Life::new(session.clone(), metrics.clone(), config.roles);
    if let Some(manager) = manager {
        manager.follow(life.clone());
    }
    reactor::spawn(start_log::report_waits(life.clone())).detach();

    // Lock directories and ports, or fail.
    let certificates = Arc::new(Certificates::default());
    let admin_port = open_admin_port(&config, backend, &life, &certificates);
    let probe = reactor::probe(backend).map_err(ServeError::Backend)?;
    let mut config = log_dirs::adopt_node_id(config)?;
    life.waits_for("the name of this machine");
    config.listeners = address::name_this_machine(config.listeners).await;
    if config.is_dedicated_controller() && config.controller_host.is_none() {
        config.controller_host = Some(address::machine_name().await);
    }
    let bucket = open_bucket(&config, bucket)?;
    store::check_planned_move(&config)?;
    let kind = store::in_use(&config).scheme();
    life.waits_for("another process to unlock the log directories");
    let locked = Locked::open_after_predecessor(&config, kind, PREDECESSOR_TIMEOUT).await?;
    let first_dir = locked.first().to_owned();
    superseded::check(&first_dir)?;
    log_dirs::record_first_store(&config, &first_dir);
    let meeting = Meeting::unique();
    let secret = store::cluster_secret(&config);
    let transition = Transition::resume(&config, locked.first(), log_dirs::was_member(locked.first()));
    let reachability = Reachability::new(Duration::from_millis(config.cluster.session_timeout_ms));
    let control_connector =
        Connector::to_control_threads(&config, secret.clone())?.sharing(&transition, &reachability);
    // After a move to another store, nobody knows voters any more.
    if !config.quorum_bootstrap.is_empty() && matches!(store::in_use(&config), StoreUrl::Quorum(_)) {
        life.enter(Stage::Metadata);
        let finding = Box::pin(find_voters(&config, &locked, &control_connector, &metrics));
        let voters = match select(&mut signal, finding).await {
            Either::Left(_) => None,
            Either::Right((voters, _)) => Some(voters?),
        };
        let Some(voters) = voters else {
            life.stop();
            return Ok(locked.check_no_reuse()?);
        };
        config.set_voters(voters, log_dirs::was_member(&first_dir));
    }
    let config = Arc::new(config);
    let connector = Connector::to_brokers(&config, secret.clone())?.sharing(&transition, &reachability);
    reactor::spawn(connector.names().clone().refresh()).detach();
    let store_at = |url: &StoreUrl| match &store {
        Some(simulated) if simulated.kind() == url.scheme() => Ok(simulated.clone()),
        _ => store::configured(
            &config,
            url,
            &first_dir,
            locked.has_records(),
            meeting,
            &control_connector,
            &certificates,
        ),
    };
    let planned = config.planned_move.as_ref();
    let next_store =
        planned.map(|planned| store_at(&planned.to).map(|store| NextStore::new(&planned.address, store)));
    let (store, next_store) = (store_at(store::in_use(&config))?, next_store.transpose()?);
    life.waits_for("the addresses of the listeners");
    let mut listeners = OpenListeners::open(&config, &certificates, connector.tls()).await?;
    let admin_address = admin_port.await.map_err(|_| ServeError::AdminPort)??;
    let Cores {
        pinned_to: cores,
        origin,
    } = match config.is_dedicated_controller() {
        true => Cores::of_dedicated_controller(),
        false => Cores::of_machine(&config.cores),
    };
    tracing::info!(shards = cores.len(), reason = origin, "one shard for each core");
    let mesh = Mesh::new(cores.len());
    let main = Rc::new(mesh.main);

    // Read the cluster's metadata.
    life.enter(Stage::Metadata);
    life.waits_for("the control listener and the files of the metadata");
    let protection = Protection {
        connector: control_connector.clone(),
        tls: config.control_tls.clone(),
        hosts: config.control_hosts(),
        certificates: certificates.clone(),
    };
    let network = control_network(&config, protection, meeting);
    let is_cluster = network.is_some();
    let mut first_records = first_user::records(&config);
    first_records.push(first_producer_ids(reactor::random_u64()));
    let control = ServiceConfig {
        broker: config.clone(),
        store,
        next_store,
        member: member(&config, &locked, &secret),
        shard_count: cores.len(),
        // One per shard, and one for the main thread.
        port_count: cores.len() + 1,
        reactor: reactor_config(backend, "control".to_owned(), None),
        network,
        session: session.clone(),
        metrics: metrics.clone(),
        first_records,
        is_of_earlier_release: log_dirs::is_of_earlier_release(locked.first()),
    };
    let incarnation_id = control.member.incarnation_id;
    let services = Arc::new(OnceLock::new());
    let publisher = ShardPublisher::new(mesh.control, services.clone());
    let starting = service::start(control, Box::new(publisher));
    let started = match select(&mut signal, Box::pin(starting)).await {
        // The partitions are unchanged: the next start finds them as they were.
        Either::Left(_) => {
            life.stop();
            return Ok(locked.check_no_reuse()?);
        }
        Either::Right((started, _)) => started?,
    };
    life.waits_for("the log directories");
    let directories = locked.complete(&started.image)?;
    // A dedicated controller has no partitions, so it opens no journal.
    if let Some(dir) = config
        .journal
        .dir
        .as_deref()
        .filter(|_| !config.is_dedicated_controller())
    {
        directories.set().add_journal_disk(dir);
    }
    directories.set().disks().for_each(Disk::warn_if_in_memory);
    let own = BrokerId(config.node_id);
    let registered = started.image.node(own).map(AsRef::as_ref);
    let returned = Incarnations::returned(&directories, registered);
    let recording = is_cluster.then(|| Incarnations::record(&directories, incarnation_id, registered));
    connector.follow(&started.image, own);
    let last_run = recover(&directories, &started.image, &config, &returned, &life).await?;
    listeners.apply_stored(&started.image, &config).await;

    // Start the shards.
    life.enter(Stage::Opening);
    life.waits_for("the shards");
    let memory = plan_memory(&config, cores.len(), directories.set().count());
    let remote = bucket.zip(config.remote.clone());
    let remote = remote.map(|(bucket, config)| RemoteStorage::new(bucket, config, directories.cluster_id()));
    let registry = config.registry.as_ref();
    let registry = registry.map(|_| RegistryHandle::new(started.image.clone()));
    let node = Arc::new(Node {
        id: own,
        incarnation_id,
        cluster_id: directories.cluster_id().to_owned(),
        session: session.clone(),
        control: metrics,
        metadata_log: started.log_reader,
        log_dirs: directories.set().clone(),
        listeners: Listeners::default(),
        backend: ShardBackends::default(),
        admissions: admission::admissions(&config),
        follower_contacts: FollowerContacts::default(),
        rejection_log: RejectionLog::default(),
        failed_creations: Default::default(),
        authorizer: authorizer(&config),
        connector,
        control_connector,
        secret,
        withheld_cpu: WithheldCpu::default(),
        throttles: Throttles::default(),
        remote: remote.map(Arc::new),
        registry,
        extensions: Extensions::default()
            .with(certificates)
            .with(AuthenticationTable::default())
            .with(ClientMetrics::default())
            .with(History::default())
            .with(MirrorHandle::default())
            .with(BalanceHandle::default()),
        memory,
        cache_limit: CacheLimit::new(memory.cache_bytes, cores.len()),
        config: config.clone(),
    });
    let services = services.get_or_init(|| Services::new(&node));
    let view = topic_config::view(&node, &started.image);
    admission::apply_config(&node, &view.dynamic());
    node.log_dirs.follow_cordon(node.id, &view, &started.image);
    topic_config::configure_listeners(&node, &started.image);
    listeners.publish(&node);
    let mut controller = started.service;
    let mut controller_ports = started.ports;
    let own_port = controller_ports.split_off(cores.len()).pop();
    let Some(own_port) = own_port.map(ControllerPort::attach) else {
        return Err(ServiceFault::ThreadLost.into());
    };
    let setups = mesh.shards.into_iter().zip(controller_ports);
    let setups = setups.map(|(ports, controller)| Setup {
        node: node.clone(),
        ports,
        controller,
        image: started.image.clone(),
        connect_clients: dispatch::connect_clients,
    });
    let mut shards = Shards::start(setups, &cores, backend, last_run).await?;
    node.backend.set(shards.backends());
    let checkpoints = start_upkeep(&node, &directories, &main);
    if is_cluster {
        disk_health::start(&node, &main);
    }
    main.everywhere(audit::start).await;
    let mut started_services = services.start(&Broker {
        node: &node,
        main: &main,
        backend,
        commit,
    });

    // Serve clients until the signal or a failure.
    let running = Running {
        node: node.clone(),
        main: main.clone(),
        services: services.clone(),
    };
    life.enter(Stage::Joining(running.clone()));
    life.waits_for("the log directories to record this process");
    let (registered, is_registered) = reactor::oneshot();
    let registration = registration::of(
        &node,
        cores.len(),
        &directories,
        OptionFuture::from(recording).await,
    );
    life.waits_for("the controller to create the first user");
    let creating =
        first_user::create_in_existing_cluster(&config, &registration.endpoints, &started.image, &own_port);
    if matches!(select(Box::pin(creating), &mut signal).await, Either::Right(_)) {
        // The broker has not registered, so it has no partitions to hand over.
        life.stop();
        checkpoints.abort();
        stop(&main, shards, &directories, BrokerEpoch(-1)).await?;
        drop(started_services);
        return Ok(controller.stop().await?);
    }
    let joining = controller.join(registration, registered);
    let registrar = controller.registrar();
    let serving = async {
        let mut ports = started_services.ready().await?;
        ports.extend(console_port(&config, admin_address));
        let bound = listeners.bound().into_values().collect();
        join(joining, is_registered, is_cluster, || {
            accept_clients(listeners, registrar, &node, &main)
        })
        .await?;
        directories.end_first_start()?;
        life.enter(Stage::Open(running));
        let took = reactor::now().saturating_since(began);
        let _served = ready(&Serving {
            node_id: node.id,
            announcement: [vec![announcement(&node, &probe, cores.len(), took)], ports]
                .concat()
                .join(", "),
            listeners: bound,
            session: node.session.clone(),
        });
        std::future::pending::<Result<(), ServeError>>().await
    };
    let asked_to_stop = async {
        let signal = signal.await;
        tracing::info!(?signal, "stopping");
        Ok(())
    };
    let controller_ended = async {
        let ended = controller.ended().await;
        ended.map_err(|fault| superseded::mark_after(fault, &first_dir))
    };
    let directories_failed = async {
        let watch = offline_directories::watch(&node.log_dirs, main.clone(), own_port.clone(), node.clone());
        Err(ServeError::Directory(watch.await))
    };
    let shard_ended = async {
        let index = shards.first_end().await;
        Err(ServeError::Shard { index })
    };
    let ended = first_of([
        Box::pin(asked_to_stop),
        Box::pin(controller_ended),
        Box::pin(directories_failed),
        Box::pin(shard_ended),
        Box::pin(serving),
    ])
    .await;

    // Stop in an order that loses nothing.
    life.stop();
    if let Err(error) = &ended {
        tracing::error!(%error, "stopping");
    } else if is_cluster {
        main.everywhere(audit::flush).await;
        controller.leave(HANDOVER_TIMEOUT).await;
        main.everywhere(shard::serve_tails).await;
    }
    checkpoints.abort();
    let epoch = session.broker_epoch().unwrap_or(BrokerEpoch(-1));
    let stopped = stop(&main, shards, &directories, epoch).await;
    drop(started_services);
    ended?;
    stopped?;
    Ok(controller.stop().await?)
}

/// Asks `controller.quorum.bootstrap.servers`.
async fn find_voters(
    config: &BrokerConfig,
    locked: &Locked,
    connector: &Connector,
    metrics: &ControlMetrics,
) -> Result<Vec<(i32, Endpoint)>, service::StartError> {
    let protection = Protection {
        connector: connector.clone(),
        tls: config.control_tls.clone(),
        hosts: config.control_hosts(),
        certificates: Arc::default(),
    };
    let cluster_id = locked.cluster_id().or(config.first_cluster_id.as_deref());
    let found = quorum_wire::find_voters(config, locked.first(), cluster_id, protection, metrics).await;
    found.map_err(service::StartError::Network)
}

/// `None` without `ringlog.remote.url`. Makes no request: a broker starts and serves while its bucket is away.
fn open_bucket(config: &BrokerConfig, simulated: Option<Bucket>) -> Result<Option<Bucket>, BucketOpenError> {
    let opened = |remote: &config::RemoteConfig| simulated.map_or_else(|| Bucket::open(&remote.store), Ok);
    config.remote.as_ref().map(opened).transpose()
}

/// `None`: every client may do everything.
fn authorizer(config: &BrokerConfig) -> Option<Arc<Authorizer>> {
    let authorization = config.authorization.as_ref()?;
    if authorization.super_users.contains(&Principal::anonymous()) {
        tracing::warn!("super.users has User:ANONYMOUS: clients that do not authenticate may do everything");
    }
    for principal in authorization
        .super_users
        .iter()
        .filter(|principal| !principal.is_user())
    {
        tracing::warn!(
            "super.users has {principal}, which matches no client: all have the type User, in this spelling"
        );
    }
    Some(Arc::new(Authorizer {
        super_users: authorization.super_users.iter().cloned().lean_collect(),
        is_open_without_entries: authorization.is_open_without_entries,
    }))
}

/// An event that ends the broker, with its result.
type Ending<'a> = LocalBoxFuture<'a, Result<(), ServeError>>;

/// Returns the first result, and drops all other futures.
async fn first_of<const N: usize>(endings: [Ending<'_>; N]) -> Result<(), ServeError> {
    select_all(endings).await.0
}

/// The network between the control threads of a cluster. `None` for a single broker.
fn control_network(config: &BrokerConfig, protection: Protection, meeting: Meeting) -> Option<OpenNetwork> {
    let (listener, host) = (config.control_endpoint(), config.advertised_control_host());
    match config.store {
        StoreUrl::Embedded => None,
        StoreUrl::Quorum(_) => Some(control_channel::network(
            listener,
            host,
            protection,
            QuorumApis { meeting },
        )),
        _ => Some(control_channel::network(
            listener,
            host,
            protection,
            control_channel::NoApis,
        )),
    }
}

/// Finds the partitions in the directories, and copies missing records from the journals to their logs.
async fn recover(
    directories: &Directories,
    image: &Arc<ClusterImage>,
    config: &Arc<BrokerConfig>,
    returned: &[DirIndex],
    life: &Life,
) -> Result<FoundPartitions, ServeError> {
    let own = BrokerId(config.node_id);
    directories.adopt_checkpoints(image, own)?;
    let retention_check_ms = i64::try_from(config.log.retention_check_interval_ms).unwrap_or(i64::MAX);
    let mut last_run = directories.find_partitions(image, own, returned, retention_check_ms, |topic| {
        shard::topic_config::is_in_bucket(config, image, topic)
    })?;
    let progress = Arc::new(ReplayProgress::default());
    life.enter(Stage::Recovering(progress.clone()));
    log_dirs::replay_journals(&mut last_run, image, config, &progress).await;
    match log_dirs::metadata_lost(directories.set(), &config.store) {
        Some(lost) => Err(lost.into()),
        None => Ok(last_run),
    }
}

/// Starts the periodic tasks of the main thread. Returns the task that writes checkpoints, which must end
/// before the logs close.
fn start_upkeep(node: &Arc<Node>, directories: &Directories, main: &Rc<Router>) -> Task<()> {
    let overflow = main.clone();
    reactor::spawn(async move { overflow.drain_overflow().await }).detach();
    reactor::spawn(log_dirs::watch_free_space(
        node.log_dirs.clone(),
        main.shard_count(),
    ))
    .detach();
    reactor::spawn(descriptors::watch({
        let dirs = node.log_dirs.clone();
        move |is_short| dirs.set_short_of_descriptors(is_short)
    }))
    .detach();
    reactor::spawn(admin_api::keep_history(node.clone(), main.clone())).detach();
    let measuring = node.clone();
    reactor::spawn(async move { measuring.withheld_cpu.watch().await }).detach();
    let limiting = node.clone();
    reactor::spawn(async move { limiting.cache_limit.watch().await }).detach();
    let main = main.clone();
    let gather = async move || checkpoints(&main).await;
    reactor::spawn(log_dirs::keep_checkpoints(
        directories.clone(),
        node.config.clone(),
        gather,
    ))
}

/// Registers with the controller, and accepts clients.
async fn join(
    joining: impl Future<Output = Result<BrokerEpoch, CallError>>,
    is_registered: oneshot::Receiver<()>,
    is_cluster: bool,
    accept_clients: impl FnOnce(),
) -> Result<(), ServeError> {
    let joining = pin!(joining);
    if !is_cluster {
        joining.await.map_err(ServeError::Registration)?;
        accept_clients();
        return Ok(());
    }
    // In a cluster, accept connections before the controller unfences this broker: followers may need to copy
    // from it. But first the shards must know the new registration. Otherwise they would name this broker as
    // the leader of its previous process's partitions, and append to those without other replicas in the old epoch.
    match select(is_registered, joining).await {
        Either::Left((_, joining)) => {
            accept_clients();
            joining.await.map_err(ServeError::Registration)?;
        }
        Either::Right((joined, _)) => {
            joined.map_err(ServeError::Registration)?;
            accept_clients();
        }
    }
    Ok(())
}

/// How long the controller may take to move this broker's leaderships when it stops.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts to accept clients.
fn accept_clients(mut listeners: OpenListeners, registrar: Registrar, node: &Arc<Node>, main: &Rc<Router>) {
    listeners.accept(node, main);
    reactor::spawn(listeners.follow(node.clone(), main.clone(), registrar)).detach();
    reactor::spawn(accept::enforce_limit(node.admissions.clone(), main.clone())).detach();
}

/// Starts the admin port, which works as long as the process. It is bound in parallel to the start. So if a
/// directory is in use, that error is reported before one about the port.
fn open_admin_port(
    config: &BrokerConfig,
    backend: BackendChoice,
    life: &Rc<Life>,
    certificates: &Arc<Certificates>,
) -> oneshot::Receiver<Result<Option<SocketAddr>, ServeError>> {
    let (bound, is_bound) = reactor::oneshot();
    let (config, life, certificates) = (config.clone(), life.clone(), certificates.clone());
    reactor::spawn(async move {
        match admin_port(&config, &certificates).await {
            Ok(listener) => {
                let _start_may_have_failed = bound.send(Ok(listener.as_ref().map(Listener::local_addr)));
                if let Some(listener) = listener {
                    admin::run(listener, config, backend, life).await;
                }
            }
            Err(error) => drop(bound.send(Err(error))),
        }
    })
    .detach();
    is_bound
}

async fn admin_port(
    config: &BrokerConfig,
    certificates: &Arc<Certificates>,
) -> Result<Option<Listener>, ServeError> {
    let listener = address::listen_admin(config).await?;
    Ok(match (listener, &config.admin_security.tls) {
        (Some(listener), Some(settings)) => {
            Some(listener.with_tls(tls::offer(ADMIN_LISTENER, settings, certificates, None)?))
        }
        (listener, _) => listener,
    })
}

/// Identifies this process to the control threads of its cluster.
fn member(config: &BrokerConfig, locked: &Locked, secret: &ClusterSecret) -> Member {
    Member {
        id: BrokerId(config.node_id),
        incarnation_id: UuidText::new_id(&mut reactor::random_u64),
        // The control thread fills in its endpoint.
        endpoint: Endpoint {
            host: String::new(),
            port: 0,
        },
        log_dirs: locked.directory_ids(),
        cluster_id: locked
            .cluster_id()
            .or(config.first_cluster_id.as_deref())
            .map(str::to_owned),
        secret: secret.clone(),
    }
}

/// The console's part of the ready line.
fn console_port(config: &BrokerConfig, bound: Option<SocketAddr>) -> Option<String> {
    let tls = config.admin_security.tls.as_ref();
    let url = http_server::url(config.admin_listener.as_ref()?, bound?, tls);
    let has_console = cfg!(feature = "console") && config.console.mode != ConsoleMode::Off;
    has_console.then(|| format!("console at {url}/console/"))
}

fn announcement(node: &Node, probe: &reactor::Probe, shard_count: usize, took: Duration) -> String {
    let listeners = node.listeners.advertised();
    let mut listeners: Vec<String> = listeners.iter().map(|one| one.listener.to_string()).collect();
    if node.config.is_dedicated_controller() {
        listeners.push(format!("CONTROLLER://{}", node.config.control_endpoint()));
    }
    let reason = node.backend.reason(probe);
    tracing::info!(backend = %node.backend, reason, shards = shard_count, cluster = node.cluster_id, "serving");
    let directories: Vec<String> = node
        .log_dirs
        .iter()
        .map(|(_, dir)| match dir.is_online() {
            true => dir.path().display().to_string(),
            false => format!("{} (offline)", dir.path().display()),
        })
        .collect();
    let directories = directories.join(",");
    format!(
        "ringlog ready: node {} on {}, data in {}, {} shards on {} ({}), started in {} ms",
        node.id.0,
        listeners.join(","),
        directories,
        shard_count,
        node.backend,
        reason,
        took.as_millis(),
    )
}

/// Sends the last responses, closes the logs, then marks the directories as clean.
async fn stop(
    main: &Rc<Router>,
    shards: Shards,
    directories: &Directories,
    epoch: BrokerEpoch,
) -> Result<(), ServeError> {
    main.everywhere(shard::drain).await;
    main.everywhere(audit::finish).await;
    let closed = main.everywhere(shard::close).await;
    let mut written = log_dirs::write_checkpoints(directories, async || checkpoints(main).await).await;
    main.everywhere(shard::end).await;
    shards.join()?;
    // If a shard does not answer, its logs are as after a crash.
    if let Ok(unclean) = closed.into_iter().collect::<Result<Vec<_>, _>>() {
        let mut unclean = unclean.concat();
        // First, because the journals keep Kafka from starting until they are removed.
        let ended = directories.end_reuse(&unclean);
        for dir in &mut unclean {
            dir.needs_journal |= ended.is_err();
        }
        // One failed disk must not cost the others their clean stop.
        written = written.and_then(|()| directories.mark_clean(epoch, &unclean));
        ended?;
    }
    match written {
        // Nothing is lost, and a supervisor must not take the stop for a failure.
        Err(error) if error.is_disk_full() => {
            tracing::warn!(%error, "disk full: the next start will check the logs as after a crash");
            Ok(())
        }
        written => Ok(written?),
    }
}

/// The checkpoints of all partitions. `None` if a shard has ended.
async fn checkpoints(main: &Router) -> Option<Vec<Checkpoint>> {
    let parts: Result<Vec<_>, _> = main.everywhere(shard::checkpoints).await.into_iter().collect();
    Some(parts.ok()?.into_iter().flatten().collect())
}
