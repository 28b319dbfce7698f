//! The topics of a drill, whose objects belong to another cluster. That cluster goes on uploading and deleting.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node::remote::{RemoteStorage, topic_folder};
use shard::{Shard, topic_config};
use tiered::catalog::{Catalog, CatalogError};
use tiered::format::{Manifest, RandomId, Writer};
use types::{Offset, TopicIdPartition};

/// The manifest from which a leader recovers, without a takeover. A partition without uploads has none, and gets an empty one.
pub async fn manifest(catalog: &Catalog, writer: Writer) -> Result<Manifest, CatalogError> {
    let found = catalog.manifest().await?.map(|stored| stored.manifest);
    Ok(found.unwrap_or_else(|| Manifest::empty(writer, RandomId(0), Offset::ZERO)))
}

/// Lets the log starts follow the other cluster's retention. Otherwise a consumer would wait for released records for ever. Runs as long
/// as the shard.
pub async fn run(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    while !shard.partitions.is_stopping() {
        reactor::sleep(Duration::from_millis(remote.config.task_interval_ms)).await;
        let image = shard.image();
        for topic in image.topics() {
            let config = topic_config::resolve(&shard, &image, &topic.name);
            if config.remote.is_drill() && config.remote.is_tiered {
                let folder = topic_folder(&shard.node.cluster_id, &topic.name, topic.id, &config);
                for id in topic.partitions.keys() {
                    let catalog = Catalog::new(remote.bucket.clone(), folder.partition(*id));
                    follow_start(&shard, &TopicIdPartition::new(topic.id, *id), &catalog).await;
                }
            }
            reactor::yield_turn().await;
        }
    }
}

/// A closed log has no consumer. After a failure the next round tries again, and consumers report the bucket's error meanwhile.
async fn follow_start(shard: &Shard, key: &TopicIdPartition, catalog: &Catalog) {
    let with_remote_records = || {
        let led = shard.partitions.opened(key).filter(|partition| partition.leads());
        led.filter(|partition| partition.log.start_offset() < partition.log.local_start_offset())
    };
    if with_remote_records().is_some()
        && let Ok(Some(stored)) = catalog.manifest().await
        && let Some(partition) = with_remote_records()
    {
        // The local records are the drill's own.
        let start = stored.manifest.log_start.min(partition.log.local_start_offset());
        if partition.log.start_offset() < start && partition.log.follow_log_start(start).is_ok() {
            partition.log_start_moved();
        }
    }
}
