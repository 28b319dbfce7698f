//! Whether this broker may serve the cluster that its metadata log describes. Checked before anything is
//! written.
//!
//! A log that ringlog wrote is always accepted. A log that Kafka wrote may name other brokers and
//! controllers. A cluster of one broker would serve their partitions as empty, or continue from a copy of the
//! log that is behind theirs. Such a log may also have topics with records in tiered storage.

use std::path::Path;

use thiserror::Error;

use super::replay::{ReplayError, replay};
use super::start::StartError;
use crate::controller::{UnsupportedLevel, bucket_needed, serves_tiering, unsupported_level};
use crate::image::{ApplyError, ClusterImage, ConfigResource};
use crate::record::Record;
use crate::store::embedded::EmbeddedMetaLog;
use crate::store::{Member, MetaLog};
use config::{REMOTE_STORAGE_ENABLE, asks_for_tiering};
use types::{BrokerId, PartitionId};

/// Why the cluster cannot be served. Each message says what was found and what to do about it in Kafka.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AdmissionError {
    #[error(
        "its controllers are {voters}, and this is node {node}: only the directory of a broker that is its cluster's one controller \
         can be served"
    )]
    Voters { node: BrokerId, voters: String },
    #[error(
        "{count} of {of} partitions have replicas on other brokers than {node}, the first is {topic}-{partition} on {replicas}: \
         ringlog serves a cluster of one broker. Reassign every partition to broker {node} alone and unregister the others first"
    )]
    Replicas {
        node: BrokerId,
        count: usize,
        of: usize,
        topic: String,
        partition: PartitionId,
        replicas: String,
    },
    #[error(
        "brokers {others} are registered beside {node}: ringlog serves a cluster of one broker. Unregister them first \
         (kafka-cluster.sh unregister)"
    )]
    Brokers { node: BrokerId, others: String },
    #[error(
        "the cluster has level {} of {}, but this version of ringlog supports {} to {}: a newer version of \
         Kafka or ringlog has written it. Start it with that version, or update ringlog",
        .0.level, .0.feature, .0.supported.start(), .0.supported.end()
    )]
    Level(UnsupportedLevel),
    #[error(
        "topic {topic} has {REMOTE_STORAGE_ENABLE}=true (tiered topics: {count}), but ringlog cannot read Kafka's tiered storage. In Kafka, copy the \
         records that you need, then delete these topics or switch their remote storage off"
    )]
    Tiered { topic: String, count: usize },
    #[error("{}", bucket_needed())]
    NoBucket,
    #[error("bootstrap.checkpoint is inconsistent: {0}")]
    Formatted(#[from] ApplyError),
}

/// Checks that this version supports the levels of the cluster's features. A cluster without levels takes
/// those that its directory was `formatted` with, or our own.
pub(super) fn check_levels(image: &ClusterImage, formatted: &[Record]) -> Result<(), AdmissionError> {
    let begun = match image.features().is_empty() {
        true => image.apply(formatted)?.0,
        false => image.clone(),
    };
    match unsupported_level(&begun) {
        Some(level) if !begun.features().is_empty() => Err(AdmissionError::Level(level)),
        _ => Ok(()),
    }
}

/// Rejects a broker without a bucket in a cluster with tiered storage, before it opens a log.
pub(super) fn check_bucket(image: &ClusterImage, has_bucket: bool) -> Result<(), AdmissionError> {
    match has_bucket || !serves_tiering(image) {
        true => Ok(()),
        false => Err(AdmissionError::NoBucket),
    }
}

/// Rejects topics that Kafka has tiered. Timeline of the loss otherwise: their logs start at the first local segment here.
/// Kafka gets the directory back, and deletes all remote segments below that log start.
///
/// If an earlier release has adopted the directory, that has happened already, and the broker must survive its upgrade.
pub(super) fn check_tiered(image: &ClusterImage, is_of_earlier_release: bool) -> Result<(), AdmissionError> {
    if serves_tiering(image) {
        return Ok(());
    }
    let mut tiered = image.topics().filter(|topic| {
        let configs = image.config(&ConfigResource::topic(&topic.name));
        configs.is_some_and(|configs| asks_for_tiering(configs))
    });
    let Some(first) = tiered.next() else { return Ok(()) };
    let (topic, count) = (first.name.to_string(), 1 + tiered.count());
    if !is_of_earlier_release {
        return Err(AdmissionError::Tiered { topic, count });
    }
    tracing::error!(
        topic,
        count,
        "topics with {REMOTE_STORAGE_ENABLE}=true serve only their local segments. Kafka deletes the remote ones if it gets this directory back"
    );
    Ok(())
}

/// Checks that this version understands the log in `dir`, before the broker joins the quorum, which changes
/// the files. Damage and missing files are no errors here: opening them as a voter reports those.
pub(super) async fn check_copy(
    dir: &Path,
    member: &Member,
    is_of_earlier_release: bool,
) -> Result<(), StartError> {
    let Ok(log) = EmbeddedMetaLog::open(dir, member.clone()) else {
        return Ok(());
    };
    let log = MetaLog::Embedded(log);
    let formatted = log.bootstrap_records()?.unwrap_or_default();
    match replay(&log, "").await {
        Ok(seen) => {
            check_levels(&seen.image, &formatted)?;
            Ok(check_tiered(&seen.image, is_of_earlier_release)?)
        }
        Err(StartError::Replay(ReplayError::Apply(error @ ApplyError::UnknownRecord { .. }))) => {
            Err(ReplayError::Apply(error).into())
        }
        Err(_) => Ok(()),
    }
}

pub(super) fn check(node: BrokerId, voters: &[BrokerId], image: &ClusterImage) -> Result<(), AdmissionError> {
    if voters.iter().any(|voter| *voter != node) {
        let voters = list(voters);
        return Err(AdmissionError::Voters { node, voters });
    }
    let partitions = image.topics().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(move |(id, partition)| (topic, id, partition))
    });
    let mut elsewhere = partitions.filter(|(_, _, partition)| partition.replicas != [node]);
    if let Some((topic, id, partition)) = elsewhere.next() {
        return Err(AdmissionError::Replicas {
            node,
            count: 1 + elsewhere.count(),
            of: image.partition_count(),
            topic: topic.name.to_string(),
            partition: *id,
            replicas: list(&partition.replicas),
        });
    }
    let others: Vec<BrokerId> = image.brokers().keys().copied().filter(|id| *id != node).collect();
    if !others.is_empty() {
        let others = list(&others);
        return Err(AdmissionError::Brokers { node, others });
    }
    Ok(())
}

fn list(ids: &[BrokerId]) -> String {
    let ids: Vec<String> = ids.iter().map(BrokerId::to_string).collect();
    ids.join(", ")
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::image::ResourceKind;
    use crate::record::{
        ConfigRecord, FeatureLevelRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
    };

    const NODE: BrokerId = BrokerId(1);

    fn image(records: &[Record]) -> ClusterImage {
        ClusterImage::empty("c").apply(records).expect("fits").0
    }

    fn broker(id: i32) -> Record {
        RegisterBrokerRecord {
            broker_id: BrokerId(id),
            ..RegisterBrokerRecord::default()
        }
        .into()
    }

    fn partition(id: i32, replicas: &[i32]) -> Record {
        PartitionRecord {
            topic_id: Uuid::from_u128(7),
            partition_id: PartitionId(id),
            replicas: replicas.iter().copied().map(BrokerId).collect(),
            ..PartitionRecord::default()
        }
        .into()
    }

    fn topic() -> Record {
        TopicRecord {
            name: "t".to_owned(),
            topic_id: Uuid::from_u128(7),
            ..TopicRecord::default()
        }
        .into()
    }

    #[test]
    fn single_broker_cluster_is_accepted() {
        assert_eq!(check(NODE, &[], &image(&[])), Ok(()));
        let own = image(&[broker(1), topic(), partition(0, &[1])]);
        assert_eq!(check(NODE, &[NODE], &own), Ok(()));
    }

    /// Breaks in production: the log start passes the remote segments, and Kafka deletes them when it gets the directory back.
    #[test]
    fn tiered_topic_is_rejected() {
        let with = |value: &str, is_of_earlier_release| {
            let config = ConfigRecord {
                resource_type: ResourceKind::Topic.id(),
                resource_name: "t".to_owned(),
                name: "remote.storage.enable".to_owned(),
                value: Some(value.to_owned()),
                ..ConfigRecord::default()
            };
            let image = image(&[broker(1), topic(), partition(0, &[1]), config.into()]);
            check_tiered(&image, is_of_earlier_release)
        };
        let tiered = Err(AdmissionError::Tiered {
            topic: "t".to_owned(),
            count: 1,
        });
        assert_eq!(with("true", false), tiered);
        assert_eq!(with(" TRUE", false), tiered);
        assert_eq!(with("false", false), Ok(()));
        assert_eq!(with("true", true), Ok(()));
    }

    /// Breaks in production: a broker without the URL serves only the local records, or one with it refuses its own topics.
    #[test]
    fn cluster_that_tiers_needs_a_bucket() {
        let level = FeatureLevelRecord {
            name: crate::controller::REMOTE_VERSION_FEATURE.to_owned(),
            feature_level: 1,
            ..FeatureLevelRecord::default()
        };
        let config = ConfigRecord {
            resource_type: ResourceKind::Topic.id(),
            resource_name: "t".to_owned(),
            name: REMOTE_STORAGE_ENABLE.to_owned(),
            value: Some("true".to_owned()),
            ..ConfigRecord::default()
        };
        let tiering = image(&[level.into(), topic(), config.into()]);
        assert_eq!(check_tiered(&tiering, false), Ok(()));
        assert_eq!(check_bucket(&tiering, true), Ok(()));
        assert_eq!(check_bucket(&tiering, false), Err(AdmissionError::NoBucket));
        assert_eq!(check_bucket(&image(&[]), false), Ok(()));
    }

    #[test]
    fn newer_feature_level_is_rejected_before_any_write() {
        // The controller would reject the registration only after it had written to Kafka's metadata log.
        let at = |feature_level| {
            let record = FeatureLevelRecord {
                name: "metadata.version".to_owned(),
                feature_level,
                ..FeatureLevelRecord::default()
            };
            Record::from(record)
        };
        assert_eq!(check_levels(&image(&[]), &[]), Ok(()), "a new cluster");
        assert_eq!(
            check_levels(&image(&[at(33)]), &[at(99)]),
            Ok(()),
            "formatted long ago"
        );
        let formatted = check_levels(&image(&[]), &[at(99)]);
        let running = check_levels(&image(&[at(99)]), &[]);
        assert_eq!(formatted, running);
        let said = running.expect_err("newer").to_string();
        assert!(
            said.contains("level 99 of metadata.version") && said.contains("7 to 33"),
            "{said}"
        );
    }

    #[test]
    fn cluster_of_several_brokers_is_rejected_with_details() {
        // Partitions of other brokers would be served as empty ones, and their consumers would start over.
        let shared = image(&[
            broker(1),
            topic(),
            partition(0, &[1]),
            partition(1, &[2, 1]),
            partition(2, &[2]),
        ]);
        let refused = check(NODE, &[NODE], &shared).expect_err("two replicas");
        let said = refused.to_string();
        assert!(
            said.contains("2 of 3 partitions") && said.contains("t-1 on 2, 1"),
            "{said}"
        );
        let idle = check(NODE, &[NODE], &image(&[broker(1), broker(2), broker(3)])).expect_err("others");
        assert!(idle.to_string().contains("brokers 2, 3 are registered"), "{idle}");
        let copy = check(NODE, &[BrokerId(100)], &image(&[broker(1)])).expect_err("another controller");
        assert!(copy.to_string().contains("controllers are 100"), "{copy}");
    }
}
