//! Backups of the offsets that the coordinators of one shard have.
//!
//! Each coordinator has a folder of its own. No broker asks another one, so authentication and ACLs play no part. A coordinator that
//! is unavailable leaves its last backup in place.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use coordinator::share::Progress;
use metadata::controller::InternalTopic;
use node::remote::{RemoteStorage, topic_folder};
use reactor::Instant;
use shard::{Shard, topic_config};
use tiered::format::backup::{self, OffsetsBackup, SavedOffset};
use types::{LeaderEpoch, LeanCollect, PartitionId};

use super::series::{Encoded, Kept, Series};
use super::task::{SaveError, is_recent, may_write};

/// One leadership of one coordinator. Between two leaderships another broker may have written to the folder.
type Term = (&'static str, PartitionId, LeaderEpoch);

/// Has at most one entry for each loaded coordinator.
#[derive(Default)]
pub struct OffsetsSaver {
    saved: BTreeMap<Term, (Series, Instant)>,
}

impl OffsetsSaver {
    /// Saves the offsets of each coordinator that was not looked at for `every`.
    pub async fn save_due(
        &mut self,
        shard: &Rc<Shard>,
        remote: &RemoteStorage,
        every: Duration,
    ) -> Result<(), SaveError> {
        let terms = terms(shard);
        self.saved.retain(|term, _| terms.contains(term));
        for term in terms {
            if self.saved.get(&term).is_some_and(|(_, at)| is_recent(*at, every)) {
                continue;
            }
            let known = self.saved.remove(&term).map(|(series, _)| series);
            let mut series =
                Series::known_or_load(known, &remote.bucket, folder(shard, term), Kept::History).await?;
            let began = reactor::now();
            let Some(offsets) = collect(shard, term) else {
                continue;
            };
            if !(offsets.groups.is_empty() && series.is_empty()) {
                let encode = move || backup::encode(&offsets).map(Encoded::new);
                let encoded = reactor::background_low_priority(encode).await?;
                if !may_write(shard, remote) {
                    return Ok(());
                }
                series.save(remote, encoded).await?;
            }
            self.saved.insert(term, (series, began));
        }
        Ok(())
    }
}

fn terms(shard: &Shard) -> Vec<Term> {
    let groups = shard.coordinators.groups.all().into_iter();
    let groups = groups.filter_map(|host| host.leadership());
    let shares = shard.coordinators.share_states.all().into_iter();
    let shares = shares.filter_map(|host| host.leadership());
    let groups = groups.map(|(index, epoch)| (InternalTopic::OFFSETS, index, epoch));
    let shares = shares.map(|(index, epoch)| (InternalTopic::SHARE_STATE, index, epoch));
    groups.chain(shares).collect()
}

fn folder(shard: &Shard, (topic, index, _): Term) -> String {
    format!(
        "{}/{topic}-{index}",
        backup::offsets_folder(&shard.node.cluster_id)
    )
}

/// Copies the offsets of one coordinator from its memory. `None` if the leadership has ended.
fn collect(shard: &Shard, (topic, index, epoch): Term) -> Option<OffsetsBackup> {
    let leadership = Some((index, epoch));
    let mut offsets = OffsetsBackup {
        is_of_share_groups: topic == InternalTopic::SHARE_STATE,
        ..OffsetsBackup::default()
    };
    if offsets.is_of_share_groups {
        let (hosts, image) = (shard.coordinators.share_states.all(), shard.image());
        let host = hosts.iter().find(|host| host.leadership() == leadership)?;
        host.inspect(|coordinator| {
            for (key, progress) in coordinator.progress() {
                if let Some(topic) = image.topic(key.topic_id)
                    && progress.start_offset != Progress::NOT_STARTED
                {
                    offsets.add(
                        &key.group,
                        &topic.name,
                        saved(key.partition, progress.start_offset, ""),
                    );
                }
            }
        });
    } else {
        let hosts = shard.coordinators.groups.all();
        let host = hosts.iter().find(|host| host.leadership() == leadership)?;
        host.inspect(|coordinator| {
            for (group, topic, partition, offset, metadata) in coordinator.commits() {
                offsets.add(group, topic, saved(partition, offset.0, metadata));
            }
        });
    }
    offsets.folders = folders(shard, &offsets);
    Some(offsets)
}

/// A topic that is deleted, and whose offsets the coordinator still has, gets an empty name.
fn folders(shard: &Shard, offsets: &OffsetsBackup) -> BTreeMap<String, String> {
    let image = shard.image();
    let names: BTreeSet<&String> = offsets.groups.values().flat_map(BTreeMap::keys).lean_collect();
    let folder = |name: &str| {
        let (id, config) = (image.topic_id(name)?, topic_config::resolve(shard, &image, name));
        Some(topic_folder(&shard.node.cluster_id, name, id, &config).to_string())
    };
    let names = names.into_iter();
    names
        .map(|name| (name.clone(), folder(name).unwrap_or_default()))
        .lean_collect()
}

fn saved(partition: i32, offset: i64, metadata: &str) -> SavedOffset {
    SavedOffset {
        partition,
        offset,
        metadata: metadata.to_owned(),
    }
}
