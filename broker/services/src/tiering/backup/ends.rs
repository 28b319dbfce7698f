//! Saves the log ends of the partitions that this broker leads. They tell a restore which offsets are safe: see [`tiered::safe_offsets`].

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::controller::InternalTopic;
use node::remote::{RemoteStorage, topic_folder};
use reactor::Instant;
use shard::{Shard, topic_config};
use tiered::format::backup::{self, EndsBackup};
use types::{LeanCollect, TopicIdPartition};

use super::series::{Encoded, Kept, Series};
use super::task::{SaveError, is_recent, may_write};

/// One for each broker.
#[derive(Default)]
pub struct EndsSaver {
    series: Option<Series>,
    looked_at: Option<Instant>,
}

impl EndsSaver {
    /// Looks once in `every`, and writes only after a change. A cluster without groups makes no request.
    pub async fn save_if_due(
        &mut self,
        shard: &Rc<Shard>,
        remote: &RemoteStorage,
        every: Duration,
    ) -> Result<(), SaveError> {
        let (began, cluster_id) = (reactor::now(), &shard.node.cluster_id);
        let has_groups = [InternalTopic::OFFSETS, InternalTopic::SHARE_STATE]
            .iter()
            .any(|name| shard.image().topic_id(name).is_some());
        if !has_groups || self.looked_at.is_some_and(|at| is_recent(at, every)) {
            return Ok(());
        }
        // The listing comes first, so that the ends include every record that was acknowledged before a listed commit.
        let listed = remote.bucket.list(&backup::offsets_folder(cluster_id)).await?;
        let mut offsets = BTreeMap::new();
        for (coordinator, saved_ms) in listed
            .iter()
            .filter_map(|one| backup::parse_offsets_key(&one.key))
        {
            offsets.insert(coordinator.to_owned(), saved_ms);
        }
        if !offsets.is_empty() {
            // A broker without a session may not know that another one leads.
            let Some(ends) = collect(shard).await.filter(|_| may_write(shard, remote)) else {
                return Ok(());
            };
            let encode = move || backup::encode(&EndsBackup { offsets, ends }).map(Encoded::new);
            let encoded = reactor::background_low_priority(encode).await?;
            let folder = format!("{}/{}", backup::ends_folder(cluster_id), shard.node.id.0);
            let mut series =
                Series::known_or_load(self.series.take(), &remote.bucket, folder, Kept::History).await?;
            series.save(remote, encoded).await?;
            self.series = Some(series);
        }
        self.looked_at = Some(began);
        Ok(())
    }
}

/// Includes the topics without uploads, because they may get some later. `None` if the broker stops.
async fn collect(shard: &Rc<Shard>) -> Option<BTreeMap<String, Vec<Option<i64>>>> {
    let of_shards = shard.everywhere(led_ends).await.ok()?;
    let (image, mut ends) = (shard.image(), BTreeMap::new());
    for topic in image.topics().filter(|topic| !topic.is_internal()) {
        let config = topic_config::resolve(shard, &image, &topic.name);
        let folder = topic_folder(&shard.node.cluster_id, &topic.name, topic.id, &config);
        let of_topic = topic.partitions.keys().map(|id| {
            let key = TopicIdPartition::new(topic.id, *id);
            of_shards.get(shard.owner(&key).0)?.get(&key).copied()
        });
        ends.insert(folder.to_string(), of_topic.collect());
        reactor::yield_turn().await;
    }
    Some(ends)
}

/// Opens no log. It takes the log end, because the high watermark of a new leader can be below acknowledged records.
async fn led_ends(shard: Rc<Shard>) -> BTreeMap<TopicIdPartition, i64> {
    let (image, mut ends) = (shard.image(), Vec::new());
    for topic in image.topics() {
        for (id, partition) in &topic.partitions {
            let key = TopicIdPartition::new(topic.id, *id);
            if partition.leader != Some(shard.node.id) || shard.owner(&key) != shard.id() {
                continue;
            }
            let range = match shard.partitions.opened(&key) {
                Some(open) => Some((open.log.start_offset(), open.log.end_offset())),
                None => shard
                    .partitions
                    .known_end(&key)
                    .map(|(end, _, start)| (start, end)),
            };
            // The bucket never reaches the end of a log whose records have all expired before their upload.
            ends.extend(range.map(|(start, end)| (key, if start < end { end.0 } else { 0 })));
        }
        reactor::yield_turn().await;
    }
    ends.into_iter().lean_collect()
}
