//! Notes of Kafka's throttles that a command sets for a reassignment, so that they are removed also if the command has ended.
//!
//! | name after `ringlog.balance.state.throttle.` | value |
//! |---|---|
//! | `broker.ID` | the rate that the command sets |
//! | `topics.CHUNK` | the ids of up to 1,000 topics, separated by commas; with `?` in front until the command has set the topic's lists |
//! | `time.ms` | the wall clock when a command last noted or set throttles |
//!
//! The first request that sets a topic's lists after the note is the command's. Any later change is a user's, and ends the note.

use std::collections::{BTreeMap, BTreeSet};

use types::{BrokerId, ErrorCode, LeanCollect, Timestamp, TopicIdPartition, UuidText};
use uuid::Uuid;

use super::state::{self, THROTTLES};
use crate::controller::error::ApiError;
use crate::controller::request::IncrementalAlterConfigsResource;
use crate::controller::{config_state, configs};
use crate::image::{ClusterImage, ConfigResource, ResourceKind};
use crate::record::Record;

const BROKERS: &str = "ringlog.balance.state.throttle.broker.";
const TOPICS: &str = "ringlog.balance.state.throttle.topics.";
const TIME: &str = "ringlog.balance.state.throttle.time.ms";
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];
/// A topic takes up to 24 bytes, and a value has at most 32,767. One entry for each topic would slow down each change of a mark.
const TOPICS_PER_CHUNK: usize = 1_000;
/// A command starts its moves within this time after it has set the throttles. Half of the time that the balancer waits.
const GRACE_MS: u64 = 5_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lists {
    Awaited,
    Set,
}

/// By name, because commands set the lists in that order. Each of their requests then changes few chunks.
type NotedTopics<'a> = BTreeMap<&'a str, (Uuid, Lists)>;

/// Adds to the earlier notes. Unknown brokers and topics are skipped: they cannot get a throttle.
pub(super) fn note(
    now: Timestamp,
    bytes_per_second: u64,
    brokers: Vec<BrokerId>,
    topics: &[String],
    image: &ClusterImage,
) -> Vec<Record> {
    let mut noted = read_topics(image);
    for topic in topics.iter().filter_map(|name| image.topic_by_name(name)) {
        noted.insert(&topic.name, (topic.id, Lists::Awaited));
    }
    let mut records = write_topics(&noted, image);
    let rate = bytes_per_second.to_string();
    for broker in BTreeSet::from_iter(brokers) {
        let name = format!("{BROKERS}{broker}");
        if image.broker(broker).is_some() && config_state::entry(image, &name) != Some(rate.as_str()) {
            records.push(config_state::record(&name, Some(rate.clone())));
        }
    }
    records.push(time_record(now));
    records
}

pub(in crate::controller) fn sets_throttled_replicas(resource: &IncrementalAlterConfigsResource) -> bool {
    let mut operations = resource.operations.iter();
    resource.resource_type == ResourceKind::Topic.id()
        && operations.any(|operation| operation.value.is_some() && LISTS.contains(&operation.name.as_str()))
}

/// The changes of the notes that follow from a user's `records`. The request has set the lists of the topics `assigned`, perhaps to the
/// values that they had.
pub(in crate::controller) fn follow_throttles(
    now: Timestamp,
    assigned: &[String],
    records: &[Record],
    image: &ClusterImage,
) -> Vec<Record> {
    let changed = Vec::from_iter(records.iter().filter_map(|record| {
        match record {
            Record::Config(config) if config.resource_type == ResourceKind::Topic.id() => LISTS
                .contains(&config.name.as_str())
                .then_some(config.resource_name.as_str()),
            _ => None,
        }
    }));
    if changed.is_empty() && assigned.is_empty() {
        return Vec::new();
    }
    let mut noted = read_topics(image);
    for topic in changed {
        if noted.get(topic).is_some_and(|(_, lists)| *lists == Lists::Set) {
            noted.remove(topic);
        }
    }
    let mut time = None;
    for topic in assigned {
        if let Some((_, lists)) = noted.get_mut(topic.as_str())
            && *lists == Lists::Awaited
        {
            *lists = Lists::Set;
            time = Some(now);
        }
    }
    let mut notes = write_topics(&noted, image);
    notes.extend(time.map(time_record));
    notes
}

pub(super) fn remove(now: Timestamp, image: &ClusterImage) -> Result<Vec<Record>, ApiError> {
    let in_use = |message: &str| Err(ApiError::new(ErrorCode::ReassignmentInProgress, message));
    // The clock of an earlier controller may have been ahead.
    let noted_ms = config_state::entry(image, TIME).and_then(|text| text.parse::<i64>().ok());
    if noted_ms.is_some_and(|noted_ms| noted_ms.abs_diff(now.0) < GRACE_MS) {
        return in_use("A command has just noted its throttles, and is about to start its moves.");
    }
    let noted = read_topics(image);
    if noted.values().any(|(id, _)| has_operators_move(image, *id)) {
        return in_use("A reassignment of a throttled topic is running.");
    }
    let mut records = Vec::new();
    for (topic, _) in noted.iter().filter(|(_, (_, lists))| *lists == Lists::Set) {
        let resource = ConfigResource::topic(topic);
        records.extend(removals(&resource, LISTS, None, image));
    }
    for (broker, rate) in config_state::entries(image, BROKERS).filter(|(id, _)| !id.is_empty()) {
        let resource = ConfigResource::new(ResourceKind::Broker, broker);
        records.extend(removals(&resource, RATES, Some(rate), image));
    }
    let notes = config_state::entries(image, THROTTLES);
    records.extend(notes.map(|(name, _)| config_state::record(&format!("{THROTTLES}{name}"), None)));
    Ok(records)
}

fn has_operators_move(image: &ClusterImage, topic_id: Uuid) -> bool {
    image.topic(topic_id).is_some_and(|topic| {
        topic.partitions.iter().any(|(id, partition)| {
            let key = TopicIdPartition::new(topic_id, *id);
            partition.is_reassigning() && state::running_mark(image, key).is_none()
        })
    })
}

/// Removes those of the configs that the resource has. With `expected`, only if they have that value.
fn removals(
    resource: &ConfigResource,
    names: [&str; 2],
    expected: Option<&str>,
    image: &ClusterImage,
) -> Vec<Record> {
    let own = image.config(resource);
    let records = names.into_iter().filter_map(|name| {
        let value = own?.get(name)?;
        let is_expected = expected.is_none_or(|expected| value == expected);
        is_expected.then(|| configs::record(resource, name, None))
    });
    records.collect()
}

/// Deleted topics are left out.
fn read_topics(image: &ClusterImage) -> NotedTopics<'_> {
    let words = config_state::entries(image, TOPICS).flat_map(|(_, chunk)| chunk.split(','));
    let noted = words.filter_map(|word| {
        let (id, lists) = match word.strip_prefix('?') {
            Some(id) => (id, Lists::Awaited),
            None => (word, Lists::Set),
        };
        let topic = image.topic(UuidText::parse(id)?)?;
        Some((&*topic.name, (topic.id, lists)))
    });
    noted.lean_collect()
}

/// The records of the chunks that differ from the image's.
fn write_topics(noted: &NotedTopics<'_>, image: &ClusterImage) -> Vec<Record> {
    let words = Vec::from_iter(noted.values().map(|(id, lists)| match lists {
        Lists::Awaited => format!("?{}", UuidText(*id)),
        Lists::Set => UuidText(*id).to_string(),
    }));
    let record =
        |chunk: &str, value: Option<String>| config_state::record(&format!("{TOPICS}{chunk}"), value);
    let mut stored: BTreeMap<&str, &str> = config_state::entries(image, TOPICS).lean_collect();
    let mut records = Vec::new();
    for (number, chunk) in words.chunks(TOPICS_PER_CHUNK).enumerate() {
        let (number, value) = (number.to_string(), chunk.join(","));
        if stored.remove(number.as_str()) != Some(value.as_str()) {
            records.push(record(&number, Some(value)));
        }
    }
    records.extend(stored.into_keys().map(|unused| record(unused, None)));
    records
}

fn time_record(now: Timestamp) -> Record {
    config_state::record(TIME, Some(now.0.to_string()))
}
