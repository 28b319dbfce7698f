//! Checks a topic of the source before it gets a mirror.

use config::{MirrorPhase, RESTORED, is_local_to_mirror};
use types::ErrorCode;

use super::command::SourceTopic;
use super::draft::Draft;
use super::epochs::check_epoch;
use super::state::mirror_mark;
use crate::controller::configs;
use crate::controller::error::ApiError;
use crate::image::TopicImage;

/// The numbers and configs come from another cluster.
pub(super) fn check_source(source: &SourceTopic) -> Result<(), ApiError> {
    check_epoch(source.source_epoch)?;
    if source.partition_count < 1 {
        return Err(ApiError::new(
            ErrorCode::InvalidPartitions,
            "The source's topic has no partitions.",
        ));
    }
    let mut misplaced = None;
    for (name, value) in source.configs.iter().flatten() {
        configs::check_length(value)?;
        misplaced = misplaced.or(is_local_to_mirror(name).then_some(name));
    }
    let mut local = source.local_configs.iter().map(|(name, _)| name);
    // A restored topic reads, changes and finally deletes the folder that its config names.
    match misplaced.or_else(|| local.find(|name| !is_local_to_mirror(name) || *name == RESTORED)) {
        Some(name) => Err(ApiError::new(
            ErrorCode::InvalidConfig,
            format!("A mirror cannot take the config {name:?} in this way."),
        )),
        None => Ok(()),
    }
}

/// Checks that a local topic of the same name may become the mirror.
pub(super) fn check_adoption(
    draft: &Draft<'_>,
    local: &TopicImage,
    source: &SourceTopic,
) -> Result<(), ApiError> {
    let exists = |why: &str| {
        let message = format!("Topic '{}' already exists, and {why}.", local.name);
        Err(ApiError::new(ErrorCode::TopicAlreadyExists, message))
    };
    let mark = mirror_mark(draft.image, &local.name);
    if let Some(mark) = mark.as_ref().filter(|mark| mark.phase.is_read_only()) {
        return exists(&format!("is a mirror of the link {}", mark.link));
    }
    if !draft.link.is_failback || source.adopts != Some(local.id) {
        return exists("is not a mirror of this link");
    }
    // After a way back, each topic has a mark that names the other. The later promotion has the higher epoch.
    if let Some(mark) = mark
        && let MirrorPhase::Promoted { leader_epoch, .. } = mark.phase
        && mark.source_topic_id == source.source_topic_id
        && leader_epoch > source.source_epoch
    {
        return exists("was promoted later than the source's topic");
    }
    if i64::from(source.partition_count) < local.partition_count() as i64 {
        return exists("has more partitions than the source's topic");
    }
    Ok(())
}
