//! The newest cluster image of a shard, and the broker addresses that its clients get.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use metadata::image::{ClusterImage, Delta};
use net::fetch::NodeEndpoint;
use node::Node;
use types::BrokerId;

use super::recently_fenced::RecentlyFenced;

/// A broker's address for the clients of one listener.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub id: i32,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
    /// Registered, but not allowed to lead.
    pub is_fenced: bool,
}

/// The newest image of the cluster that has reached this shard.
pub struct ClusterView {
    node: Arc<Node>,
    /// The shard's own shallow copy. Each request changes the reference count, whose cache line must stay on one core.
    image: RefCell<Arc<ClusterImage>>,
    recently_fenced: RecentlyFenced,
    placement_version: Cell<u64>,
}

impl ClusterView {
    pub(super) fn new(node: Arc<Node>, image: Arc<ClusterImage>) -> ClusterView {
        ClusterView {
            node,
            image: RefCell::new(Arc::new(ClusterImage::clone(&image))),
            recently_fenced: RecentlyFenced::default(),
            placement_version: Cell::new(0),
        }
    }

    #[inline]
    pub fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    /// Counts the images that have changed a broker, or changed or deleted a partition.
    pub fn placement_version(&self) -> u64 {
        self.placement_version.get()
    }

    /// Replaces the image and returns the previous one. `delta` holds the changes between them.
    pub(super) fn set_image(&self, image: Arc<ClusterImage>, delta: &Delta) -> Arc<ClusterImage> {
        let before = self.image.replace(Arc::new(ClusterImage::clone(&image)));
        self.recently_fenced
            .update(reactor::now(), &before, &image, delta);
        let has_changed = delta
            .topics
            .values()
            .any(|topic| !topic.partitions_changed.is_empty());
        if has_changed || !delta.topics_deleted.is_empty() || !delta.brokers.is_empty() {
            self.placement_version.update(|version| version + 1);
        }
        before
    }

    /// The live brokers, with their addresses for clients of `listener`. Always includes this broker if no
    /// other is live.
    pub fn endpoints(&self, listener: &str) -> Vec<Endpoint> {
        let mut endpoints = self.registered_endpoints(listener);
        if endpoints.iter().any(|broker| !broker.is_fenced) {
            endpoints.retain(|broker| !broker.is_fenced);
        } else {
            endpoints.retain(|broker| broker.id == self.node.id.0);
        }
        endpoints
    }

    /// The live brokers, and those fenced a few seconds ago: see [`RecentlyFenced`].
    pub fn live_and_recent_endpoints(&self, listener: &str) -> Vec<Endpoint> {
        let now = reactor::now();
        let mut endpoints = self.endpoints(listener);
        let others = self.registered_endpoints(listener).into_iter();
        let recently_fenced = others
            .filter(|broker| broker.is_fenced && self.recently_fenced.is_recent(now, BrokerId(broker.id)));
        endpoints.extend(recently_fenced);
        endpoints.sort_by_key(|broker| broker.id);
        endpoints.dedup_by_key(|broker| broker.id);
        endpoints
    }

    /// All registered brokers that have an endpoint for clients of `listener`, by ascending id. Always
    /// includes this broker: if `listener` has no advertised address, with its first one.
    pub fn registered_endpoints(&self, listener: &str) -> Vec<Endpoint> {
        let image = self.image();
        let others = image.brokers().values();
        let others = others.filter(|broker| broker.id != self.node.id);
        let mut endpoints: Vec<Endpoint> = others
            .filter_map(|broker| {
                let endpoint = broker.endpoint(listener)?;
                Some(Endpoint {
                    id: broker.id.0,
                    host: endpoint.host.clone(),
                    port: endpoint.port,
                    rack: broker.rack.clone(),
                    is_fenced: broker.fenced,
                })
            })
            .collect();
        let own = self.node.listeners.advertised();
        let own = own.iter().map(|advertised| &advertised.listener);
        let asked = own.clone().find(|advertised| advertised.name == listener);
        endpoints.extend(asked.or(own.clone().next()).map(|advertised| Endpoint {
            id: self.node.id.0,
            host: advertised.endpoint.host.clone(),
            port: advertised.endpoint.port,
            rack: self.node.config.rack.clone(),
            is_fenced: image.broker(self.node.id).is_some_and(|broker| broker.fenced),
        }));
        endpoints.sort_by_key(|broker| broker.id);
        endpoints
    }

    /// The address of a broker for other brokers: on `inter.broker.listener.name`, or on its first listener.
    pub fn inter_broker_endpoint(&self, broker: BrokerId) -> Option<config::Endpoint> {
        let image = self.image();
        let broker = image.broker(broker)?;
        let listener = &self.node.config.replication.listener;
        let endpoint = broker.endpoint(listener).or(broker.endpoints.first())?;
        Some(config::Endpoint {
            host: endpoint.host.clone(),
            port: endpoint.port,
        })
    }

    /// The live brokers, in the format of Produce and Fetch responses.
    pub fn node_endpoints(&self, listener: &str) -> Vec<NodeEndpoint> {
        let endpoint = |broker: Endpoint| NodeEndpoint {
            node_id: broker.id,
            host: broker.host.into(),
            port: i32::from(broker.port),
            rack: broker.rack.map(Into::into),
        };
        self.endpoints(listener).into_iter().map(endpoint).collect()
    }
}
