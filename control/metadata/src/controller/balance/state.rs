//! Reads marks and decommissions from an image. The names and values of these configs are data formats.
//!
//! | name after `ringlog.balance.state.` | value |
//! |---|---|
//! | `move.TOPIC_ID.PARTITION` | a [`MoveMark`] |
//! | `decommission.BROKER` | a [`Decommission`] |
//! | `throttle.*` | see [`super::throttles`] |
//!
//! Earlier releases store any name that a user sets. So an entry that cannot be read counts as missing, and a sweep removes it.

use std::collections::BTreeSet;

use config::{BALANCE_STATE_PREFIX, BalanceChange, Decommission, MoveMark};
use engine::planted::{self, Bug};
use serde::Serialize;
use types::{BrokerId, DirectoryId, LeanSort, PartitionId, TopicIdPartition, UuidText};
use uuid::Uuid;

use crate::controller::config_state;
use crate::image::{BrokerImage, ClusterImage};
use crate::record::Record;

pub(super) const MARKS: &str = "ringlog.balance.state.move.";
pub(super) const DECOMMISSIONS: &str = "ringlog.balance.state.decommission.";
pub(super) const THROTTLES: &str = "ringlog.balance.state.throttle.";

/// Whether the cluster has a mark, a decommission or a noted throttle. This costs two lookups.
pub fn has_balance_state(image: &ClusterImage) -> bool {
    has_entries(image, BALANCE_STATE_PREFIX)
}

pub fn has_noted_throttles(image: &ClusterImage) -> bool {
    has_entries(image, THROTTLES)
}

/// The partition's mark, while its move runs. In a cluster without marks, this costs two lookups.
pub fn running_mark(image: &ClusterImage, key: TopicIdPartition) -> Option<MoveMark> {
    let mark: MoveMark = serde_json::from_str(stored_mark(image, key)?).ok()?;
    is_running(image, key, &mark).then_some(mark)
}

pub fn running_marks(image: &ClusterImage) -> impl Iterator<Item = (TopicIdPartition, MoveMark)> {
    let marks = config_state::entries(image, MARKS).filter_map(|(name, text)| parse_mark(name, text));
    marks.filter(move |(key, mark)| is_running(image, *key, mark))
}

/// All decommissions by ascending broker.
pub fn decommissions(image: &ClusterImage) -> impl Iterator<Item = Decommission> {
    let entries = config_state::entries(image, DECOMMISSIONS);
    let mut orders = Vec::from_iter(entries.filter_map(|(name, text)| parse_decommission(name, text)));
    orders.lean_sort_by_key(|order| order.broker);
    orders.into_iter()
}

/// Whether the whole broker is decommissioned, and not only some of its log directories.
pub fn is_decommissioned(image: &ClusterImage, broker: BrokerId) -> bool {
    decommission(image, broker).is_some_and(|order| order.directories.is_empty())
}

/// The broker's log directories that take new replicas: they are online, and neither cordoned nor decommissioned.
pub fn open_directories(image: &ClusterImage, broker: &BrokerImage) -> Vec<DirectoryId> {
    let order = decommission(image, broker.id);
    let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    let mut open = broker.log_dirs.clone();
    open.retain(|id| !cordoned.contains(id) && !order.as_ref().is_some_and(|order| empties(order, *id)));
    open
}

/// Whether the broker takes no new replicas. Kafka before 3.7 registered no directories, and such a broker takes them.
pub fn is_cordoned(image: &ClusterImage, broker: &BrokerImage) -> bool {
    match broker.log_dirs.is_empty() {
        true => is_decommissioned(image, broker.id),
        false => open_directories(image, broker).is_empty() && !planted::is(Bug::CordonedBrokerIsOpen),
    }
}

pub(super) fn decommission(image: &ClusterImage, broker: BrokerId) -> Option<Decommission> {
    if !has_entries(image, DECOMMISSIONS) {
        return None;
    }
    let name = broker.to_string();
    let text = config_state::entry(image, &format!("{DECOMMISSIONS}{name}"))?;
    parse_decommission(&name, text)
}

/// Whether the order covers this directory of its broker.
pub(super) fn empties(order: &Decommission, directory: DirectoryId) -> bool {
    order.directories.is_empty() || order.directories.iter().any(|ordered| ordered.id == directory)
}

/// The text of the partition's mark, also if its move has ended.
pub(super) fn stored_mark(image: &ClusterImage, key: TopicIdPartition) -> Option<&str> {
    has_entries(image, MARKS).then(|| config_state::entry(image, &format!("{MARKS}{}", mark_name(key))))?
}

pub(super) fn is_running(image: &ClusterImage, key: TopicIdPartition, mark: &MoveMark) -> bool {
    let Some(partition) = image.partition(key.topic_id, key.partition) else {
        return false;
    };
    match &mark.change {
        BalanceChange::Replicas { target, .. } => {
            let stays = |replica: &&BrokerId| !partition.removing_replicas.contains(replica);
            partition.is_reassigning() && partition.replicas.iter().filter(stays).eq(target)
        }
        BalanceChange::Directory(place) => {
            partition.replicas.contains(&place.broker)
                && partition.directory_of(place.broker) != Some(place.directory)
        }
        BalanceChange::Recreate(place) => {
            partition.directory_of(place.broker) == Some(place.directory)
                && !partition.isr.contains(&place.broker)
        }
    }
}

/// `name` lacks the prefix of marks.
pub(super) fn parse_mark(name: &str, text: &str) -> Option<(TopicIdPartition, MoveMark)> {
    let (topic_id, partition) = name.split_once('.')?;
    let key = TopicIdPartition::new(UuidText::parse(topic_id)?, PartitionId(partition.parse().ok()?));
    // No record of the controller would remove a mark under another spelling of its name.
    let mark = serde_json::from_str(text)
        .ok()
        .filter(|_| mark_name(key) == name)?;
    Some((key, mark))
}

/// `name` lacks the prefix of decommissions.
pub(super) fn parse_decommission(name: &str, text: &str) -> Option<Decommission> {
    let order: Decommission = serde_json::from_str(text).ok()?;
    (order.broker.to_string() == name).then_some(order)
}

/// The record that removes the partition's mark, if it has one.
pub(in crate::controller) fn forget_mark(image: &ClusterImage, key: TopicIdPartition) -> Option<Record> {
    stored_mark(image, key).map(|_| mark_record(key, None))
}

/// The records that remove the marks of topics that are being deleted.
pub(in crate::controller) fn forget_topics(topic_ids: &BTreeSet<Uuid>, image: &ClusterImage) -> Vec<Record> {
    let marks = config_state::entries(image, MARKS).filter_map(|(name, text)| parse_mark(name, text));
    let deleted = marks.filter(|(key, _)| topic_ids.contains(&key.topic_id));
    deleted.map(|(key, _)| mark_record(key, None)).collect()
}

/// The record that removes the broker's decommission, if it has one.
pub(in crate::controller) fn forget_decommission(image: &ClusterImage, broker: BrokerId) -> Option<Record> {
    decommission(image, broker).map(|_| decommission_record(broker, None))
}

/// The record that sets or removes a mark.
pub(super) fn mark_record(key: TopicIdPartition, mark: Option<&MoveMark>) -> Record {
    config_state::record(&format!("{MARKS}{}", mark_name(key)), mark.map(to_json))
}

/// The record that sets or removes a decommission.
pub(super) fn decommission_record(broker: BrokerId, order: Option<&Decommission>) -> Record {
    config_state::record(&format!("{DECOMMISSIONS}{broker}"), order.map(to_json))
}

pub(super) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("the state has no map")
}

fn mark_name(key: TopicIdPartition) -> String {
    format!("{}.{}", UuidText(key.topic_id), key.partition)
}

fn has_entries(image: &ClusterImage, prefix: &str) -> bool {
    config_state::entries(image, prefix).next().is_some()
}
