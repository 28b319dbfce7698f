//! Sends new cluster images to the shards.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use metadata::image::{ClusterImage, Delta};
use metadata::service::Publish;

use crate::shard::{self, Router, ShardId, join_all};

/// Sends the control thread's images to all shards.
pub struct ShardPublisher {
    router: Router,
}

impl ShardPublisher {
    pub fn new(router: Router) -> ShardPublisher {
        ShardPublisher { router }
    }
}

impl Publish for ShardPublisher {
    /// Returns when every shard has applied the delta. Ignores shards that have ended.
    fn publish(&mut self, image: Arc<ClusterImage>, delta: Arc<Delta>) -> LocalBoxFuture<'_, ()> {
        let applied = (0..self.router.shard_count()).map(|index| {
            let (image, delta) = (image.clone(), delta.clone());
            self.router.send(ShardId(index), move |shard| {
                // All threads share the connectors' state, so one shard updates it.
                if index == 0 && !delta.brokers.is_empty() {
                    shard.node.connector.follow(&image, shard.node.id);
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
