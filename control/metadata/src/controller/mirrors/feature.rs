//! The feature level of mirrors.
//!
//! Kafka and earlier releases do not know the mark, and would accept writes to a mirror. So the first link raises a level that they
//! reject.

use config::is_mirror_state;
use types::ErrorCode;

use super::state::{self, LINKS, OWN_PRODUCER_IDS};
use crate::controller::decider::Context;
use crate::controller::error::ApiError;
use crate::controller::{configs, producer_ids};
use crate::image::ClusterImage;
use crate::record::{FeatureLevelRecord, FeatureRange, Record};

/// From 1 on, the cluster may have links and mirrors.
pub const MIRROR_VERSION_FEATURE: &str = "ringlog.mirror.version";
pub(in crate::controller) const MIRROR_VERSION: i16 = 1;

/// Without the level, the image has no link and no mark.
pub fn serves_mirrors(image: &ClusterImage) -> bool {
    image.features().contains_key(MIRROR_VERSION_FEATURE)
}

fn knows_mirrors(features: &[FeatureRange]) -> bool {
    features
        .iter()
        .any(|feature| feature.name == MIRROR_VERSION_FEATURE)
}

/// Fails if a registered broker has an earlier release.
pub fn check_mirror_support(image: &ClusterImage) -> Result<(), ApiError> {
    let older = image
        .nodes()
        .values()
        .filter(|broker| !knows_mirrors(&broker.features));
    let older: Vec<String> = older.map(|broker| broker.id.to_string()).collect();
    if !older.is_empty() {
        let message = format!(
            "These brokers have a version without mirrors: {}. Upgrade or unregister them first.",
            older.join(", ")
        );
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    Ok(())
}

/// The records that precede a new link. None if the cluster has the level.
pub(super) fn raise_level(context: &mut Context<'_>, image: &ClusterImage) -> Result<Vec<Record>, ApiError> {
    if serves_mirrors(image) {
        return Ok(Vec::new());
    }
    check_mirror_support(image)?;
    // Configs that a user has set under these names with an earlier release must not become links.
    let mut records = forget_all(image);
    records.push(Record::from(FeatureLevelRecord {
        name: MIRROR_VERSION_FEATURE.to_owned(),
        feature_level: MIRROR_VERSION,
        ..FeatureLevelRecord::default()
    }));
    if let Some(skip) = producer_ids::leave_shared_ids(image, (context.random)()) {
        records.push(state::record(
            OWN_PRODUCER_IDS,
            Some(image.next_producer_id().to_string()),
        ));
        records.push(skip);
    }
    Ok(records)
}

/// The reason why an operator cannot give the feature this level.
pub(in crate::controller) fn check_level(level: i16, image: &ClusterImage) -> Result<(), String> {
    match (level > 0, serves_mirrors(image)) {
        (true, false) => Err("The first link of a mirror raises this level.".to_owned()),
        (false, true) => {
            if let Some((link, _)) = state::entries(image, LINKS).next() {
                return Err(format!(
                    "The link {link} exists. Delete it with ringlog mirror delete."
                ));
            }
            match state::marked_topics(image).find(|(_, mark)| mark.phase.is_read_only()) {
                Some((topic, _)) => Err(format!("Topic {} is a read-only mirror.", topic.name)),
                None => Ok(()),
            }
        }
        (true, true) | (false, false) => Ok(()),
    }
}

/// Removes all marks and entries, so that a cluster without the level has nothing that an earlier release does not know.
pub(in crate::controller) fn forget_all(image: &ClusterImage) -> Vec<Record> {
    let mut records = Vec::new();
    for (resource, values) in image.configs() {
        let names = values.keys().filter(|name| is_mirror_state(name));
        records.extend(names.map(|name| configs::record(resource, name, None)));
    }
    records
}

/// Rejects a broker of an earlier release, also of one that lists no features.
pub(in crate::controller) fn check_registration(
    features: &[FeatureRange],
    image: &ClusterImage,
) -> Result<(), ApiError> {
    if !serves_mirrors(image) || knows_mirrors(features) {
        return Ok(());
    }
    let message = format!(
        "Unable to register because the cluster uses mirrors, and the broker's version has none. For a rollback, first delete all \
         links, then disable the feature {MIRROR_VERSION_FEATURE}."
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}
