//! Replays the journals at the start: copies records that the segments lack, before any log is opened.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use config::BrokerConfig;
use engine::journal::{JournalError, Replayed};
use engine::segment::{is_disk_failure, is_disk_full};
use metadata::image::ClusterImage;
use types::LeanCollect;

use super::found::FoundPartitions;
use super::owners::DirectoryOwners;
use super::set::{DirIndex, LogDir, LogDirs};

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

impl ReplayProgress {
    pub(super) fn count_partition(&self) {
        self.partitions.fetch_add(1, Ordering::Relaxed);
    }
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
/// replay ends in the background: see [`engine::directory::PendingReplay`].
pub async fn replay_journals(
    last: &mut FoundPartitions,
    image: &Arc<ClusterImage>,
    config: &Arc<BrokerConfig>,
    progress: &Arc<ReplayProgress>,
) {
    let mut due: BTreeSet<DirIndex> = last.set.online().map(|(index, _)| index).lean_collect();
    progress.directories.store(due.len(), Ordering::Relaxed);
    let mut begun = BTreeSet::new();
    let mut handed_over = BTreeSet::new();
    while let Some(dir) = due.pop_first() {
        if !last.set.get(dir).is_online() {
            continue;
        }
        begun.insert(dir);
        progress.begun.store(begun.len(), Ordering::Relaxed);
        let owners = DirectoryOwners {
            dir,
            last: last.clone(),
            image: image.clone(),
            config: config.clone(),
            progress: progress.clone(),
            receivers: Default::default(),
        };
        let (replayed, receivers) = reactor::background(move || replay_directory(owners)).await;
        match replayed {
            Ok(replayed) => note(last, dir, image, &replayed),
            Err(JournalError::NoRoom(part)) => note(last, dir, image, &part),
            Err(error) => {
                // The logs of moved folders must not open without their records.
                for failed in receivers.iter().chain([&dir]) {
                    last.set.get(*failed).fail(&error);
                }
            }
        }
        // A journal that stays valid on a full disk hands the same entries over each time.
        if handed_over.insert(dir) {
            due.extend(receivers);
        }
    }
    for (index, dir) in last.set.online().filter(|(_, dir)| dir.replay().is_pending()) {
        tracing::warn!(dir = %dir.path().display(), partitions = dir.replay().waiting_count(),
            "disk full: partitions are offline until the journal's records fit; delete a topic or other files");
        reactor::spawn(resume_when_room(last.set.clone(), index, image.clone())).detach();
    }
}

/// Replays the journal of one log directory. Also returns the other directories that have got entries, or
/// should have. Blocking.
fn replay_directory(owners: DirectoryOwners) -> (Result<Replayed, JournalError>, BTreeSet<DirIndex>) {
    let dir = owners.last.set.get(owners.dir);
    let replayed = dir
        .directory()
        .map_or(Ok(Replayed::default()), |directory| directory.replay(&owners));
    (replayed, owners.receivers.into_inner())
}

/// Continues the replay whenever the disk has gained space, until it is complete.
async fn resume_when_room(set: Arc<LogDirs>, index: DirIndex, image: Arc<ClusterImage>) {
    let dir = set.get(index);
    let (mut free_before, mut tried_at) = (0, reactor::now());
    while dir.is_online() {
        reactor::sleep(SPACE_CHECK_EVERY).await;
        let free = dir.space().map_or(0, |space| space.free);
        let has_gained = free > std::mem::replace(&mut free_before, free);
        if !has_gained && reactor::now().saturating_since(tried_at) < RESUME_AFTER {
            continue;
        }
        let Some(own) = dir.directory().cloned() else {
            return;
        };
        let resumed = reactor::background(move || (own.resume_replay(), reactor::disk::space(own.path())));
        let (resumed, space) = resumed.await;
        // The last measurement may be from before the disk filled up again. Compared with that, no later one shows a gain.
        free_before = space.map_or(free_before, |space| space.free);
        match resumed {
            Ok(replayed) => return report(dir, &image, &replayed),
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

fn report(dir: &LogDir, image: &ClusterImage, replayed: &Replayed) {
    if replayed.entries > 0 {
        tracing::info!(
            frames = replayed.frames,
            entries = replayed.entries,
            batches_appended = replayed.batches_appended,
            bytes_appended = replayed.bytes_appended,
            batches_skipped = replayed.batches_without_place,
            "journal replayed"
        );
    }
    if replayed.frames_lost > 0 {
        tracing::warn!(dir = %dir.path().display(), frames = replayed.frames_lost,
            "frames of the journal are unreadable: partitions may lack their last records");
    }
    for (key, loss) in &replayed.lost {
        let topic = image.topic(key.topic_id).map_or("?", |topic| &*topic.name);
        tracing::error!(topic, partition = key.partition.0, end = %loss.end, durable_end = %loss.durable_end,
            "the disk lost acknowledged writes");
    }
}

/// The replayed records are synced. So the logs need no check from their checkpoints on. A log that has lost records gets a
/// recovery point above its end.
fn note(last: &mut FoundPartitions, dir: DirIndex, image: &ClusterImage, replayed: &Replayed) {
    report(last.set.get(dir), image, replayed);
    let found = Arc::make_mut(&mut last.found);
    for key in replayed.ends.keys() {
        let of_topic = image
            .topic(key.topic_id)
            .and_then(|topic| found.get_mut(&*topic.name));
        if let Some(found) = of_topic.and_then(|of_topic| of_topic.get_mut(&key.partition)) {
            found.state.clean = false;
            let was_torn = found.replay.is_torn;
            found.replay = replayed.findings.get(key).copied().unwrap_or_default();
            found.replay.is_torn |= was_torn;
            found.state.recovery_point = replayed.recovery_point(*key);
        }
    }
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
