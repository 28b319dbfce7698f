//! Takes from a cluster image what a restore needs, and leaves out all secrets.

use config::{DELETING_PREFIX, Owner, TopicConfig, is_controller_state};
use metadata::controller::{DeletedFolder, KeptTopic};
use metadata::image::{ClusterImage, ConfigMap, ConfigResource, ResourceKind, TopicImage};
use node::Node;
use node::remote::{deleted_folder, topic_folder};
use shard::topic_config::{overrides, view};
use tiered::format::backup::{
    Configs, MetadataBackup, SavedAcl, SavedConfigs, SavedQuota, SavedRecords, SavedTopic,
};
use types::{LeanCollect, LeanSort};

/// Visits every topic, so it must not run on a shard.
pub fn of(node: &Node, image: &ClusterImage) -> MetadataBackup {
    let topics = image.topics().filter(|topic| !topic.is_internal());
    let mut topics: Vec<SavedTopic> = topics.map(|topic| saved_topic(node, image, topic)).collect();
    topics.lean_sort_by(|a, b| a.name.cmp(&b.name));
    let others = image
        .configs()
        .filter(|(resource, _)| resource.kind != ResourceKind::Topic);
    let configs = others.map(|(resource, values)| saved_configs(resource, values));
    let acls = image.acls().iter().map(|entry| SavedAcl {
        resource_type: entry.resource_type,
        resource_name: entry.resource_name.clone(),
        pattern_type: entry.pattern_type,
        principal: entry.principal.clone(),
        host: entry.host.clone(),
        operation: entry.operation,
        permission_type: entry.permission_type,
    });
    let quotas = image.client_quota_records().map(|quota| {
        let parts = quota.entity.iter();
        SavedQuota {
            entity: parts
                .map(|part| (part.entity_type.clone(), part.entity_name.clone()))
                .lean_collect(),
            key: quota.key.clone(),
            value: quota.value,
        }
    });
    let mut users: Vec<String> = image.scram_credentials().map(|user| user.name.clone()).collect();
    users.sort();
    users.dedup();
    let kept_topics = Vec::from_iter(KeptTopic::all(image).map(|kept| saved_kept_topic(node, image, &kept)));
    let emptied =
        DeletedFolder::all(image).map(|deleted| deleted_folder(&node.cluster_id, &deleted).to_string());
    let deleted = emptied.chain(kept_topics.iter().map(|kept| kept.folder.clone()));
    MetadataBackup {
        next_producer_id: image.next_producer_id().0,
        topics,
        deleted_folders: deleted.collect(),
        kept_topics,
        configs: configs
            .filter(|saved| !(saved.values.is_empty() && saved.omitted.is_empty()))
            .collect(),
        acls: acls.collect(),
        has_authorizer: node.config.protection().is_authorized,
        quotas: quotas.collect(),
        users,
    }
}

fn saved_topic(node: &Node, image: &ClusterImage, topic: &TopicImage) -> SavedTopic {
    let resource = ConfigResource::topic(&topic.name);
    let own = overrides(image, &resource);
    let config = view(node, image).topic(own);
    let records = match (config.remote.is_tiered, config.remote.has_backup) {
        (true, _) => SavedRecords::Tiered,
        (false, true) => SavedRecords::Compacted,
        (false, false) => SavedRecords::None,
    };
    let mut inherited = retention(&config);
    inherited.retain(|name, _| !own.contains_key(name));
    let wanted_count = image.wanted_replicas(&topic.name).unwrap_or(0);
    SavedTopic {
        name: topic.name.to_string(),
        folder: topic_folder(&node.cluster_id, &topic.name, topic.id, &config).to_string(),
        records,
        partition_count: i32::try_from(topic.partition_count()).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(topic.replica_count_max().max(wanted_count)).unwrap_or(i16::MAX),
        configs: saved_configs(&resource, own).values,
        inherited,
    }
}

fn saved_kept_topic(node: &Node, image: &ClusterImage, kept: &KeptTopic) -> SavedTopic {
    let mut inherited = retention(&view(node, image).topic(&kept.configs));
    inherited.retain(|name, _| !kept.configs.contains_key(name));
    SavedTopic {
        name: kept.name.clone(),
        folder: deleted_folder(&node.cluster_id, &kept.folder()).to_string(),
        records: match kept.is_compacted {
            true => SavedRecords::Compacted,
            false => SavedRecords::Tiered,
        },
        partition_count: i32::try_from(kept.partition_count).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(kept.replication_factor).unwrap_or(i16::MAX),
        configs: saved_configs(&ConfigResource::topic(&kept.name), &kept.configs).values,
        inherited,
    }
}

/// The configs that decide which records a topic keeps.
fn retention(config: &TopicConfig) -> Configs {
    let limit = |limit: Option<u64>| limit.map_or("-1".to_owned(), |limit| limit.to_string());
    let policy = match (config.cleanup_policy.compact, config.cleanup_policy.delete) {
        (true, true) => "compact,delete",
        (true, false) => "compact",
        (false, true) => "delete",
        (false, false) => "",
    };
    Configs::from([
        ("cleanup.policy".to_owned(), policy.to_owned()),
        ("retention.bytes".to_owned(), limit(config.retention_bytes)),
        ("retention.ms".to_owned(), limit(config.retention_ms)),
    ])
}

fn saved_configs(resource: &ConfigResource, configs: &ConfigMap) -> SavedConfigs {
    let kept = configs
        .iter()
        .filter(|(name, _)| !name.starts_with(DELETING_PREFIX) && !is_controller_state(name));
    let (omitted, values): (Configs, Configs) = kept
        .map(|(name, value)| (name.clone(), value.clone()))
        .partition(|(name, _)| may_be_secret(resource.kind, name));
    SavedConfigs {
        resource_type: resource.kind.id(),
        resource_name: resource.name.to_string(),
        values,
        omitted: omitted.into_keys().collect(),
    }
}

/// An unknown property may be the secret of a plug-in.
fn may_be_secret(kind: ResourceKind, name: &str) -> bool {
    let owner = match kind {
        ResourceKind::Topic => Owner::Topic,
        ResourceKind::Broker => Owner::Broker,
        ResourceKind::Group => Owner::Group,
        ResourceKind::BrokerLogger | ResourceKind::ClientMetrics => return false,
    };
    config::find(owner, name).is_none_or(|row| row.is_sensitive())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: everybody who may read the bucket has the passwords of the brokers.
    #[test]
    fn secrets_orders_to_delete_and_links_are_left_out() {
        let secrets = [
            "listener.name.a.plain.sasl.jaas.config",
            "listener.name.a.ssl.keystore.key",
            "plugin.token",
        ];
        let others = [
            "log.retention.ms",
            "ringlog.remote.deleting.x",
            "ringlog.remote.kept.x",
            "ringlog.mirror",
            "ringlog.mirror.state.link.old",
            "ringlog.balance.state.decommission.4",
        ];
        let names = secrets.iter().chain(&others);
        let configs: ConfigMap = names.map(|name| (name.to_string(), "1".to_owned())).collect();
        let saved = saved_configs(&ConfigResource::all_brokers(), &configs);
        assert_eq!(saved.omitted, secrets);
        assert_eq!(saved.values.into_keys().collect::<Vec<_>>(), ["log.retention.ms"]);
    }
}
