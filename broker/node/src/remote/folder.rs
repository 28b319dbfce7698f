//! The place of a topic's objects in the bucket.

use config::TopicConfig;
use metadata::controller::DeletedFolder;
use tiered::format::TopicFolder;
use uuid::Uuid;

pub fn deleted_folder(cluster_id: &str, deleted: &DeletedFolder) -> TopicFolder {
    match &deleted.restored {
        Some(restored) => TopicFolder::at(&restored.prefix),
        None => TopicFolder::new(cluster_id, &deleted.topic, deleted.topic_id),
    }
}

/// A restored topic keeps the folder of the topic that it continues.
pub fn topic_folder(cluster_id: &str, name: &str, id: Uuid, config: &TopicConfig) -> TopicFolder {
    match &config.remote.restored {
        Some(restored) => TopicFolder::at(&restored.prefix),
        None => TopicFolder::new(cluster_id, name, id),
    }
}
