//! The fifth stage: registers with the controller, and serves clients until the signal or a failure.

use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::{Either, LocalBoxFuture, OptionFuture, select, select_all};
use metadata::image::ClusterImage;
use metadata::service::{CallError, Registrar, Session};
use node::Node;
use node::log_dirs::Incarnations;
use reactor::{Task, oneshot};
use security::first_user;
use shard::Router;
use types::{BrokerEpoch, BrokerId};

use super::announcement::{announcement, console_port};
use super::claim::Resources;
use super::error::ServeError;
use super::launch::Launched;
use super::listeners::OpenListeners;
use super::process::Process;
use super::{accept, offline_directories, registration, superseded};
use crate::admin::Stage;

/// Details of a running broker, reported once it accepts clients.
#[derive(Debug)]
pub struct Serving {
    pub node_id: BrokerId,
    /// One readable line.
    pub announcement: String,
    /// The bound addresses of the client listeners.
    pub listeners: Vec<SocketAddr>,
    pub(super) session: Arc<Session>,
}

/// Why the broker stops.
pub(super) enum Ending {
    /// The signal came before the registration, so the broker has no partitions to hand over.
    Unregistered,
    Asked,
    Failed(ServeError),
}

/// Calls `ready` once clients are accepted, and drops its result before it returns. `first_image` is the image with which the shards began.
pub(super) async fn serve_clients<G>(
    process: &mut Process,
    resources: Resources,
    broker: &mut Launched,
    first_image: Arc<ClusterImage>,
    recording: Option<Task<Incarnations>>,
    ready: impl FnOnce(&Serving) -> G,
) -> Ending {
    let missing_authorizer = process.missing_authorizer.take();
    let (running, directories, is_cluster) = (&broker.running, &broker.directories, broker.is_cluster);
    let (node, main, life) = (&running.node, &running.main, &process.life);
    let shard_count = resources.cores.len();
    life.enter(Stage::Joining(running.clone()));
    life.waits_for("the log directories to record this process");
    let incarnations = OptionFuture::from(recording).await;
    let registration = registration::of(node, shard_count, directories, incarnations);
    life.waits_for("the controller to create the first user");
    let (config, endpoints) = (&node.config, &registration.endpoints);
    let creating = first_user::create_in_existing_cluster(config, endpoints, &first_image, &broker.own_port);
    if matches!(
        select(Box::pin(creating), &mut process.signal).await,
        Either::Right(_)
    ) {
        return Ending::Unregistered;
    }
    let (registered, is_registered) = reactor::oneshot();
    let joining = broker.controller.join(registration, registered);
    let registrar = broker.controller.registrar();
    let listeners = resources.listeners;
    let serving = async {
        let mut ports = broker.services.ready().await?;
        ports.extend(console_port(config, resources.admin_address));
        let bound = listeners.bound().into_values().collect();
        join(joining, is_registered, is_cluster, || {
            accept_clients(listeners, registrar, node, main)
        })
        .await?;
        directories.end_first_start()?;
        life.enter(Stage::Open(running.clone()));
        let took = reactor::now().saturating_since(process.began);
        ports.insert(0, announcement(node, &resources.probe, shard_count, took));
        let _served = ready(&Serving {
            node_id: node.id,
            announcement: ports.join(", "),
            listeners: bound,
            session: node.session.clone(),
        });
        std::future::pending::<Result<(), ServeError>>().await
    };
    let asked_to_stop = async {
        let signal = (&mut process.signal).await;
        tracing::info!(?signal, "stopping");
        Ok(())
    };
    let controller_ended = async {
        let ended = broker.controller.ended().await;
        ended.map_err(|fault| superseded::mark_after(fault, &resources.first_dir))
    };
    let directories_failed = async {
        let watch = offline_directories::watch(
            &node.log_dirs,
            main.clone(),
            broker.own_port.clone(),
            node.clone(),
        );
        Err(ServeError::Directory(watch.await))
    };
    let shard_ended = async {
        let index = broker.shards.first_end().await;
        Err(ServeError::Shard { index })
    };
    let lacks_authorizer = async {
        match OptionFuture::from(missing_authorizer).await {
            Some(Ok(missing)) => Err(ServeError::Authorizer(missing)),
            Some(Err(_)) | None => std::future::pending().await,
        }
    };
    let ended = first_of([
        Box::pin(asked_to_stop),
        Box::pin(lacks_authorizer),
        Box::pin(controller_ended),
        Box::pin(directories_failed),
        Box::pin(shard_ended),
        Box::pin(serving),
    ])
    .await;
    ended.map_or_else(Ending::Failed, |()| Ending::Asked)
}

/// Returns the first result, and drops all other futures.
async fn first_of<const N: usize>(
    events: [LocalBoxFuture<'_, Result<(), ServeError>>; N],
) -> Result<(), ServeError> {
    select_all(events).await.0
}

/// Registers with the controller, and accepts clients.
async fn join(
    joining: impl Future<Output = Result<BrokerEpoch, CallError>>,
    is_registered: oneshot::Receiver<()>,
    is_cluster: bool,
    accept_clients: impl FnOnce() -> Result<(), ServeError>,
) -> Result<(), ServeError> {
    let joining = pin!(joining);
    if !is_cluster {
        joining.await.map_err(ServeError::Registration)?;
        return accept_clients();
    }
    // In a cluster, accept connections before the controller unfences this broker: followers may need to copy
    // from it. But first the shards must know the new registration. Otherwise they would name this broker as
    // the leader of its previous process's partitions, and append to those without other replicas in the old epoch.
    match select(is_registered, joining).await {
        Either::Left((_, joining)) => {
            accept_clients()?;
            joining.await.map_err(ServeError::Registration)?;
        }
        Either::Right((joined, _)) => {
            joined.map_err(ServeError::Registration)?;
            accept_clients()?;
        }
    }
    Ok(())
}

/// Starts to accept clients.
fn accept_clients(
    mut listeners: OpenListeners,
    registrar: Registrar,
    node: &Arc<Node>,
    main: &Rc<Router>,
) -> Result<(), ServeError> {
    listeners.accept(node, main)?;
    reactor::spawn(listeners.follow(node.clone(), main.clone(), registrar)).detach();
    reactor::spawn(accept::enforce_limit(node.admissions.clone(), main.clone())).detach();
    Ok(())
}
