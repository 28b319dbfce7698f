//! The place of a topic's objects in the bucket.

use config::TopicConfig;
use tiered::format::TopicFolder;
use uuid::Uuid;

/// A restored topic keeps the folder of the topic that it continues.
pub fn topic_folder(cluster_id: &str, name: &str, id: Uuid, config: &TopicConfig) -> TopicFolder {
    match &config.remote.restored {
        Some(restored) => TopicFolder::at(&restored.prefix),
        None => TopicFolder::new(cluster_id, name, id),
    }
}
