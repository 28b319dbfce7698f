//! The subscriptions and the client instances of a broker.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use config::{ConfigView, MetricsSubscription};
use metadata::image::{ClusterImage, ConfigMap, ResourceKind};
use node::Node;
use reactor::Instant;

use super::instances::Instances;

/// All shards share it, because the next connection of a client may belong to another one. A client takes the locks
/// once in its interval, and nobody decodes or renders under them.
#[derive(Debug, Default)]
pub struct ClientMetrics {
    instances: Mutex<Instances>,
    compiled: Mutex<Arc<Compiled>>,
}

#[derive(Debug, Default)]
struct Compiled {
    configs: Vec<Arc<ConfigMap>>,
    subscriptions: Arc<[MetricsSubscription]>,
}

impl ClientMetrics {
    pub fn of(node: &Node) -> &ClientMetrics {
        node.extensions.get()
    }

    pub fn instances(&self) -> MutexGuard<'_, Instances> {
        self.instances.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The subscriptions of the image. Their patterns are compiled again only after a change.
    pub fn subscriptions(&self, image: &ClusterImage, view: &ConfigView<'_>) -> Arc<[MetricsSubscription]> {
        let compiled = || self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
        let stored = image
            .configs()
            .filter(|(resource, _)| resource.kind == ResourceKind::ClientMetrics);
        let (names, configs): (Vec<_>, Vec<_>) = stored
            .map(|(resource, configs)| (&resource.name, configs.clone()))
            .unzip();
        let known = compiled().clone();
        if known.configs == configs {
            return known.subscriptions.clone();
        }
        let valid = names.into_iter().zip(&configs).filter_map(|(name, configs)| {
            let read = view.metrics_subscription(configs);
            read.inspect_err(|error| tracing::warn!(subscription = %name, %error, "ignoring a subscription to client metrics"))
                .ok()
        });
        let subscriptions: Arc<[MetricsSubscription]> = valid.collect();
        *compiled() = Arc::new(Compiled {
            configs,
            subscriptions: subscriptions.clone(),
        });
        subscriptions
    }

    /// The last samples of all clients, in the text format of Prometheus.
    pub fn page(&self, now: Instant) -> String {
        let pushes = self.instances().samples(now);
        let mut lines: Vec<&str> = pushes
            .iter()
            .flat_map(|push| push.split_inclusive('\n'))
            .collect();
        // The format wants the lines of one metric together.
        lines.sort_unstable();
        lines.concat()
    }
}
