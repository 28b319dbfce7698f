//! Replays the journals at the start: copies records that the segments lack, before any log is opened.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use config::BrokerConfig;
use engine::journal::{JournalError, Owner, Replayed, replay};
use engine::log::{is_disk_failure, is_disk_full};
use metadata::image::{ClusterImage, ConfigResource, ResourceKind};
use types::{Offset, PartitionId, TopicIdPartition};

use super::found::{Found, FoundPartitions};
use super::set::{DirIndex, LogDirs};

/// How often to check whether a disk has more space than after the last attempt to replay.
const SPACE_CHECK_EVERY: Duration = Duration::from_millis(500);
/// Pause after which a replay is tried in any case: the free space does not show a quota. Each attempt reads the journals.
const RESUME_AFTER: Duration = Duration::from_secs(30);

/// Progress of the replay, shown while the broker starts.
#[derive(Debug, Default)]
pub struct ReplayProgress {
    directories: AtomicUsize,
    begun: AtomicUsize,
    partitions: AtomicUsize,
}

impl fmt::Display for ReplayProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |count: &AtomicUsize| count.load(Ordering::Relaxed);
        write!(
            f,
            "log directory {} of {}, {} partitions so far",
            count(&self.begun),
            count(&self.directories),
            count(&self.partitions)
        )
    }
}

/// Replays the journals of every directory. A directory with an unreadable journal goes offline. On a full disk, the
/// replay ends in the background: see [`super::pending_replay`].
pub async fn replay_journals(
    last: &mut FoundPartitions,
    image: &Arc<ClusterImage>,
    config: &Arc<BrokerConfig>,
    progress: &Arc<ReplayProgress>,
) {
    let online: Vec<DirIndex> = last.set.online().map(|(index, _)| index).collect();
    progress.directories.store(online.len(), Ordering::Relaxed);
    let names = image.clone();
    for dir in online {
        progress.begun.fetch_add(1, Ordering::Relaxed);
        let progress = progress.clone();
        let (found, missing) = (last.found.clone(), last.missing.clone());
        let (image, config) = (image.clone(), config.clone());
        let path = last.set.get(dir).path().to_owned();
        let set = last.set.clone();
        let replayed: Result<Replayed, JournalError> = reactor::background(move || {
            let owner = |partition: TopicIdPartition| {
                let topic = image.topic(partition.topic_id)?;
                let found = found
                    .get(&*topic.name)
                    .and_then(|found| found.get(&partition.partition));
                let is_away = found.is_none();
                let found = found.or_else(|| missing.get(&partition))?;
                // A partition that was moved away took all its records with it.
                (found.dir == dir).then(|| Owner {
                    is_away,
                    topic: topic.name.to_string(),
                    state: found.state,
                    is_compacted: is_compacted(&config, &image, &topic.name),
                })
            };
            let replayed = replay(&path, |partition| {
                progress.partitions.fetch_add(1, Ordering::Relaxed);
                owner(partition)
            });
            if let Err(JournalError::NoRoom(part)) = &replayed {
                let waiting = part.waiting.iter().filter_map(|key| Some((*key, owner(*key)?)));
                set.get(dir).replay().begin(waiting.collect());
            }
            replayed
        })
        .await;
        match replayed {
            Ok(replayed) => note(last, named(&names, &replayed.ends), &replayed),
            Err(JournalError::NoRoom(part)) => {
                tracing::warn!(dir = %last.set.get(dir).path().display(), partitions = part.waiting.len(),
                    "disk full: partitions are offline until the journal's records fit; delete a topic or other files");
                note(last, named(&names, &part.ends), &part);
                reactor::spawn(resume_when_room(last.set.clone(), dir)).detach();
            }
            Err(error) => last.set.get(dir).fail(&error),
        }
    }
}

/// Continues the replay whenever the disk has gained space, until it is complete.
async fn resume_when_room(set: Arc<LogDirs>, index: DirIndex) {
    let dir = set.get(index);
    let (mut free_before, mut tried_at) = (0, reactor::now());
    while dir.is_online() {
        reactor::sleep(SPACE_CHECK_EVERY).await;
        let free = dir.space().map_or(0, |space| space.free);
        let has_gained = free > std::mem::replace(&mut free_before, free);
        if !has_gained && reactor::now().saturating_since(tried_at) < RESUME_AFTER {
            continue;
        }
        let shared = set.clone();
        let resumed = reactor::background(move || {
            let dir = shared.get(index);
            (dir.replay().resume(dir.path()), reactor::disk::space(dir.path()))
        });
        let (resumed, space) = resumed.await;
        // The last measurement may be from before the disk filled up again. Compared with that, no later one shows a gain.
        free_before = space.map_or(free_before, |space| space.free);
        match resumed {
            Ok(replayed) => return report(&replayed),
            Err(JournalError::NoRoom(_)) => {}
            Err(error) if may_retry(&error) => {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot replay the journal yet");
            }
            Err(error) => dir.fail(&error),
        }
        tried_at = reactor::now();
    }
}

/// The broker is running, and may be short of descriptors. But a sync that found no space may have dropped its pages. The
/// next attempt would find their records in the page cache, and invalidate the journals that have the only durable copy.
fn may_retry(error: &JournalError) -> bool {
    let JournalError::Io {
        operation, source, ..
    } = error
    else {
        return false;
    };
    let has_dropped_pages = operation.starts_with("sync") && is_disk_full(source);
    !has_dropped_pages && !is_disk_failure(source)
}

type Ends = Vec<(Arc<str>, PartitionId, Offset)>;

fn named(image: &ClusterImage, ends: &HashMap<TopicIdPartition, Offset>) -> Ends {
    let named = ends
        .iter()
        .filter_map(|(key, end)| Some((image.topic(key.topic_id)?.name.clone(), key.partition, *end)));
    named.collect()
}

fn report(replayed: &Replayed) {
    if replayed.entries > 0 {
        tracing::info!(
            frames = replayed.frames,
            entries = replayed.entries,
            batches_appended = replayed.batches_appended,
            bytes_appended = replayed.bytes_appended,
            "journal replayed"
        );
    }
    if replayed.batches_without_place > 0 || replayed.frames_behind_damage > 0 {
        tracing::error!(
            batches_without_place = replayed.batches_without_place,
            frames_behind_damage = replayed.frames_behind_damage,
            "the journal has gaps: the disk lost acknowledged writes"
        );
    }
}

/// The replayed records are synced. So the logs need no check from their checkpoints on.
fn note(last: &mut FoundPartitions, ends: Ends, replayed: &Replayed) {
    report(replayed);
    let found: &mut HashMap<String, BTreeMap<PartitionId, Found>> = Arc::make_mut(&mut last.found);
    for (topic, index, end) in ends {
        let found = found
            .get_mut(&*topic)
            .and_then(|of_topic| of_topic.get_mut(&index));
        if let Some(found) = found {
            found.state.recovery_point = Some(end);
        }
    }
}

fn is_compacted(config: &BrokerConfig, image: &ClusterImage, topic: &str) -> bool {
    let none = config::Overrides::new();
    let own = ConfigResource::new(ResourceKind::Broker, &config.node_id.to_string());
    let all = image.config(&ConfigResource::all_brokers());
    let own = image.config(&own);
    let view = config::ConfigView::new(config, all.map_or(&none, |all| all), own.map_or(&none, |own| own));
    let of_topic = image.config(&ConfigResource::topic(topic));
    view.topic(of_topic.map_or(&none, |own| own))
        .cleanup_policy
        .compact
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    /// Breaks in production: a thin volume fails the sync of a replay, the next sync succeeds, and the records are on no disk.
    #[test]
    fn a_failed_sync_of_a_replay_is_not_tried_again() {
        let no_space = |operation| JournalError::Io {
            path: "/data".into(),
            operation,
            source: Arc::new(io::ErrorKind::StorageFull.into()),
        };
        assert!(may_retry(&no_space("open directory")));
        assert!(!may_retry(&no_space("sync file system")));
    }
}
