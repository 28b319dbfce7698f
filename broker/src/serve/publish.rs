//! Sends new cluster images to the shards and the services.

use std::sync::{Arc, OnceLock};

use futures_util::future::LocalBoxFuture;
use metadata::acl::{EnforcementWatch, MissingAuthorizer};
use metadata::image::{ClusterImage, Delta};
use metadata::service::Publish;
use reactor::{join_all, oneshot};
use services::Services;
use shard::{Router, ShardId, topic_config};

/// Sends the control thread's images to all shards.
pub struct ShardPublisher {
    router: Router,
    /// Set before the shards start.
    services: Arc<OnceLock<Services>>,
    /// For a broker without an authorizer, until it has to stop. The sender reaches the main thread.
    enforcement: Option<(EnforcementWatch, oneshot::Sender<MissingAuthorizer>)>,
}

impl ShardPublisher {
    pub fn new(
        router: Router,
        services: Arc<OnceLock<Services>>,
        enforcement: Option<(EnforcementWatch, oneshot::Sender<MissingAuthorizer>)>,
    ) -> ShardPublisher {
        ShardPublisher {
            router,
            services,
            enforcement,
        }
    }
}

impl Publish for ShardPublisher {
    /// Returns when every shard has applied the delta. Ignores shards that have ended.
    fn publish(&mut self, image: Arc<ClusterImage>, delta: Arc<Delta>) -> LocalBoxFuture<'_, ()> {
        if !delta.brokers.is_empty()
            && let Some((watch, _)) = &mut self.enforcement
            && let Err(missing) = watch.check(&image)
            && let Some((_, stop)) = self.enforcement.take()
        {
            let _may_have_stopped = stop.send(missing);
        }
        let applied = (0..self.router.shard_count()).map(|index| {
            let (image, delta) = (image.clone(), delta.clone());
            let services = (index == 0).then(|| self.services.clone());
            self.router.send(ShardId(index), move |shard| {
                // All threads share the connectors' state, so one shard updates it.
                if index == 0 && !delta.brokers.is_empty() {
                    shard.node.connector.follow(&image, shard.node.id);
                }
                if index == 0 && may_change_cordon(&delta) {
                    let (node, view) = (&shard.node, topic_config::view(&shard.node, &image));
                    node.log_dirs.follow_cordon(node.id, &view, &image);
                }
                if let Some(services) = services.as_deref().and_then(OnceLock::get) {
                    services.iter().for_each(|service| service.follow(&image));
                }
                shard::apply(shard, image, delta)
            })
        });
        let applied: Vec<_> = applied.collect();
        Box::pin(async move {
            join_all(applied).await;
        })
    }
}

fn may_change_cordon(delta: &Delta) -> bool {
    delta.balance_state
        || !delta.configs.is_empty()
        || !delta.brokers.is_empty()
        || !delta.features.is_empty()
}
