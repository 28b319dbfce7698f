//! The files at the top of a log directory: its lock, its identity and its checkpoints.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::disk::{self, DirLock};
use thiserror::Error;
use uuid::Uuid;

use super::dir_name::DirName;
use super::files::clean_shutdown;
use super::files::meta_properties::{MetaProperties, MetaPropertiesError};
use super::files::offset_checkpoint::OffsetCheckpoint;
use crate::format::{CheckpointError, PARTITION_METADATA, if_found, partition_metadata};
use crate::journal::JournalError;
use crate::log::DiskFault;
use crate::planted::{self, Bug};
use crate::recovery::OpenState;
use types::{Offset, TopicPartition};

const META_PROPERTIES: &str = "meta.properties";

/// The files of offset checkpoints, in the order in which they are written.
const CHECKPOINT_FILES: [&str; 4] = [
    "log-start-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
    "cleaner-offset-checkpoint",
];

/// Why a data directory cannot be used.
#[derive(Clone, Debug, Error)]
pub enum DirectoryError {
    #[error("data directory {} is in use by another process", dir.display())]
    InUse { dir: PathBuf },
    #[error("{operation} {}: {source}{}", path.display(), reactor::permission_remedy(source))]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: Arc<io::Error>,
    },
    #[error("{}: {source}", path.display())]
    MetaProperties {
        path: PathBuf,
        source: MetaPropertiesError,
    },
    /// A newer version wrote the file. Ignoring it would overwrite it, and deleted records would come back.
    #[error("{}: line 1: {source}", path.display())]
    Checkpoint { path: PathBuf, source: CheckpointError },
    #[error(
        "{} may still have a reused segment, which Kafka and earlier releases cannot recover: {why}",
        dir.display()
    )]
    ReusedSegmentLeft { dir: PathBuf, why: String },
    #[error(transparent)]
    Log(#[from] DiskFault),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// The checkpointed offsets of one partition. `None`: the checkpoint file has no entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionCheckpoint {
    pub partition: TopicPartition,
    pub recovery_point: Option<Offset>,
    pub log_start: Option<Offset>,
    pub high_watermark: Option<Offset>,
    pub cleaned: Option<Offset>,
}

impl PartitionCheckpoint {
    pub fn of(partition: TopicPartition, log: &crate::log::Log) -> Self {
        PartitionCheckpoint {
            partition,
            recovery_point: Some(if planted::is(Bug::RecoveryPointAhead) {
                log.end_offset()
            } else {
                log.recovery_point()
            }),
            log_start: Some(log.start_offset()),
            high_watermark: Some(log.high_watermark()),
            cleaned: log.cleaned_offset(),
        }
    }

    /// In the order of [`CHECKPOINT_FILES`].
    fn offsets(&self) -> [Option<Offset>; 4] {
        [
            self.log_start,
            self.recovery_point,
            self.high_watermark,
            self.cleaned,
        ]
    }
}

/// A data directory. The lock is held until this is dropped.
///
/// All methods block on the disk; call the ones that write from [`reactor::background`] when a shard is running.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    was_clean: bool,
    last_broker_epoch: Option<i64>,
    /// Equal to the [`CHECKPOINT_FILES`]. Otherwise the next attempt after a failed write would write nothing.
    checkpoints: [OffsetCheckpoint; 4],
    /// The topics that the checkpoints belong to.
    pub(super) topic_ids: BTreeMap<String, Uuid>,
    _lock: DirLock,
}

/// Creates a directory and its missing parents, durably. Otherwise a loss of power could remove the directory with all
/// acknowledged records in it.
pub fn create_durably(path: &Path) -> Result<(), DirectoryError> {
    let missing = path.ancestors().take_while(|above| !disk::exists(above)).count();
    disk::create_dir_all(path).map_err(|error| io_error("create", path, error))?;
    // At least one parent is synced, even if the directory exists: an earlier start may have created it and crashed
    // before the sync.
    for parent in path.ancestors().skip(1).take(missing.max(1)) {
        let parent = match parent.as_os_str().is_empty() {
            true => Path::new("."),
            false => parent,
        };
        // No broker has created a mount point, and the file system around it may have no fsync, as SquashFS.
        if missing == 0 && disk::are_on_different_devices(path, parent) {
            break;
        }
        match disk::sync_dir(parent) {
            // The parent belongs to another user, who created our directory in it.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && missing == 0 => {}
            synced => synced.map_err(|error| io_error("sync", parent, error))?,
        }
    }
    Ok(())
}

impl DataDirectory {
    /// Creates the directory if necessary, locks it and reads its checkpoints. Changes none of its files. Call
    /// [`DataDirectory::begin`] before any change to a partition.
    pub fn open(path: &Path) -> Result<DataDirectory, DirectoryError> {
        create_durably(path)?;
        let lock = disk::lock(path).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => DirectoryError::InUse { dir: path.to_owned() },
            _ => io_error("lock", path, error),
        })?;
        let marker = path.join(clean_shutdown::FILE);
        let marked = read_if_exists(&marker)?;
        let [first, second, third, fourth] = CHECKPOINT_FILES.map(|name| read_checkpoint(path, name));
        Ok(DataDirectory {
            path: path.to_owned(),
            was_clean: marked.is_some(),
            last_broker_epoch: marked.as_deref().and_then(clean_shutdown::broker_epoch),
            checkpoints: [first?, second?, third?, fourth?],
            topic_ids: super::topic_ids::read(path),
            _lock: lock,
        })
    }

    /// Removes the marker of the clean shutdown, so that a crash from now on causes recovery. Also removes the remains
    /// of deleted partitions.
    pub fn begin(&self) -> Result<(), DirectoryError> {
        let path = &self.path;
        if self.was_clean && !planted::is(Bug::CleanMarkerKept) {
            let marker = path.join(clean_shutdown::FILE);
            disk::remove_file(&marker).map_err(|error| io_error("remove", &marker, error))?;
            disk::sync_dir(path).map_err(|error| io_error("sync", path, error))?;
        }
        self.remove_deleted()?;
        // The process before this one may have been killed between creating a partition's directory and syncing it.
        disk::sync_dir(path).map_err(|error| io_error("sync", path, error))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the last broker on this directory shut down cleanly.
    pub fn was_clean(&self) -> bool {
        self.was_clean
    }

    /// The broker epoch of that broker, if its clean shutdown recorded one (KIP-966).
    pub fn last_broker_epoch(&self) -> Option<i64> {
        self.last_broker_epoch
    }

    /// The partitions in this directory, sorted.
    pub fn partitions(&self) -> Result<Vec<TopicPartition>, DirectoryError> {
        let mut partitions = Vec::new();
        for (name, kind) in self.dirs()? {
            match kind {
                DirName::Partition(partition) => partitions.push(partition),
                DirName::Deleted | DirName::Future | DirName::Other => {
                    tracing::debug!(dir = name, "not a partition");
                }
            }
        }
        partitions.sort();
        Ok(partitions)
    }

    pub fn partition_dir(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// The topic id of a partition's directory; `None` if it has no readable `partition.metadata`.
    pub fn topic_id(&self, partition: &TopicPartition) -> Result<Option<Uuid>, DirectoryError> {
        let path = self.partition_dir(partition).join(PARTITION_METADATA);
        Ok(read_if_exists(&path)?.and_then(|bytes| partition_metadata::parse(&bytes).ok()))
    }

    /// The entries of a partition's name in the checkpoint files. They may be those of a deleted topic.
    pub fn checkpoint(&self, partition: &TopicPartition) -> PartitionCheckpoint {
        let [log_start, recovery_point, high_watermark, cleaned] =
            self.checkpoints.each_ref().map(|file| file.get(partition));
        PartitionCheckpoint {
            partition: partition.clone(),
            recovery_point,
            log_start,
            high_watermark,
            cleaned,
        }
    }

    /// The state that [`DataDirectory::checkpoint`] describes.
    pub fn open_state(&self, partition: &TopicPartition) -> OpenState {
        let checkpoint = self.checkpoint(partition);
        OpenState {
            clean: self.was_clean,
            recovery_point: checkpoint.recovery_point,
            log_start: checkpoint.log_start,
            cleaned: checkpoint.cleaned,
        }
    }

    /// The state in which the last run has left a log of the topic with this id, before the replay of the journal.
    ///
    /// A log that no checkpoint knows after a crash is new, and began at offset 0. Otherwise it would seem complete although its first
    /// segment has vanished, and followers would adopt its log start. After a clean stop the first segment is the log start: Kafka leaves
    /// such partitions out of the checkpoint, and a folder may have been moved here from a disk that is gone.
    pub fn found_state(&self, partition: &TopicPartition, topic_id: Uuid) -> OpenState {
        let state = match self.has_checkpoints_of(&partition.topic, topic_id) {
            true => self.open_state(partition),
            false => OpenState::default(),
        };
        OpenState {
            log_start: state.log_start.or((!self.was_clean).then_some(Offset::ZERO)),
            ..state
        }
    }

    /// Whether a checkpoint names the partition of the topic with this id, which shows that it had a log.
    pub fn has_checkpoint(&self, partition: &TopicPartition, topic_id: Uuid) -> bool {
        let [of_every_log @ .., _cleaned] = self.checkpoint(partition).offsets();
        self.has_checkpoints_of(&partition.topic, topic_id) && of_every_log.iter().any(Option::is_some)
    }

    /// Creates a partition's directory with its `partition.metadata`, durably, and without checkpoints of an earlier one.
    #[cfg(feature = "internals")]
    pub fn create_partition(
        &mut self,
        partition: &TopicPartition,
        topic_id: Uuid,
    ) -> Result<(), DirectoryError> {
        self.forget(|other| other == partition)?;
        let dir = self.partition_dir(partition);
        super::partition_dir::claim(&dir, topic_id).map_err(|error| io_error("create", &dir, error))
    }

    /// Removes partitions from the checkpoints. Otherwise a new partition with the same name would inherit the old one's recovery point
    /// and log start.
    pub(super) fn forget(&mut self, is_gone: impl Fn(&TopicPartition) -> bool) -> Result<(), DirectoryError> {
        if !self.checkpoints.iter().any(|file| file.0.keys().any(&is_gone)) {
            return Ok(()); // the usual case of a new partition, which should not copy the checkpoints of all others
        }
        self.change_checkpoints(&|_, file| file.0.retain(|partition, _| !is_gone(partition)))
    }

    /// Adds a partition to the checkpoints.
    pub(super) fn add_checkpoint(&mut self, checkpoint: &PartitionCheckpoint) -> Result<(), DirectoryError> {
        self.change_checkpoints(&|index, file| file.0.extend(entry(checkpoint, index)))
    }

    /// Replaces all checkpoints. `partitions` must contain every partition of the directory.
    pub fn write_checkpoints(&mut self, partitions: &[PartitionCheckpoint]) -> Result<(), DirectoryError> {
        self.change_checkpoints(&|index, file| {
            file.0 = partitions.iter().filter_map(|one| entry(one, index)).collect();
        })
    }

    /// Calls `change` for each of the [`CHECKPOINT_FILES`], with its index. Replaces a file as a whole, and only if it has changed.
    fn change_checkpoints(
        &mut self,
        change: &dyn Fn(usize, &mut OffsetCheckpoint),
    ) -> Result<(), DirectoryError> {
        for (index, (current, name)) in self.checkpoints.iter_mut().zip(CHECKPOINT_FILES).enumerate() {
            let mut next = current.clone();
            change(index, &mut next);
            if *current != next {
                write(&self.path.join(name), &next.encode())?;
                *current = next;
            }
        }
        Ok(())
    }

    /// Writes only the marker of a clean shutdown, and leaves the journal's files.
    #[cfg(feature = "internals")]
    pub fn mark_clean(&self, broker_epoch: i64) -> Result<(), DirectoryError> {
        clean_shutdown::mark(&self.path, broker_epoch)
    }

    /// The cluster and node that the directory belongs to; `None` if it is new.
    pub fn meta_properties(&self) -> Result<Option<MetaProperties>, DirectoryError> {
        read_meta_properties(&self.path)
    }

    pub fn write_meta_properties(&self, properties: &MetaProperties) -> Result<(), DirectoryError> {
        write(&self.path.join(META_PROPERTIES), properties.encode().as_bytes())
    }

    fn dirs(&self) -> Result<Vec<(String, DirName)>, DirectoryError> {
        let entries = disk::read_dir(&self.path).map_err(|error| io_error("list", &self.path, error))?;
        let dirs = entries.into_iter().filter(|entry| entry.is_dir);
        Ok(dirs
            .map(|entry| (entry.name.clone(), DirName::parse(&entry.name)))
            .collect())
    }

    /// Finishes deletions and cancels moves that a stop interrupted. A partition that was being moved is complete in
    /// its old directory.
    fn remove_deleted(&self) -> Result<(), DirectoryError> {
        for (name, kind) in self.dirs()? {
            if matches!(kind, DirName::Deleted | DirName::Future) {
                let dir = self.path.join(name);
                disk::remove_dir_all(&dir).map_err(|error| io_error("remove", &dir, error))?;
            }
        }
        Ok(())
    }
}

/// The cluster and node that a directory belongs to, without opening it; `None` if it is new or missing.
pub fn read_meta_properties(dir: &Path) -> Result<Option<MetaProperties>, DirectoryError> {
    let path = dir.join(META_PROPERTIES);
    let parsed = read_if_exists(&path)?
        .map(|bytes| MetaProperties::parse(&bytes))
        .transpose();
    parsed.map_err(|source| DirectoryError::MetaProperties { path, source })
}

pub(super) fn io_error(operation: &'static str, path: &Path, error: io::Error) -> DirectoryError {
    DirectoryError::Io {
        operation,
        path: path.to_owned(),
        source: Arc::new(error),
    }
}

/// A partition's entry in one of the [`CHECKPOINT_FILES`].
fn entry(checkpoint: &PartitionCheckpoint, index: usize) -> Option<(TopicPartition, Offset)> {
    checkpoint.offsets()[index].map(|offset| (checkpoint.partition.clone(), offset))
}

pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<(), DirectoryError> {
    disk::write_atomic(path, bytes).map_err(|error| io_error("write", path, error))
}

fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>, DirectoryError> {
    if_found(disk::read(path)).map_err(|error| io_error("read", path, error))
}

/// Treats a missing or torn checkpoint as empty. Recovery then checks the whole log, and the log starts at its first
/// segment.
fn read_checkpoint(dir: &Path, name: &str) -> Result<OffsetCheckpoint, DirectoryError> {
    let path = dir.join(name);
    match OffsetCheckpoint::parse(&read_if_exists(&path)?.unwrap_or_default()) {
        Ok(checkpoint) => Ok(checkpoint),
        Err(CheckpointError::Version { expected, found }) if found.parse::<u32>().is_ok() => {
            let source = CheckpointError::Version { expected, found };
            Err(DirectoryError::Checkpoint { path, source })
        }
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "checkpoint ignored");
            Ok(OffsetCheckpoint::default())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::PartitionId;

    fn checkpoint(topic: &str, offset: i64) -> PartitionCheckpoint {
        PartitionCheckpoint {
            partition: TopicPartition::new(topic, PartitionId(0)),
            recovery_point: Some(Offset(offset)),
            log_start: Some(Offset(offset / 10)),
            high_watermark: Some(Offset(offset)),
            cleaned: None,
        }
    }

    #[test]
    fn the_clean_shutdown_marker_counts_for_one_start() {
        // If the marker stayed, a crash after the first start would cause no recovery.
        let temp = tempfile::tempdir().unwrap();
        let open = || DataDirectory::open(temp.path()).unwrap();
        assert!(!open().was_clean());
        open().mark_clean(5).unwrap();
        assert_eq!(open().last_broker_epoch(), Some(5));
        assert!(open().was_clean(), "opening the directory changes nothing");
        open().begin().unwrap();
        assert!(!open().was_clean());
    }

    #[test]
    fn checkpoints_survive_a_restart_and_a_torn_one_is_ignored() {
        let temp = tempfile::tempdir().unwrap();
        let open = || DataDirectory::open(temp.path()).unwrap();
        let (a, b) = (checkpoint("a", 100), checkpoint("b-c", 200));
        open().write_checkpoints(&[a.clone(), b.clone()]).unwrap();
        assert_eq!(open().checkpoint(&b.partition), b);
        open().forget(|partition| *partition == b.partition).unwrap();
        assert_eq!(open().open_state(&b.partition), OpenState::default());
        assert_eq!(open().checkpoint(&a.partition), a);
        write(&temp.path().join(CHECKPOINT_FILES[1]), b"0\n2\na 0 1\n").unwrap();
        assert_eq!(open().open_state(&a.partition).recovery_point, None);
    }

    /// Breaks in production: a replica that loses its first segment before its first checkpoint stays in the ISR without those records.
    #[test]
    fn a_log_without_a_checkpoint_began_at_zero_unless_the_stop_was_clean() {
        let temp = tempfile::tempdir().unwrap();
        let (mut directory, known) = (DataDirectory::open(temp.path()).unwrap(), checkpoint("a", 70));
        directory.add_checkpoint_of(&known, Uuid::from_u128(1)).unwrap();
        let start =
            |files: &DataDirectory, id| files.found_state(&known.partition, Uuid::from_u128(id)).log_start;
        assert_eq!(
            [start(&directory, 1), start(&directory, 2)],
            [Some(Offset(7)), Some(Offset::ZERO)]
        );
        directory.was_clean = true;
        assert_eq!(start(&directory, 2), None);
    }

    #[test]
    fn partitions_are_found_and_deletions_finished() {
        let temp = tempfile::tempdir().unwrap();
        let mut directory = DataDirectory::open(temp.path()).unwrap();
        let orders = TopicPartition::new("orders-eu", PartitionId(3));
        directory.create_partition(&orders, Uuid::from_u128(9)).unwrap();
        assert!(disk::exists(&temp.path().join("orders-eu-3")));
        let doomed = temp.path().join("old-0.00112233445566778899aabbccddeeff-delete");
        disk::create_dir_all(&doomed).unwrap();
        assert_eq!(directory.partitions().unwrap(), std::slice::from_ref(&orders));
        assert_eq!(directory.topic_id(&orders).unwrap(), Some(Uuid::from_u128(9)));
        assert!(disk::exists(&doomed));
        directory.begin().unwrap();
        assert!(!disk::exists(&doomed));
        assert_eq!(directory.meta_properties().unwrap(), None);
    }
}
