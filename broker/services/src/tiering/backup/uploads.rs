//! Records which partitions have uploads, so that `ringlog log verify` and a restore notice a folder that is gone.

use std::collections::BTreeSet;
use std::time::Duration;

use node::remote::{RemoteStorage, topic_folder};
use reactor::Instant;
use shard::{Shard, topic_config};
use tiered::format::backup::{self, UploadsBackup};
use types::{LeanCollect, TopicIdPartition};

use super::series::{Encoded, Kept, Series};
use super::task::{SaveError, is_recent};

/// One for each broker.
#[derive(Default)]
pub struct UploadsSaver {
    /// The partitions that are recorded in the bucket. They stay when another broker leads them, and leave
    /// with their topics.
    saved: BTreeSet<TopicIdPartition>,
    saved_at: Option<Instant>,
}

impl UploadsSaver {
    /// Writes at most once in `every`, and only after an upload. So the start of a broker with idle partitions costs no request.
    pub async fn save_if_due(
        &mut self,
        shard: &Shard,
        remote: &RemoteStorage,
        every: Duration,
    ) -> Result<(), SaveError> {
        let now = reactor::now();
        if self.saved_at.is_some_and(|at| is_recent(at, every)) {
            return Ok(());
        }
        let mut new = remote.counters.uploaded_partitions();
        new.retain(|(key, _)| !self.saved.contains(key));
        if !new
            .iter()
            .any(|(_, topic)| remote.counters.topic(topic).copy_bytes.get() > 0)
        {
            return Ok(());
        }
        let image = shard.image();
        let mut keys: Vec<_> = self
            .saved
            .iter()
            .copied()
            .chain(new.into_iter().map(|(key, _)| key))
            .collect();
        keys.retain(|key| image.topic(key.topic_id).is_some());
        keys.sort_unstable_by_key(|key| key.topic_id);
        let mut content = UploadsBackup::default();
        for of_topic in keys.chunk_by(|a, b| a.topic_id == b.topic_id) {
            let Some(topic) = image.topic(of_topic[0].topic_id) else {
                continue;
            };
            let config = topic_config::resolve(shard, &image, &topic.name);
            let folder = topic_folder(&shard.node.cluster_id, &topic.name, topic.id, &config);
            let partitions = of_topic.iter().map(|key| key.partition.0).lean_collect();
            content.partitions.insert(folder.to_string(), partitions);
            reactor::yield_turn().await;
        }
        let encoded =
            reactor::background_low_priority(move || backup::encode(&content).map(Encoded::new)).await?;
        let folder = format!(
            "{}/{}",
            backup::uploads_folder(&shard.node.cluster_id),
            shard.node.id.0
        );
        Series::load(&remote.bucket, folder, Kept::Newest)
            .await?
            .save(remote, encoded)
            .await?;
        (self.saved, self.saved_at) = (keys.into_iter().lean_collect(), Some(now));
        Ok(())
    }
}
