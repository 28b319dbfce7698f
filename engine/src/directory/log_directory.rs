//! The engine's front door: one log directory, from its lock to its clean shutdown.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Poll, Waker};

use reactor::disk;
use reactor::sync::lock;
use types::{Offset, TopicIdPartition, TopicPartition};
use uuid::Uuid;

use super::data_directory::{DataDirectory, DirectoryError, PartitionCheckpoint};
use super::pending_replay::PendingReplay;
use super::reserve::reserved_bytes;
use crate::journal::{JournalConfig, JournalError, JournalPaths, Replayed, Ring};
use crate::recovery::{OpenState, Owner, Owners, replay};

/// A log directory that this process has locked. All threads share it, and each shard opens its logs through a
/// [`ShardLogs`](super::ShardLogs). The methods that are not `async` block on the disk.
///
/// [`LogDirectory::open`] takes the steps of a start. A broker takes them one by one, because it reads the cluster's metadata in between:
/// [`lock`](LogDirectory::lock), [`begin`](DataDirectory::begin), [`found_state`](DataDirectory::found_state), [`replay`](LogDirectory::replay).
/// Every stop ends with [`LogDirectory::close`].
pub struct LogDirectory {
    path: PathBuf,
    files: Mutex<DataDirectory>,
    replay: PendingReplay,
    /// The result of the replay in [`LogDirectory::open`].
    replayed: Replayed,
    /// The checkpoints of each shard that has [stopped](super::ShardLogs::stop).
    pub(super) stopped: Mutex<Vec<Vec<PartitionCheckpoint>>>,
    journal: Mutex<JournalSlot>,
    journal_disk: Option<JournalDisk>,
}

/// The configured directory for journals on another disk. A replay looks there first.
#[derive(Clone, Debug)]
pub struct JournalDisk {
    pub root: PathBuf,
    /// It serves only the replay. The journal of this run is in the log directory.
    pub is_read_only: bool,
}

enum JournalSlot {
    /// No shard has needed the journal yet, or the last attempt to open it failed.
    Empty,
    /// The wakers of the shards that wait for the one that opens it.
    Opening(Vec<Waker>),
    Open(Arc<Ring>),
}

impl LogDirectory {
    /// Creates the directory if necessary, locks it, and replays its journal into the partitions that it has.
    pub fn open(path: &Path) -> Result<Arc<LogDirectory>, DirectoryError> {
        LogDirectory::open_with(path, None)
    }

    /// Like [`LogDirectory::open`], for a directory whose journal may be on another disk.
    pub fn open_with(
        path: &Path,
        journal_disk: Option<JournalDisk>,
    ) -> Result<Arc<LogDirectory>, DirectoryError> {
        let mut directory = LogDirectory::lock(path)?.with_journal_disk(journal_disk);
        let found = {
            let files = directory.files();
            files.begin()?;
            files.owners()?
        };
        directory.replayed = directory.replay(Found(&directory, &found))?;
        Ok(Arc::new(directory))
    }

    /// Creates the directory if necessary, and locks it. Changes none of its files.
    pub fn lock(path: &Path) -> Result<LogDirectory, DirectoryError> {
        Ok(LogDirectory {
            path: path.to_owned(),
            files: Mutex::new(DataDirectory::open(path)?),
            replay: PendingReplay::new(),
            replayed: Replayed::default(),
            stopped: Mutex::default(),
            journal: Mutex::new(JournalSlot::Empty),
            journal_disk: None,
        })
    }

    /// Call it before the replay.
    pub fn with_journal_disk(self, journal_disk: Option<JournalDisk>) -> LogDirectory {
        LogDirectory { journal_disk, ..self }
    }

    pub(super) fn journal_paths(&self) -> JournalPaths<'_> {
        JournalPaths {
            log_dir: &self.path,
            external_root: self.journal_disk.as_ref().map(|disk| disk.root.as_path()),
        }
    }

    /// Whether the disk of the journals serves only the replay.
    pub fn has_read_only_journal_disk(&self) -> bool {
        self.journal_disk.as_ref().is_some_and(|disk| disk.is_read_only)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory's identity and checkpoint files. Helper threads hold this lock while they write, so a shard must not take it.
    pub fn files(&self) -> MutexGuard<'_, DataDirectory> {
        lock(&self.files)
    }

    /// The state in which [`LogDirectory::open`] has found a partition. It holds for the first opening of its log.
    pub fn found_state(&self, partition: &TopicPartition, topic_id: Uuid) -> OpenState {
        let mut state = self.files().found_state(partition, topic_id);
        let key = TopicIdPartition::new(topic_id, partition.partition);
        if let Some(offset) = self.replayed.recovery_point(key) {
            (state.clean, state.recovery_point) = (false, Some(offset));
        }
        state
    }

    /// Copies the records that only the journal has into the segments. Call it before any log is opened. After
    /// [`JournalError::NoRoom`], the other logs may be opened, and [`LogDirectory::resume_replay`] continues.
    pub fn replay(&self, owners: impl Owners + Copy) -> Result<Replayed, JournalError> {
        let replayed = replay(self.journal_paths(), owners);
        if let Err(JournalError::NoRoom(part)) = &replayed {
            let with_owner = |key: &TopicIdPartition| Some((*key, owners.owner(*key)?));
            self.replay
                .begin(part.waiting.iter().filter_map(with_owner).collect());
        }
        self.replay.note(&replayed);
        replayed
    }

    /// The part of the replay for which the disk had no space.
    pub fn pending_replay(&self) -> &PendingReplay {
        &self.replay
    }

    /// The journal. The first shard that needs it opens it, and the others wait for that.
    pub(super) async fn ring(&self, config: &JournalConfig) -> Result<Arc<Ring>, JournalError> {
        let open = std::future::poll_fn(|cx| match &mut *lock(&self.journal) {
            JournalSlot::Open(ring) => Poll::Ready(Some(ring.clone())),
            JournalSlot::Opening(waiters) => {
                waiters.push(cx.waker().clone());
                Poll::Pending
            }
            empty => {
                *empty = JournalSlot::Opening(Vec::new());
                Poll::Ready(None)
            }
        });
        if let Some(ring) = open.await {
            return Ok(ring);
        }
        let mut opening = Opening(self, None);
        let (path, config) = (self.path.clone(), config.clone());
        let config = reactor::background(move || fitted(config, &path)).await;
        Ok(opening.1.insert(Ring::open(&self.path, config).await?).clone())
    }
}

impl std::fmt::Debug for LogDirectory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LogDirectory({})", self.path.display())
    }
}

/// Publishes the result of an attempt to open the journal when it is dropped.
struct Opening<'d>(&'d LogDirectory, Option<Arc<Ring>>);

impl Drop for Opening<'_> {
    fn drop(&mut self) {
        let result = self.1.take().map_or(JournalSlot::Empty, JournalSlot::Open);
        let before = std::mem::replace(&mut *lock(&self.0.journal), result);
        if let JournalSlot::Opening(waiters) = before {
            waiters.into_iter().for_each(Waker::wake);
        }
    }
}

/// The configuration for the size of the disks. A replay must find room for the whole journal, so the smaller disk counts. Blocking.
fn fitted(mut config: JournalConfig, log_dir: &Path) -> JournalConfig {
    let dirs = config.external_dir.as_deref().into_iter().chain([log_dir]);
    let sizes = dirs.filter_map(|dir| Some(disk::space(dir).ok()?.total));
    let disk_bytes = sizes.filter(|bytes| *bytes > 0).min().unwrap_or(u64::MAX);
    config.reserved_bytes = reserved_bytes(disk_bytes, config.shard_count);
    config.fit_to_disk(disk_bytes);
    config
}

/// The partitions that have a folder in the directory.
#[derive(Clone, Copy)]
struct Found<'d>(&'d LogDirectory, &'d HashMap<TopicIdPartition, Owner>);

impl Owners for Found<'_> {
    fn owner(&self, key: TopicIdPartition) -> Option<Owner> {
        self.1.get(&key).cloned()
    }

    fn store_recovery_point(&self, key: TopicIdPartition, offset: Offset) -> std::io::Result<()> {
        let store = |owner: &Owner| self.0.files().store_recovery_point(&owner.topic, key, offset);
        self.1.get(&key).map_or(Ok(()), store)
    }
}

impl DataDirectory {
    pub(super) fn owners(&self) -> Result<HashMap<TopicIdPartition, Owner>, DirectoryError> {
        let mut owners = HashMap::new();
        for partition in self.partitions()? {
            let Some(topic_id) = self.topic_id(&partition)? else {
                continue;
            };
            let owner = Owner {
                state: self.found_state(&partition, topic_id),
                // The topic's configuration is unknown, so a gap between offsets must not count as damage.
                is_compacted: true,
                is_away: false,
                topic: partition.topic,
            };
            owners.insert(TopicIdPartition::new(topic_id, partition.partition), owner);
        }
        Ok(owners)
    }
}
