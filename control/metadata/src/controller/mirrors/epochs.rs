//! The lead of a mirror's leader epochs over those of its source.
//!
//! Batches keep the source's leader epochs, and a Java consumer ignores a leader whose epoch is below one that it has seen. So the
//! epochs of a mirror stay above the source's.

use types::LeaderEpoch;
use uuid::Uuid;

use super::draft::{Draft, invalid};
use crate::controller::error::ApiError;
use crate::controller::response::NamedResult;
use crate::image::TopicImage;

/// The lead of a mirror's epochs, as that of a restored topic.
const EPOCH_LEAD: i32 = 1_000;
/// When no more than this is left of the lead, it is restored.
const EPOCH_LEAD_MIN: i32 = 100;
/// Half of the epochs stay free for elections.
const EPOCH_MAX: LeaderEpoch = LeaderEpoch(i32::MAX / 2);

impl Draft<'_> {
    pub(super) fn keep_lead(
        &mut self,
        topic_id: Uuid,
        least: LeaderEpoch,
    ) -> Result<NamedResult<()>, ApiError> {
        let (topic, mark) = self.topic(topic_id)?;
        if !mark.phase.is_read_only() {
            return Err(invalid(format!("Topic {} is promoted.", topic.name)));
        }
        check_epoch(least)?;
        self.raise_epochs(topic, least);
        Ok(NamedResult {
            name: topic.name.to_string(),
            result: Ok(()),
        })
    }
}

pub(super) fn check_epoch(epoch: LeaderEpoch) -> Result<(), ApiError> {
    if epoch <= EPOCH_MAX {
        return Ok(());
    }
    Err(invalid(format!(
        "The leader epoch {epoch} is too high: a mirror allows at most {EPOCH_MAX}."
    )))
}

/// A source without epochs has -1.
pub(super) fn lead_over(epoch: LeaderEpoch) -> LeaderEpoch {
    LeaderEpoch(epoch.0.max(0).saturating_add(EPOCH_LEAD))
}

pub(super) fn is_losing_lead(topic: &TopicImage, source_epoch: LeaderEpoch) -> bool {
    let least = LeaderEpoch(source_epoch.0.saturating_add(EPOCH_LEAD_MIN));
    topic
        .partitions
        .values()
        .any(|partition| partition.leader_epoch <= least)
}
