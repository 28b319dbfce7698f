//! UpdateFeatures, and the features that a broker must support to join (KIP-584).

use std::ops::RangeInclusive;

use super::balance::{BALANCE_VERSION, BALANCE_VERSION_FEATURE};
use super::decider::{Controller, Decision};
use super::error::ApiError;
use super::mirrors::{self, MIRROR_VERSION, MIRROR_VERSION_FEATURE};
use super::request::{FeatureUpdate, RegisterBroker, UpdateFeatures};
use super::response::{NamedResult, Response};
use super::tiering::{self, REMOTE_VERSION, REMOTE_VERSION_FEATURE};
use crate::image::{BrokerImage, ClusterImage};
use crate::record::{FeatureLevelRecord, FeatureRange, Record};
use types::{BrokerId, ErrorCode};

/// The format of metadata records.
pub const METADATA_VERSION_FEATURE: &str = "metadata.version";
/// The oldest readable format of metadata records: Kafka 3.3-IV3, like every Kafka 4.
pub const METADATA_VERSION_MIN: i16 = 7;
/// The newest format of metadata records that is read and written: Kafka 4.4-IV2.
///
/// Changes since 4.3 (level 30): 31 changes no records; 32 allows a range of addresses as the host of an
/// access control entry; 33 adds the record that unregisters a controller.
pub const METADATA_VERSION_MAX: i16 = 33;
/// How producers and coordinators speak about transactions. From 2 on, each transaction has its own epoch (KIP-890).
pub const TRANSACTION_VERSION_FEATURE: &str = "transaction.version";
/// Consumer groups that the coordinator assigns, from 1 on (KIP-848).
pub const GROUP_VERSION_FEATURE: &str = "group.version";
/// Share groups, from 1 on (KIP-932). Their dead-letter queues, from 2 on (KIP-1191).
pub const SHARE_VERSION_FEATURE: &str = "share.version";
/// Groups of Kafka Streams, from 1 on (KIP-1071).
pub const STREAMS_VERSION_FEATURE: &str = "streams.version";
/// A feature that only ringlog has: it marks ringlog's registrations. The range starts at 0, because no
/// cluster requires that all its brokers have it.
pub const RINGLOG_FEATURE: &str = "ringlog.version";
/// The first level of [`RINGLOG_FEATURE`] with transactions.
const WITH_TRANSACTIONS: i16 = 2;
/// The first level of [`RINGLOG_FEATURE`] with consumer groups.
const WITH_CONSUMER_GROUPS: i16 = 3;
/// The first level of [`RINGLOG_FEATURE`] with share groups.
const WITH_SHARE_GROUPS: i16 = 4;
/// The first level of [`RINGLOG_FEATURE`] with streams groups.
const WITH_STREAMS_GROUPS: i16 = 5;
/// The first level of [`RINGLOG_FEATURE`] with dead-letter queues.
const WITH_DEAD_LETTERS: i16 = 6;
/// The first level of [`RINGLOG_FEATURE`] with the audit topic.
const WITH_AUDIT: i16 = 7;
/// The first level of [`RINGLOG_FEATURE`] whose brokers report damage, and the ends of their logs for elections.
const WITH_LOG_REPORTS: i16 = 8;
/// The first level of [`RINGLOG_FEATURE`] whose new leaders fetch the last records of the old ones.
const WITH_LEADER_TRANSFERS: i16 = 9;
/// The first level of [`RINGLOG_FEATURE`] that keeps the objects of deleted topics.
const WITH_KEPT_TOPICS: i16 = 10;
/// Feature levels that this version supports: feature, minimum, maximum. Besides `metadata.version`, these
/// are levels that an adopted Kafka 4 cluster may have. Support for a level does not mean that the feature's
/// APIs are served.
pub const FEATURE_RANGES: [(&str, i16, i16); 12] = [
    (
        METADATA_VERSION_FEATURE,
        METADATA_VERSION_MIN,
        METADATA_VERSION_MAX,
    ),
    ("eligible.leader.replicas.version", 0, 1),
    (GROUP_VERSION_FEATURE, 0, 1),
    ("kraft.version", 0, 1),
    (SHARE_VERSION_FEATURE, 0, 2),
    (STREAMS_VERSION_FEATURE, 0, 1),
    (TRANSACTION_VERSION_FEATURE, 0, 2),
    (RINGLOG_FEATURE, 0, WITH_KEPT_TOPICS),
    (MIRROR_VERSION_FEATURE, 0, MIRROR_VERSION),
    (BALANCE_VERSION_FEATURE, 0, BALANCE_VERSION),
    (super::store_move::STORE_ENDED_FEATURE, 0, 1),
    // A broker registers it only if it has a bucket.
    (REMOTE_VERSION_FEATURE, 0, REMOTE_VERSION),
];
/// Features whose APIs are served. Clients see them as supported, and operators can change their level.
pub const SERVED_FEATURES: [&str; 5] = [
    GROUP_VERSION_FEATURE,
    METADATA_VERSION_FEATURE,
    SHARE_VERSION_FEATURE,
    STREAMS_VERSION_FEATURE,
    TRANSACTION_VERSION_FEATURE,
];
/// Kafka's `metadata.version` for a cluster that has no record of a level.
const METADATA_VERSION_UNSET: i16 = 1;
/// Levels of `metadata.version` that change no records compared with the level before, so a downgrade from
/// them loses nothing (marked so in Kafka's `MetadataVersion`). Later levels are unknown.
const METADATA_UNCHANGED: [i16; 16] = [9, 10, 12, 16, 18, 19, 20, 21, 22, 24, 25, 26, 27, 28, 29, 31];

/// Whether all registered brokers can coordinate transactions and end them. During a rolling upgrade, an older controller
/// would create the coordinators' topic with one partition and without its settings.
pub fn all_serve_transactions(image: &ClusterImage) -> bool {
    all_have(image, WITH_TRANSACTIONS)
}

/// Whether all registered brokers know the audit topic. An older controller would create it without its settings, and older
/// brokers would let clients write to it.
pub fn all_know_audit(image: &ClusterImage) -> bool {
    all_have(image, WITH_AUDIT)
}

/// Whether all registered brokers report their logs, and know such reports as the controller. An election would wait for ever for
/// the report of an older broker.
pub fn all_report_logs(image: &ClusterImage) -> bool {
    all_have(image, WITH_LOG_REPORTS)
}

/// Whether all registered nodes know kept topics. An older one would neither purge them, nor name them as deleted in its backups.
pub(super) fn all_keep_deleted_topics(image: &ClusterImage) -> bool {
    all_have(image, WITH_KEPT_TOPICS)
}

/// Whether the broker answers the fetches of its successor as a leader. An older one would let that wait in vain.
pub fn transfers_leadership(image: &ClusterImage, id: BrokerId) -> bool {
    image
        .node(id)
        .is_some_and(|broker| has(broker, WITH_LEADER_TRANSFERS))
}

/// Whether the cluster has enabled consumer groups (KIP-848).
pub fn serves_consumer_groups(image: &ClusterImage) -> bool {
    level_of(GROUP_VERSION_FEATURE, image) > 0
}

/// Whether the cluster has enabled share groups (KIP-932).
pub fn serves_share_groups(image: &ClusterImage) -> bool {
    level_of(SHARE_VERSION_FEATURE, image) > 0
}

/// Whether the cluster has enabled dead-letter queues of share groups (KIP-1191).
pub fn serves_dead_letters(image: &ClusterImage) -> bool {
    level_of(SHARE_VERSION_FEATURE, image) > 1
}

/// Whether the cluster has enabled streams groups (KIP-1071).
pub fn serves_streams_groups(image: &ClusterImage) -> bool {
    level_of(STREAMS_VERSION_FEATURE, image) > 0
}

fn all_have(image: &ClusterImage, ringlog_level: i16) -> bool {
    image.nodes().values().all(|broker| has(broker, ringlog_level))
}

fn has(broker: &BrokerImage, ringlog_level: i16) -> bool {
    let serves = |feature: &FeatureRange| {
        feature.name == RINGLOG_FEATURE && feature.max_supported_version >= ringlog_level
    };
    broker.features.iter().any(serves)
}

/// Wire values of the upgrade type.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

impl Controller {
    /// Applies all updates or none.
    pub(super) fn update_features(
        &self,
        request: UpdateFeatures,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let mut records = Vec::new();
        for update in &request.updates {
            let judged = self.check_update(update, image);
            judged.map_err(|reason| {
                ApiError::new(
                    ErrorCode::InvalidUpdateVersion,
                    format!(
                        "The update failed for all features since the following feature had an error: {reason}"
                    ),
                )
            })?;
            records.push(Record::from(FeatureLevelRecord {
                name: update.name.clone(),
                feature_level: update.level,
                ..FeatureLevelRecord::default()
            }));
        }
        let ends_mirrors =
            |update: &FeatureUpdate| update.name == MIRROR_VERSION_FEATURE && update.level == 0;
        if request.updates.iter().any(ends_mirrors) {
            records.extend(mirrors::forget_all(image));
        }
        if request.validate_only {
            records.clear();
        }
        let results = request.updates.into_iter().map(|update| NamedResult {
            name: update.name,
            result: Ok(()),
        });
        Ok(Decision {
            response: Response::UpdateFeatures(results.collect()),
            records,
        })
    }

    /// The reason to reject the update, in Kafka's words.
    fn check_update(&self, update: &FeatureUpdate, image: &ClusterImage) -> Result<(), String> {
        let FeatureUpdate {
            name,
            level,
            upgrade_type,
        } = update;
        let invalid = |reason: &str| {
            Err(format!(
                "Invalid update version {level} for feature {name}. {reason}"
            ))
        };
        if !matches!(*upgrade_type, UPGRADE | SAFE_DOWNGRADE | UNSAFE_DOWNGRADE) {
            return invalid("The controller does not support the given upgrade type.");
        }
        if *level < 0 {
            return invalid("A feature version cannot be less than 0.");
        }
        let controller = format!("Local controller {}", self.node_id);
        let is_of_tiering = name == REMOTE_VERSION_FEATURE;
        let is_of_mirrors = name == MIRROR_VERSION_FEATURE;
        let own = FEATURE_RANGES.iter().find(|(feature, ..)| {
            feature == name && (SERVED_FEATURES.contains(feature) || is_of_tiering || is_of_mirrors)
        });
        let own = own.map(|(_, min, max)| (*min, *max));
        if let Some(reason) = not_supported(*level, &controller, own) {
            return invalid(&reason);
        }
        // Brokers without features are ringlog's own, and support what this version supports.
        for broker in image
            .nodes()
            .values()
            .filter(|broker| !broker.features.is_empty())
        {
            let range = broker.features.iter().find(|feature| feature.name == *name);
            let range = range.map(|range| (range.min_supported_version, range.max_supported_version));
            if let Some(reason) = not_supported(*level, &format!("Broker {}", broker.id), range) {
                return invalid(&reason);
            }
        }
        // Older versions support the level of adopted clusters, but do not coordinate such groups.
        let needed = match name.as_str() {
            GROUP_VERSION_FEATURE => Some(WITH_CONSUMER_GROUPS),
            SHARE_VERSION_FEATURE if *level > 1 => Some(WITH_DEAD_LETTERS),
            SHARE_VERSION_FEATURE => Some(WITH_SHARE_GROUPS),
            STREAMS_VERSION_FEATURE => Some(WITH_STREAMS_GROUPS),
            _ => None,
        };
        if needed.is_some_and(|needed| *level > 0 && !all_have(image, needed)) {
            return invalid("Some brokers have a version that does not serve such groups yet.");
        }
        let current = level_of(name, image);
        if *level < current && *upgrade_type == UPGRADE {
            return invalid(
                "Can't downgrade the version of this feature without setting the upgrade type to either safe \
                 or unsafe downgrade.",
            );
        }
        if *level > current && *upgrade_type != UPGRADE {
            return invalid("Can't downgrade to a newer version.");
        }
        if is_of_tiering && let Err(reason) = tiering::check_level(*level, image) {
            return invalid(&reason);
        }
        if is_of_mirrors && let Err(reason) = mirrors::check_level(*level, image) {
            return invalid(&reason);
        }
        let loses_metadata = name == METADATA_VERSION_FEATURE
            && (level + 1..=current).any(|passed| !METADATA_UNCHANGED.contains(&passed));
        if *level < current && loses_metadata {
            return Err(format!(
                "Invalid metadata.version {level}. {}",
                if *upgrade_type == UNSAFE_DOWNGRADE {
                    "Unsafe metadata downgrade is not supported in this version."
                } else {
                    "Refusing to perform the requested downgrade because it might delete metadata information."
                }
            ));
        }
        Ok(())
    }
}

fn not_supported(level: i16, who: &str, range: Option<(i16, i16)>) -> Option<String> {
    match range {
        Some((min, max)) if min <= level && level <= max => None,
        Some((min, max)) if min == max && max != 0 => Some(format!("{who} only supports versions {min}")),
        Some((min, max)) if max != 0 => Some(format!("{who} only supports versions {min}-{max}")),
        // Level 0 removes a feature, which needs no support.
        None if level == 0 => None,
        Some(_) | None => Some(format!("{who} does not support this feature.")),
    }
}

fn level_of(name: &str, image: &ClusterImage) -> i16 {
    let unsaid = if name == METADATA_VERSION_FEATURE {
        METADATA_VERSION_UNSET
    } else {
        0
    };
    image.features().get(name).copied().unwrap_or(unsaid)
}

/// A feature level of the cluster that this version does not support, and the levels that it supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsupportedLevel {
    pub feature: String,
    pub level: i16,
    pub supported: RangeInclusive<i16>,
}

/// The first feature level of `image` that this version does not support. `check_registration` would reject
/// the broker for it.
pub fn unsupported_level(image: &ClusterImage) -> Option<UnsupportedLevel> {
    let named = image.features().keys().map(String::as_str);
    let mut names = named.chain([METADATA_VERSION_FEATURE]);
    names.find_map(|name| {
        let range = FEATURE_RANGES.iter().find(|(known, ..)| *known == name);
        let supported = range.map_or(0..=0, |(_, min, max)| *min..=*max);
        let level = level_of(name, image);
        (!supported.contains(&level)).then(|| UnsupportedLevel {
            feature: name.to_owned(),
            level,
            supported,
        })
    })
}

/// Rejects a broker that does not support the cluster's feature levels.
pub(super) fn check_registration(request: &RegisterBroker, image: &ClusterImage) -> Result<(), ApiError> {
    if tiering::serves_tiering(image) && !tiering::has_bucket(&request.features) {
        let message = format!("Unable to register because {}.", tiering::bucket_needed());
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    mirrors::check_registration(&request.features, image)?;
    // ringlog's own brokers list no features.
    if request.features.is_empty() {
        return Ok(());
    }
    let unlisted = image.features().keys().filter(|name| {
        let is_listed = |feature: &FeatureRange| feature.name == **name;
        !request.features.iter().any(is_listed)
    });
    let unlisted = unlisted.map(|name| (name.as_str(), 0, 0));
    let listed = request.features.iter().map(|feature| {
        let FeatureRange {
            name,
            min_supported_version: min,
            max_supported_version: max,
            ..
        } = feature;
        (name.as_str(), *min, *max)
    });
    for (name, min, max) in listed.chain(unlisted) {
        let level = level_of(name, image);
        if level < min || max < level {
            return Err(ApiError::new(
                ErrorCode::UnsupportedVersion,
                format!(
                    "Unable to register because the broker does not support finalized version {level} of {name}. \
                     The broker wants a version between {min} and {max}, inclusive."
                ),
            ));
        }
    }
    Ok(())
}
