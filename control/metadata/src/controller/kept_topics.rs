//! Deleted topics whose objects the bucket keeps, so that a restore can undo the deletion.
//!
//! ```text
//!          DeleteTopics                PurgeTopic                          the folder is empty
//! topic  ---------------->  KeptTopic  ---------->  order (DeletedFolder)  ------------------->  nothing
//!        <----------------
//!        CreateTopics with ringlog.remote.restored
//! ```
//! Each arrow is one batch of the metadata log, and only an order deletes objects. So of a restore and a purge, exactly one gets the folder.
//! The state is the cluster config `ringlog.remote.kept.<id of the folder>`. Releases up to 0.7.0 leave it and its objects alone.

use std::cmp::Reverse;

use config::{DeletionConfig, KEPT_PREFIX, RESTORED, Restored, is_controller_state};
use serde::{Deserialize, Serialize};
use types::{ErrorCode, LeanSort, Timestamp, UuidText};
use uuid::Uuid;

use super::decider::Decision;
use super::deleted_folders::DeletedFolder;
use super::error::ApiError;
use super::features::all_keep_deleted_topics;
use super::response::Response;
use super::{config_state, tiering};
use crate::image::{ClusterImage, ConfigMap, TopicImage};
use crate::record::Record;

/// Beyond this number, the topics that were deleted first are purged early: every broker has them in its memory. A guess.
const KEPT_MAX: usize = 10_000;
/// All configs must fit into the value of one. Only lists of throttled replicas are longer than this, and a restore drops those.
const VALUE_BYTES_MAX: usize = 512;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptTopic {
    /// The id of the topic for which the folder was created. It stays the same through restores.
    #[serde(skip)]
    pub id: Uuid,
    pub name: String,
    pub deleted_ms: i64,
    pub partition_count: usize,
    pub replication_factor: usize,
    pub is_compacted: bool,
    /// All producers of the topic have smaller ids.
    pub next_producer_id: i64,
    pub configs: ConfigMap,
}

/// Gives up a kept topic, and orders that its folder is emptied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgeTopic {
    pub name: String,
    pub id: Uuid,
    /// A request that is delayed must not hit the topic after a restore and a second deletion.
    pub deleted_ms: i64,
}

impl KeptTopic {
    pub fn all(image: &ClusterImage) -> impl Iterator<Item = KeptTopic> {
        config_state::entries(image, KEPT_PREFIX)
            .filter_map(|(id, value)| KeptTopic::parse(UuidText::parse(id)?, value))
    }

    /// Whether the deletion of this topic would keep its objects.
    pub fn would_keep(topic: &TopicImage, config: &DeletionConfig, image: &ClusterImage) -> bool {
        let is_drill = config.restored.as_ref().is_some_and(Restored::is_drill);
        config.is_uploaded && !is_drill && !topic.is_internal() && all_keep_deleted_topics(image)
    }

    /// The topics whose time is over. `now` must not be ahead of any clock (invariant 23).
    pub fn expired(kept: impl Iterator<Item = KeptTopic>, keep_ms: u64, now: Timestamp) -> Vec<KeptTopic> {
        let (mut expired, mut others): (Vec<_>, Vec<_>) =
            kept.partition(|topic| topic.until_ms(keep_ms) <= now.0);
        others.lean_sort_by_key(|topic| Reverse(topic.deleted_ms));
        expired.extend(others.into_iter().skip(KEPT_MAX));
        expired
    }

    pub fn until_ms(&self, keep_ms: u64) -> i64 {
        self.deleted_ms.saturating_add_unsigned(keep_ms)
    }

    pub fn folder(&self) -> DeletedFolder {
        DeletedFolder {
            topic_id: self.id,
            topic: self.name.clone(),
            restored: tiering::restored(&self.configs),
        }
    }

    pub fn purge(&self) -> PurgeTopic {
        PurgeTopic {
            name: self.name.clone(),
            id: self.id,
            deleted_ms: self.deleted_ms,
        }
    }

    pub(super) fn of(
        topic: &TopicImage,
        configs: &ConfigMap,
        config: &DeletionConfig,
        now: Timestamp,
        image: &ClusterImage,
    ) -> KeptTopic {
        let restored = config.restored.as_ref();
        let first_id = restored.and_then(|restored| tiering::first_topic_id(&restored.prefix));
        let mut configs = configs.clone();
        configs.retain(|name, value| {
            name == RESTORED || (!is_controller_state(name) && value.len() <= VALUE_BYTES_MAX)
        });
        let wanted_count = image.wanted_replicas(&topic.name).unwrap_or(0);
        KeptTopic {
            id: first_id.unwrap_or(topic.id),
            name: topic.name.to_string(),
            deleted_ms: now.0,
            partition_count: topic.partition_count(),
            replication_factor: topic.replica_count_max().max(wanted_count),
            is_compacted: config.cleanup_policy.compact,
            next_producer_id: image.next_producer_id().0,
            configs,
        }
    }

    pub(super) fn record(&self) -> Record {
        config_state::record(&key(self.id), Some(serde_json::json!(self).to_string()))
    }

    pub(super) fn removal(&self) -> Record {
        config_state::record(&key(self.id), None)
    }

    fn parse(id: Uuid, value: &str) -> Option<KeptTopic> {
        Some(KeptTopic {
            id,
            ..serde_json::from_str(value).ok()?
        })
    }
}

fn key(id: Uuid) -> String {
    format!("{KEPT_PREFIX}{}", UuidText(id))
}

pub(super) fn purge(request: &PurgeTopic, image: &ClusterImage) -> Result<Decision, ApiError> {
    let found =
        config_state::entry(image, &key(request.id)).and_then(|value| KeptTopic::parse(request.id, value));
    let records = match found.filter(|kept| kept.purge() == *request) {
        // A controller of 0.7.0 restores a folder without removing its entry.
        Some(kept) if tiering::restored_user(image, |other| kept.folder().is_at(&other.prefix)).is_some() => {
            vec![kept.removal()]
        }
        Some(kept) => vec![kept.removal(), kept.folder().record()],
        // The request is repeated.
        None if DeletedFolder::all(image).any(|order| order.topic_id == request.id) => Vec::new(),
        None => {
            let message = format!(
                "The deleted topic {} has been restored or purged meanwhile.",
                request.name
            );
            return Err(ApiError::new(ErrorCode::UnknownTopicId, message));
        }
    };
    Ok(Decision {
        response: Response::PurgeTopic,
        records,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deleted_at(deleted_ms: i64) -> KeptTopic {
        KeptTopic {
            id: Uuid::nil(),
            name: "t".to_owned(),
            deleted_ms,
            partition_count: 2,
            replication_factor: 3,
            is_compacted: false,
            next_producer_id: 1000,
            configs: ConfigMap::from([("retention.ms".to_owned(), "-1".to_owned())]),
        }
    }

    /// Breaks in production: a backup goes before its time, or the metadata grows with each short-lived topic.
    #[test]
    fn topics_expire_by_their_age_and_beyond_the_limit() {
        let expired = |count: usize, keep_ms, now_ms| {
            let expired = KeptTopic::expired((1..).map(deleted_at).take(count), keep_ms, Timestamp(now_ms));
            Vec::from_iter(expired.iter().map(|topic| topic.deleted_ms))
        };
        assert_eq!(expired(3, 100, 102), [1, 2]);
        assert!(expired(3, 100, 0).is_empty() && expired(3, u64::MAX, 1 << 60).is_empty());
        assert_eq!(expired(KEPT_MAX + 1, 100, 0), [1]);
    }

    /// Breaks in production: after an upgrade, the kept topics can neither be restored nor purged.
    #[test]
    fn the_stored_form_is_read() {
        let stored = concat!(
            r#"{"name":"t","deleted_ms":5,"partition_count":2,"replication_factor":3,"is_compacted":false,"#,
            r#""next_producer_id":1000,"configs":{"retention.ms":"-1"}}"#
        );
        assert_eq!(KeptTopic::parse(Uuid::nil(), stored), Some(deleted_at(5)));
    }
}
