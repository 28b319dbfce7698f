//! The cluster's side of tiered storage: its feature level, and the topics that continue in a folder of the bucket.
//!
//! Kafka and earlier releases cannot read our objects. They would serve a tiered topic from its first local segment, as if
//! the older records had expired. So the first tiered topic raises a feature level that they reject. A broker supports that
//! level only if it has a bucket.

use config::{REMOTE_STORAGE_ENABLE, REMOTE_URL, RESTORED, Restored, asks_for_tiering};
use types::{ErrorCode, LeaderEpoch, ProducerId, UuidText};
use uuid::Uuid;

use super::decider::Context;
use super::deleted_folders::DeletedFolder;
use super::error::ApiError;
use super::kept_topics::KeptTopic;
use super::{configs, producer_ids};
use crate::image::{
    BrokerImage, ClusterImage, ConfigMap, ConfigResource, LeaderRecovery, PartitionImage, ResourceKind,
};
use crate::record::{FeatureLevelRecord, FeatureRange, Record};

/// From 1 on, topics may have records that only the bucket has.
pub const REMOTE_VERSION_FEATURE: &str = "ringlog.remote.version";
pub(super) const REMOTE_VERSION: i16 = 1;

/// Whether `remote.storage.enable` is ringlog's own. Otherwise Kafka has set it, for its plug-in.
pub fn serves_tiering(image: &ClusterImage) -> bool {
    image.features().contains_key(REMOTE_VERSION_FEATURE)
}

pub(super) fn has_bucket(features: &[FeatureRange]) -> bool {
    features
        .iter()
        .any(|feature| feature.name == REMOTE_VERSION_FEATURE)
}

/// Whether this value of a topic's property makes the topic depend on the bucket.
fn needs_bucket(name: &str, value: &str) -> bool {
    name == RESTORED || (name == REMOTE_STORAGE_ENABLE && value.trim().eq_ignore_ascii_case("true"))
}

/// Checks that all brokers can serve a topic that gets this value.
pub(super) fn check_brokers(name: &str, value: &str, image: &ClusterImage) -> Result<(), ApiError> {
    if !needs_bucket(name, value) {
        return Ok(());
    }
    let lacks_bucket = |broker: &&BrokerImage| !has_bucket(&broker.features);
    let lacking = image
        .nodes()
        .values()
        .map(|broker| &**broker)
        .filter(lacks_bucket);
    let lacking: Vec<String> = lacking.map(|broker| broker.id.to_string()).collect();
    if lacking.is_empty() {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::InvalidConfig,
        format!(
            "{name} needs {REMOTE_URL} on all brokers. These brokers lack it, or have a version without tiered storage: {}.",
            lacking.join(", ")
        ),
    ))
}

/// Raises the level if `records` have the cluster's first topic that needs the bucket.
pub(super) fn raise_level(image: &ClusterImage, records: &mut Vec<Record>) {
    let starts_tiering = |record: &Record| match record {
        Record::Config(config) if config.resource_type == ResourceKind::Topic.id() => {
            let value = config.value.as_deref();
            value.is_some_and(|value| needs_bucket(&config.name, value))
        }
        _ => false,
    };
    if serves_tiering(image) || !records.iter().any(starts_tiering) {
        return;
    }
    // An earlier release has adopted these topics from Kafka. With the level, they would count as ours, and start uploads that
    // nobody has ordered.
    let of_kafka = topic_configs(image).filter(|(_, configs)| asks_for_tiering(configs));
    let mut first: Vec<Record> = of_kafka
        .map(|(topic, _)| configs::record(topic, REMOTE_STORAGE_ENABLE, None))
        .collect();
    first.push(Record::from(FeatureLevelRecord {
        name: REMOTE_VERSION_FEATURE.to_owned(),
        feature_level: REMOTE_VERSION,
        ..FeatureLevelRecord::default()
    }));
    first.append(records);
    *records = first;
}

/// The reason why an operator cannot give the feature this level.
pub(super) fn check_level(level: i16, image: &ClusterImage) -> Result<(), String> {
    match (level > 0, serves_tiering(image)) {
        (true, false) => Err("The first tiered topic raises this level.".to_owned()),
        (false, true) => {
            let depends = |configs: &ConfigMap| configs.iter().any(|(name, value)| needs_bucket(name, value));
            if let Some((topic, _)) = topic_configs(image).find(|(_, configs)| depends(configs)) {
                return Err(format!("Topic {} is tiered or restored.", topic.name));
            }
            if let Some(kept) = KeptTopic::all(image).next() {
                return Err(format!(
                    "The bucket keeps the deleted topic {}: erase it with ringlog topic purge.",
                    kept.name
                ));
            }
            match DeletedFolder::all(image).next() {
                Some(folder) => Err(format!(
                    "The bucket still has the folder of the deleted topic {}.",
                    folder.topic
                )),
                None => Ok(()),
            }
        }
        (true, true) | (false, false) => Ok(()),
    }
}

/// Why a broker without a bucket cannot join or start, and what to do.
pub(crate) fn bucket_needed() -> String {
    format!(
        "the cluster uses tiered storage, so each broker needs {REMOTE_URL}, with the same value. To stop using it, first delete \
         the tiered and restored topics, then disable the feature {REMOTE_VERSION_FEATURE}"
    )
}

/// Where the topic with these configs continues, if a restore creates it.
pub(super) fn restored(configs: &ConfigMap) -> Option<Restored> {
    Restored::parse(configs.get(RESTORED)?).ok()
}

/// Checks that no other topic has the folder, also among those that `records` create. Two topics would delete each other's
/// objects. If the folder is that of a kept topic, this returns the record that saves it from its purge.
pub(super) fn claim_folder(
    new: &Restored,
    image: &ClusterImage,
    records: &[Record],
) -> Result<Option<Record>, ApiError> {
    let taken = |why: String| {
        let message = format!("The folder {} cannot be restored: {why}.", new.prefix);
        Err(ApiError::new(ErrorCode::InvalidConfig, message))
    };
    let first_id = first_topic_id(&new.prefix);
    let is_same = |other: &Restored| other.prefix == new.prefix;
    if let Some(folder) = DeletedFolder::all(image).find(|folder| folder.is_at(&new.prefix)) {
        return taken(format!(
            "it is being emptied, because topic {} was deleted",
            folder.topic
        ));
    }
    let first = first_id.and_then(|id| image.topic(id)).map(|topic| &*topic.name);
    let in_request = records.iter().find_map(|record| match record {
        Record::Config(config) if config.name == RESTORED => {
            let other = Restored::parse(config.value.as_deref()?).ok()?;
            is_same(&other).then_some(config.resource_name.as_str())
        }
        _ => None,
    });
    if let Some(topic) = first.or(restored_user(image, is_same)).or(in_request) {
        return taken(format!("topic {topic} uses it"));
    }
    match KeptTopic::all(image).find(|kept| kept.folder().is_at(&new.prefix)) {
        // The deletion of a drill's topic leaves its folder alone, so nothing would ever empty it.
        Some(kept) if new.is_drill() => taken(format!("it belongs to the deleted topic {}", kept.name)),
        kept => Ok(kept.map(|kept| kept.removal())),
    }
}

/// The name of a restored topic whose folder `is_wanted` accepts.
pub(super) fn restored_user(image: &ClusterImage, is_wanted: impl Fn(&Restored) -> bool) -> Option<&str> {
    let found =
        topic_configs(image).find(|(_, configs)| restored(configs).is_some_and(|other| is_wanted(&other)));
    found.map(|(topic, _)| &*topic.name)
}

/// The id of the topic for which a folder was created. Its 22 characters end the folder's name.
pub(super) fn first_topic_id(prefix: &str) -> Option<Uuid> {
    UuidText::parse(prefix.get(prefix.len().checked_sub(22)?..)?)
}

/// Makes a new partition continue its log in the bucket. Its leader loads the log's end from there before it serves, and the
/// other replicas join the ISR when they have caught up.
pub(super) fn continue_restored(partition: &mut PartitionImage, restored: &Restored) {
    partition.leader_epoch = LeaderEpoch(restored.leader_epoch);
    partition.leader_recovery = LeaderRecovery::Recovering;
    partition.isr = Vec::from_iter(partition.leader);
}

/// Skips the producer ids that the logs of restored topics know. A new producer with such an id would be taken for the old
/// one, and its records for duplicates.
pub(super) fn skip_producer_ids(context: &mut Context<'_>, image: &ClusterImage, records: &mut Vec<Record>) {
    let ids = records.iter().filter_map(|record| match record {
        Record::Config(config) if config.name == RESTORED => Restored::parse(config.value.as_deref()?).ok(),
        _ => None,
    });
    if let Some(least) = ids.map(|restored| restored.producer_id).max() {
        records.push(producer_ids::skip_below(
            ProducerId(least),
            image,
            (context.random)(),
        ));
    }
}

/// The least producer id that no restored topic knows. It grows only together with the image's next producer id.
pub fn least_new_producer_id(image: &ClusterImage) -> ProducerId {
    let restored = topic_configs(image).filter_map(|(_, configs)| restored(configs));
    ProducerId(restored.map(|restored| restored.producer_id).max().unwrap_or(0))
}

fn topic_configs(image: &ClusterImage) -> impl Iterator<Item = (&ConfigResource, &ConfigMap)> {
    let of_topics = image
        .configs()
        .filter(|(resource, _)| resource.kind == ResourceKind::Topic);
    of_topics.map(|(resource, configs)| (resource, &**configs))
}
