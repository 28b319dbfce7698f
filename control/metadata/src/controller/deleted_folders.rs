//! Folders in the bucket that must be emptied, because their topics were deleted.
//!
//! The order is the cluster config `ringlog.remote.deleting.<topic id>`, so it outlives an outage of the bucket and a change of the
//! controller. The purge of a [`KeptTopic`] sets it, and so does the deletion of a topic that is not kept. Nothing is deleted merely
//! because the image lacks its topic.

use config::{DELETING_PREFIX, REMOTE_STORAGE_ENABLE, Restored};
use types::{Timestamp, UuidText};
use uuid::Uuid;

use super::decider::Controller;
use super::kept_topics::KeptTopic;
use super::request::{
    IncrementalAlterConfigs, IncrementalAlterConfigsResource, IncrementalOperation, Request,
};
use super::{configs, tiering};
use crate::image::{ClusterImage, ConfigMap, ConfigResource, ResourceKind, TopicImage};
use crate::record::Record;

/// Any topic may have objects from earlier settings, so each gets an order. While this many orders wait, only topics whose
/// present settings reveal objects get one: the metadata must not grow with each short-lived topic in an outage. A guess.
const PRECAUTIONS_MAX: usize = 1_000;
/// Wire value of the operation that removes a config.
const DELETE: i8 = 1;

/// The config's value is `NAME`, or `NAME,` and the value of `ringlog.remote.restored`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedFolder {
    pub topic_id: Uuid,
    pub topic: String,
    /// `None`: the folder is the one that this cluster derives from the topic's name and id.
    pub restored: Option<Restored>,
}

impl DeletedFolder {
    /// The folders that wait.
    pub fn all(image: &ClusterImage) -> impl Iterator<Item = DeletedFolder> {
        let configs = image.config(&ConfigResource::all_brokers()).into_iter();
        configs
            .flat_map(|configs| configs.iter())
            .filter_map(|(name, value)| DeletedFolder::parse(name, value))
    }

    /// The request that ends the order.
    pub fn completion(&self) -> Request {
        let operation = IncrementalOperation {
            name: self.name(),
            operation: DELETE,
            value: None,
        };
        Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources: vec![IncrementalAlterConfigsResource {
                resource_type: ResourceKind::Broker.id(),
                name: String::new(),
                operations: vec![operation],
            }],
            validate_only: false,
        })
    }

    /// Whether this is the folder with that path.
    pub(super) fn is_at(&self, prefix: &str) -> bool {
        match &self.restored {
            Some(restored) => restored.prefix == prefix,
            None => tiering::first_topic_id(prefix) == Some(self.topic_id),
        }
    }

    fn parse(name: &str, value: &str) -> Option<DeletedFolder> {
        let topic_id = UuidText::parse(name.strip_prefix(DELETING_PREFIX)?)?;
        let (topic, restored) = match value.split_once(',') {
            Some((topic, restored)) => (topic, Some(Restored::parse(restored).ok()?)),
            None => (value, None),
        };
        Some(DeletedFolder {
            topic_id,
            topic: topic.to_owned(),
            restored,
        })
    }

    fn name(&self) -> String {
        format!("{DELETING_PREFIX}{}", UuidText(self.topic_id))
    }

    pub(super) fn record(&self) -> Record {
        let value = match &self.restored {
            Some(restored) => format!("{},{restored}", self.topic),
            None => self.topic.clone(),
        };
        configs::record(&ConfigResource::all_brokers(), &self.name(), Some(value))
    }
}

impl Controller {
    /// The records that keep the folders of topics that are being deleted, or order to empty them. None in a cluster without a bucket.
    pub(super) fn release_folders<'a>(
        &self,
        topics: impl Iterator<Item = &'a TopicImage>,
        now: Timestamp,
        image: &ClusterImage,
    ) -> Vec<Record> {
        let mut brokers = image.brokers().values();
        if !brokers.any(|broker| tiering::has_bucket(&broker.features)) {
            return Vec::new();
        }
        let waiting_count = DeletedFolder::all(image).count();
        let none = ConfigMap::new();
        let mut records = Vec::new();
        for topic in topics {
            let configs = image.config(&ConfigResource::topic(&topic.name));
            let configs = configs.map_or(&none, |configs| &**configs);
            let config = self.with_config_view(image, |view| view.deletion(configs));
            if config.restored.as_ref().is_some_and(Restored::is_drill) {
                continue;
            }
            if KeptTopic::would_keep(topic, &config, image) {
                records.push(KeptTopic::of(topic, configs, &config, now, image).record());
                continue;
            }
            let has_objects = configs.contains_key(REMOTE_STORAGE_ENABLE)
                || config.cleanup_policy.compact
                || config.restored.is_some();
            if has_objects || waiting_count + records.len() < PRECAUTIONS_MAX {
                let folder = DeletedFolder {
                    topic_id: topic.id,
                    topic: topic.name.to_string(),
                    restored: config.restored,
                };
                records.push(folder.record());
            }
        }
        records
    }
}
