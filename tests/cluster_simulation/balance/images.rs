//! Questions about one image of the cluster.

use std::collections::BTreeSet;

use config::{BALANCE_STATE_PREFIX, BalanceMode};
use metadata::controller::decommissions;
use metadata::image::{ClusterImage, ConfigResource, PartitionImage};
use types::{BrokerId, DirectoryId, TopicIdPartition};

use super::settings::MODE_NAME;
use crate::access::TOPIC;

pub fn id_of(index: usize) -> BrokerId {
    BrokerId(index as i32 + 1)
}

pub fn index_of(id: BrokerId) -> usize {
    id.0 as usize - 1
}

/// The partitions of all topics.
pub fn partitions(image: &ClusterImage) -> impl Iterator<Item = (TopicIdPartition, &PartitionImage)> {
    image.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(move |(id, partition)| (TopicIdPartition::new(topic.id, *id), &**partition))
    })
}

pub fn partition(image: &ClusterImage, key: TopicIdPartition) -> Option<&PartitionImage> {
    image.partition(key.topic_id, key.partition).map(|found| &**found)
}

/// Whether the partition belongs to the topic with the records. Those of other topics may move at once.
pub fn is_large(image: &ClusterImage, key: TopicIdPartition) -> bool {
    image.topic_id(TOPIC) == Some(key.topic_id)
}

/// The replicas after the partition's reassignment.
pub fn target(partition: &PartitionImage) -> BTreeSet<BrokerId> {
    let replicas = partition.replicas.iter().copied();
    replicas
        .filter(|id| !partition.removing_replicas.contains(id))
        .collect()
}

/// Each replica with its log directory.
pub fn places(partition: &PartitionImage) -> impl Iterator<Item = (BrokerId, DirectoryId)> {
    std::iter::zip(&partition.replicas, &partition.directories).map(|(id, directory)| (*id, *directory))
}

pub fn replica_count(image: &ClusterImage, broker: BrokerId) -> usize {
    image.partitions_of(broker).count()
}

pub fn rack(image: &ClusterImage, broker: BrokerId) -> Option<&str> {
    image.broker(broker)?.rack.as_deref()
}

pub fn rack_count(image: &ClusterImage, brokers: impl IntoIterator<Item = BrokerId>) -> usize {
    let racks = brokers.into_iter().filter_map(|id| rack(image, id));
    racks.collect::<BTreeSet<_>>().len()
}

pub fn is_active(image: &ClusterImage, broker: BrokerId) -> bool {
    image.broker(broker).is_some_and(|found| found.is_active())
}

/// Whether the broker is active, and has that log directory.
pub fn is_online(image: &ClusterImage, (broker, directory): (BrokerId, DirectoryId)) -> bool {
    image
        .broker(broker)
        .is_some_and(|found| found.is_active() && found.log_dirs.contains(&directory))
}

/// Whether the broker or one of its log directories is decommissioned.
pub fn has_order(image: &ClusterImage, broker: BrokerId) -> bool {
    decommissions(image).any(|order| order.broker == broker)
}

/// Whether no partition is being reassigned, and all replicas are online and in sync.
pub fn is_replicated(image: &ClusterImage) -> bool {
    partitions(image).all(|(_, partition)| {
        !partition.is_reassigning()
            && partition.isr.len() == partition.replicas.len()
            && places(partition).all(|place| is_online(image, place))
    })
}

/// Whether there is a mark, a decommission or a throttle.
pub fn has_leftovers(image: &ClusterImage) -> bool {
    let mut names = image.configs().flat_map(|(_, configs)| configs.keys());
    names.any(|name| name.starts_with(BALANCE_STATE_PREFIX) || name.contains(".throttled."))
}

pub fn config_of<'a>(image: &'a ClusterImage, resource: &ConfigResource, name: &str) -> Option<&'a str> {
    image.config(resource)?.get(name).map(String::as_str)
}

pub fn mode_name(mode: BalanceMode) -> &'static str {
    match mode {
        BalanceMode::Off => "off",
        BalanceMode::Heal => "heal",
        BalanceMode::On => "on",
    }
}

pub fn mode(image: &ClusterImage) -> BalanceMode {
    let name = config_of(image, &ConfigResource::all_brokers(), MODE_NAME);
    let mut modes = [BalanceMode::Heal, BalanceMode::On].into_iter();
    let found = modes.find(|mode| name == Some(mode_name(*mode)));
    found.unwrap_or(BalanceMode::Off)
}

pub fn numbers<'a>(brokers: impl IntoIterator<Item = &'a BrokerId>) -> Vec<i32> {
    brokers.into_iter().map(|id| id.0).collect()
}

/// One line. A replica's directory is its position among the broker's online ones.
pub fn describe_partition(image: &ClusterImage, key: TopicIdPartition) -> String {
    let (Some(topic), Some(state)) = (image.topic(key.topic_id), partition(image, key)) else {
        return format!("no partition {key:?}");
    };
    let positions = places(state).map(|(broker, directory)| {
        let online = &image.broker(broker)?.log_dirs;
        online.iter().position(|id| *id == directory)
    });
    format!(
        "{}-{}: replicas {:?}, adding {:?}, removing {:?}, ISR {:?}, leader {:?}, directories {:?}",
        topic.name,
        key.partition,
        numbers(&state.replicas),
        numbers(&state.adding_replicas),
        numbers(&state.removing_replicas),
        numbers(&state.isr),
        state.leader.map(|id| id.0),
        Vec::from_iter(positions),
    )
}

/// A line for each broker, partition and config.
pub fn describe(image: &ClusterImage) -> Vec<String> {
    let brokers = image.brokers().values().map(|broker| {
        format!(
            "broker {}: active {}, rack {:?}, {} log directories, {} replicas",
            broker.id,
            broker.is_active(),
            broker.rack,
            broker.log_dirs.len(),
            replica_count(image, broker.id)
        )
    });
    let partitions = partitions(image).map(|(key, _)| describe_partition(image, key));
    let configs = image.configs().flat_map(|(resource, configs)| {
        let pairs = configs.iter();
        pairs.map(move |(name, value)| format!("config of \"{}\": {name}={value}", resource.name))
    });
    brokers.chain(partitions).chain(configs).collect()
}
