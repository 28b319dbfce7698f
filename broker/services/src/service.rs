//! The interface between a broker and its services.

use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use metadata::image::ClusterImage;
use node::Node;
use node::metrics::Snapshot;
use reactor::BackendChoice;
use shard::Router;

use crate::balance::Balancing;
use crate::mirror::Mirrors;
use crate::registry::{PortError, SchemaRegistry};
use crate::tiering::TieredStorage;

/// The parts of the broker that a service may use.
pub struct Broker<'a> {
    pub node: &'a Arc<Node>,
    /// The main thread's mailboxes to the shards.
    pub main: &'a Rc<Router>,
    /// For a thread of the service.
    pub backend: BackendChoice,
    /// The commit of the build; empty if it is unknown.
    pub commit: &'static str,
}

/// Why a service cannot run. The broker then stops.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{0}")]
    RegistryPort(#[from] PortError),
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
}

/// Resolves when the service accepts clients, with its part of the ready line.
pub type Ready = LocalBoxFuture<'static, Result<Option<String>, StartError>>;

pub trait Service: Send + Sync {
    /// Called once on the main thread, when the shards run and before the broker registers. The work begins at once.
    fn start(&self, broker: &Broker<'_>) -> Ready;

    /// Called on a shard for each new image, possibly before `start`. It must not block.
    fn follow(&self, _image: &Arc<ClusterImage>) {}

    /// Adds the service's metrics to a scrape.
    fn collect(&self, out: &mut Snapshot);

    /// Lines for `/health`. They do not fail the probe, because a restart would not help.
    fn warnings(&self) -> String {
        String::new()
    }

    /// Called after the shards have ended, because their last requests may need the service.
    fn stop(&self) {}
}

/// The services that the configuration enables, and the mirrors and the balancer, which need no configuration. A dedicated
/// controller has none.
#[derive(Clone)]
pub struct Services(Arc<[Box<dyn Service>]>);

impl Services {
    pub fn new(node: &Node) -> Services {
        if node.config.is_dedicated_controller() {
            return Services(Arc::new([]));
        }
        let tiering = (node.remote.clone()).map(|remote| TieredStorage::boxed(remote, node.id));
        let registry = node.registry.clone().map(SchemaRegistry::boxed);
        let mirrors = Some(Mirrors::boxed());
        let balancing = Some(Balancing::boxed(node));
        let all = [tiering, registry, mirrors, balancing];
        Services(all.into_iter().flatten().collect())
    }

    pub fn iter(&self) -> impl Iterator<Item = &dyn Service> {
        self.0.iter().map(Box::as_ref)
    }

    pub fn start(&self, broker: &Broker<'_>) -> Started {
        Started {
            starting: self.iter().map(|service| service.start(broker)).collect(),
            services: self.clone(),
        }
    }
}

/// The services stop when this is dropped.
pub struct Started {
    services: Services,
    starting: Vec<Ready>,
}

impl Started {
    /// Resolves when all services accept clients, with their parts of the ready line.
    pub async fn ready(&mut self) -> Result<Vec<String>, StartError> {
        let mut parts = Vec::new();
        for ready in self.starting.drain(..) {
            parts.extend(ready.await?);
        }
        Ok(parts)
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.services.iter().for_each(Service::stop);
    }
}
