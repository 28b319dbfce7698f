//! Decides when the cluster's metadata is saved, and by which broker.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::{ClusterImage, MetadataPosition};
use node::Node;
use node::remote::RemoteStorage;
use reactor::Instant;
use shard::Shard;
use tiered::format::backup::{self, SavedRecords, SavedTopic};

use super::series::{Encoded, Kept, Series};
use super::snapshot;
use super::task::{SaveError, is_recent, may_write};

#[derive(Default)]
pub struct ClusterSaver {
    series: Option<Series>,
    /// The image that was last compared with the backup.
    seen: Option<MetadataPosition>,
    saved: Option<Saved>,
}

struct Saved {
    at: Instant,
    position: MetadataPosition,
    uploading: Vec<SavedTopic>,
}

struct Prepared {
    encoded: Encoded,
    is_empty: bool,
    /// Topics with records in the bucket.
    uploading: Vec<SavedTopic>,
}

impl ClusterSaver {
    /// A change waits until the last backup is older than `every`. A change to a topic with records in the bucket does not
    /// wait: a restore needs its partitions and its retention.
    pub async fn save_if_due(
        &mut self,
        shard: &Rc<Shard>,
        remote: &RemoteStorage,
        every: Duration,
    ) -> Result<(), SaveError> {
        let image = shard.image();
        if image.active_brokers().map(|broker| broker.id).min() != Some(shard.node.id) {
            *self = ClusterSaver::default();
            return Ok(());
        }
        let (began, position) = (reactor::now(), image.position());
        let is_due = |saved: &Saved| saved.position != position && !is_recent(saved.at, every);
        let is_due = self.saved.as_ref().is_some_and(is_due);
        if !is_due && self.seen == Some(position) {
            return Ok(());
        }
        let node = shard.node.clone();
        let prepared = reactor::background_low_priority(move || prepare(&node, &image)).await?;
        let is_needed = match &self.saved {
            Some(saved) => is_due || saved.uploading != prepared.uploading,
            // A new cluster that waits for a restore must not look like a cluster to restore from.
            None => !prepared.is_empty,
        };
        if is_needed {
            let folder = backup::metadata_folder(&shard.node.cluster_id);
            let mut series =
                Series::known_or_load(self.series.take(), &remote.bucket, folder, Kept::Newest).await?;
            if !may_write(shard, remote) {
                return Ok(());
            }
            series.save(remote, prepared.encoded).await?;
            self.series = Some(series);
            self.saved = Some(Saved {
                at: began,
                position,
                uploading: prepared.uploading,
            });
        }
        self.seen = Some(position);
        Ok(())
    }
}

fn prepare(node: &Node, image: &ClusterImage) -> Result<Prepared, SaveError> {
    let mut content = snapshot::of(node, image);
    let encoded = Encoded::new(backup::encode(&content)?);
    let is_empty = content.topics.is_empty() && content.acls.is_empty() && content.quotas.is_empty();
    content.topics.retain(|topic| topic.records != SavedRecords::None);
    Ok(Prepared {
        encoded,
        is_empty,
        uploading: content.topics,
    })
}
