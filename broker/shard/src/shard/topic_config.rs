//! Builds the configuration of the engine and the group rules, once per change instead of per request.

use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;

use config::{BrokerConfig, BrokerDynamic, ConfigView, Durability as Outlives, Overrides, TopicConfig};
use engine::log::{CleanupPolicy, Durability, LogConfig, Tiering};
use metadata::controller::serves_tiering;
use metadata::image::{ClusterImage, ConfigResource, ResourceKind, TopicImage};
use node::Node;

use super::Shard;
use crate::partition::Partition;
use crate::partition::batch_rules::{ms, timestamp_type};

static NO_OVERRIDES: Overrides = Overrides::new();

/// The broker's current configuration. Topics and groups override it.
pub fn view<'a>(node: &'a Node, image: &'a ClusterImage) -> ConfigView<'a> {
    view_of(&node.config, image)
}

fn view_of<'a>(config: &'a BrokerConfig, image: &'a ClusterImage) -> ConfigView<'a> {
    let view = ConfigView::new(
        config,
        overrides(image, &ConfigResource::all_brokers()),
        overrides(
            image,
            &ConfigResource::new(ResourceKind::Broker, &config.node_id.to_string()),
        ),
    );
    match serves_tiering(image) {
        true => view,
        false => view.before_tiering(),
    }
}

/// Lets the main thread follow changes of the listeners.
pub fn configure_listeners(node: &Node, image: &ClusterImage) {
    let own = ConfigResource::new(ResourceKind::Broker, &node.id.0.to_string());
    node.listeners.configure(overrides(image, &own));
}

/// The dynamic configs of `resource`.
pub fn overrides<'a>(image: &'a ClusterImage, resource: &ConfigResource) -> &'a Overrides {
    image.config(resource).map_or(&NO_OVERRIDES, |config| config)
}

/// The current configuration of a topic.
pub fn resolve(shard: &Shard, image: &ClusterImage, topic: &str) -> Arc<TopicConfig> {
    Arc::new(view(&shard.node, image).topic(overrides(image, &ConfigResource::topic(topic))))
}

/// Whether the bucket may have records that a replica lacks: the topic is tiered, or compacted with a backup.
pub fn is_in_bucket(config: &BrokerConfig, image: &ClusterImage, topic: &TopicImage) -> bool {
    let overrides = overrides(image, &ConfigResource::topic(&topic.name));
    config.remote.is_some() && !topic.is_internal() && view_of(config, image).election(overrides).is_in_bucket
}

/// Whether the partition has missed a change of its configuration.
pub(super) fn is_outdated(shard: &Shard, partition: &Partition) -> bool {
    resolve(shard, &shard.image(), &partition.topic) != partition.config()
}

/// Gives one partition its current configuration.
pub(super) fn update(shard: &Shard, partition: &Partition) {
    let config = resolve(shard, &shard.image(), &partition.topic);
    let log_config = log_config(shard, &config, &shard.dynamic());
    partition.set_config(config, Rc::new(log_config));
}

/// Updates the configuration of all partitions that a change affects. A change for this broker or for all
/// brokers affects all partitions.
pub fn refresh(shard: &Rc<Shard>, image: &ClusterImage, changed: &BTreeSet<ConfigResource>) {
    let topics: BTreeSet<&str> = changed
        .iter()
        .filter(|resource| resource.kind == ResourceKind::Topic)
        .map(|resource| &*resource.name)
        .collect();
    let own = shard.node.id.0.to_string();
    let all = changed.iter().any(|resource| {
        resource.kind == ResourceKind::Broker && (resource.name.is_empty() || *resource.name == *own)
    });
    let dynamic = view(&shard.node, image).dynamic();
    let mut resolved = HashMap::new();
    for partition in shard.partitions.all_opened() {
        if all || topics.contains(&*partition.topic) {
            let (config, log_config) = resolved.entry(partition.id.topic_id).or_insert_with(|| {
                let config = resolve(shard, image, &partition.topic);
                let log_config = Rc::new(log_config(shard, &config, &dynamic));
                (config, log_config)
            });
            partition.set_config(config.clone(), log_config.clone());
        }
    }
    shard.partitions.visit_soon(|topic_id| {
        all || image
            .topic(topic_id)
            .is_some_and(|topic| topics.contains(&*topic.name))
    });
    if all {
        configure_listeners(&shard.node, image);
        shard.set_dynamic(dynamic);
    }
}

/// The configuration of the log of a topic's partition. Each shard compacts one log at a time, with its share
/// of the broker's rate.
pub fn log_config(shard: &Shard, config: &TopicConfig, dynamic: &BrokerDynamic) -> LogConfig {
    let shard_count = shard.router.shard_count();
    // The configs of a mirror arrive later than its records. So it deletes only up to the source's log start.
    let is_mirror = config
        .mirror
        .as_ref()
        .is_some_and(|mark| mark.phase.is_read_only());
    let retention = |limit: Option<u64>| limit.filter(|_| !is_mirror).map_or(-1, ms);
    LogConfig {
        segment_bytes: config.segment_bytes,
        segment_ms: ms(config.segment_ms),
        segment_jitter_ms: ms(config.segment_jitter_ms),
        segment_index_bytes: config.segment_index_bytes,
        index_interval_bytes: config.index_interval_bytes,
        retention_ms: retention(config.retention_ms),
        retention_bytes: retention(config.retention_bytes),
        tiering: config.remote.is_tiered.then(|| Tiering {
            local_retention_ms: config.remote.local_retention_ms.map_or(-1, ms),
            local_retention_bytes: config.remote.local_retention_bytes.map_or(-1, ms),
        }),
        cleanup_policy: CleanupPolicy {
            delete: config.cleanup_policy.delete,
            compact: config.cleanup_policy.compact,
        },
        flush_messages: config.flush_messages.map_or(i64::MAX, ms),
        flush_ms: config.flush_ms.map_or(i64::MAX, ms),
        message_timestamp_type: timestamp_type(config),
        delete_retention_ms: ms(config.delete_retention_ms),
        min_compaction_lag_ms: ms(config.min_compaction_lag_ms),
        max_compaction_lag_ms: config.max_compaction_lag_ms.map_or(i64::MAX, ms),
        min_cleanable_dirty_ratio: config.min_cleanable_dirty_ratio,
        file_delete_delay_ms: ms(config.file_delete_delay_ms),
        preallocate: config.preallocate,
        durability: match config.durability {
            Outlives::Journal => Durability::Journal,
            Outlives::PageCache => Durability::PageCache,
        },
        producer_id_expiration_ms: ms(dynamic.producer_id_expiration_ms),
        cleaner_dedupe_buffer_bytes: shard.node.memory.cleaner_bytes(dynamic),
        cleaner_load_factor: dynamic.cleaner_load_factor,
        cleaner_bytes_per_second: dynamic.cleaner_bytes_per_second / shard_count.max(1) as f64,
        clock: shard.node.session.clock().clone(),
    }
}
