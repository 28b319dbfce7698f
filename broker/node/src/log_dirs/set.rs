//! The directories of `log.dirs`, shared by all shards.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use engine::LogDirectory;
use engine::directory::{PartitionCheckpoint, PendingReplay, reserved_bytes};
use reactor::disk::Space;
use types::DirectoryId;
use uuid::Uuid;

use super::claims::Claims;
use super::cordon::Cordon;
use super::deletions::Deletions;
use super::error::DirectoryError;
use crate::machine::disks::Disk;

/// A directory's position in `log.dirs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DirIndex(u16);

impl DirIndex {
    /// The directory with the metadata log.
    pub const FIRST: DirIndex = DirIndex(0);

    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// One log directory. After any failure it stays offline, because more of it may be damaged.
#[derive(Debug)]
pub struct LogDir {
    disk: Disk,
    /// `None`: it failed before its id was read.
    id: Option<DirectoryId>,
    failure: OnceLock<String>,
    /// `None`: never opened.
    directory: Option<Arc<LogDirectory>>,
    /// Free space is too low for producers. Reads, deletions and the broker's own writes continue.
    is_full: AtomicBool,
    claims: Claims,
    reusable_bytes: Arc<AtomicU64>,
    /// Partitions assigned to the directory, with or without files.
    partition_count: AtomicUsize,
    truncation_count: AtomicU64,
}

impl LogDir {
    pub fn online(path: PathBuf, id: DirectoryId, directory: Option<LogDirectory>) -> LogDir {
        LogDir {
            disk: Disk::new(path),
            id: Some(id),
            failure: OnceLock::new(),
            directory: directory.map(Arc::new),
            is_full: AtomicBool::new(false),
            reusable_bytes: Arc::default(),
            claims: Claims::default(),
            partition_count: AtomicUsize::new(0),
            truncation_count: AtomicU64::new(0),
        }
    }

    pub fn failed(path: PathBuf, why: String) -> LogDir {
        LogDir {
            disk: Disk::new(path),
            id: None,
            failure: OnceLock::from(why),
            directory: None,
            is_full: AtomicBool::new(false),
            reusable_bytes: Arc::default(),
            claims: Claims::default(),
            partition_count: AtomicUsize::new(0),
            truncation_count: AtomicU64::new(0),
        }
    }

    pub fn path(&self) -> &Path {
        self.disk.path()
    }

    pub fn id(&self) -> Option<DirectoryId> {
        self.id
    }

    pub fn directory(&self) -> Option<&Arc<LogDirectory>> {
        self.directory.as_ref()
    }

    /// Writes a partition's checkpoint at once. Blocking.
    pub fn add_checkpoint(
        &self,
        checkpoint: &PartitionCheckpoint,
        topic_id: Uuid,
    ) -> Result<(), DirectoryError> {
        match &self.directory {
            Some(directory) => Ok(directory.files().add_checkpoint_of(checkpoint, topic_id)?),
            None => Ok(()),
        }
    }

    /// Writes the checkpoint of a truncated log at once. Checkpoints that were collected before are
    /// discarded: they may name truncated offsets. Blocking.
    pub fn replace_checkpoint(
        &self,
        checkpoint: &PartitionCheckpoint,
        topic_id: Uuid,
    ) -> Result<(), DirectoryError> {
        let Some(directory) = &self.directory else {
            return Ok(());
        };
        let mut files = directory.files();
        self.truncation_count.fetch_add(1, Ordering::AcqRel);
        Ok(files.add_checkpoint_of(checkpoint, topic_id)?)
    }

    /// Number of truncated logs. Compare it while holding the lock on the files.
    pub(super) fn truncation_count(&self) -> u64 {
        self.truncation_count.load(Ordering::Acquire)
    }

    pub fn replay(&self) -> &PendingReplay {
        static NOTHING: PendingReplay = PendingReplay::new();
        self.directory()
            .map_or(&NOTHING, |directory| directory.pending_replay())
    }

    pub fn is_online(&self) -> bool {
        self.failure.get().is_none()
    }

    /// Why the directory is offline.
    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Takes the directory offline. Only the first reason is kept.
    pub fn fail(&self, why: &dyn std::fmt::Display) {
        if self.failure.set(why.to_string()).is_ok() {
            tracing::error!(dir = %self.path().display(), %why, "log directory failed: all its partitions are offline");
        }
    }

    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// The free space below which this directory is full.
    pub fn reserved_bytes(&self, shard_count: usize) -> u64 {
        reserved_bytes(self.space().map_or(u64::MAX, |space| space.total), shard_count)
    }

    /// Whether `reserved_bytes` stay free after `bytes` more are written. Also true before the first measurement.
    pub fn has_room(&self, bytes: u64, reserved_bytes: u64) -> bool {
        self.space()
            .is_none_or(|space| space.free.saturating_sub(self.claims.bytes()) >= bytes + reserved_bytes)
    }

    /// The blocks of deleted segments that wait for reuse, of all shards.
    pub fn reusable_bytes(&self) -> &Arc<AtomicU64> {
        &self.reusable_bytes
    }

    /// Like [`LogDir::has_room`], and counts the bytes as used if there is room.
    pub fn claim(&self, bytes: u64, reserved_bytes: u64) -> bool {
        let has_room = self.has_room(bytes, reserved_bytes);
        if has_room {
            self.claims.add(bytes);
        }
        has_room
    }

    /// Total and free bytes of the file system, a few seconds old at most. `None`: offline, or not measured
    /// yet.
    pub fn space(&self) -> Option<Space> {
        self.disk.space().filter(|_| self.is_online())
    }

    /// Stores a measurement, and whether producers may write.
    pub fn set_space(&self, space: Space, shard_count: usize) {
        let free_bytes = space.free;
        self.disk.set_space(space);
        self.claims.measured();
        let is_full = free_bytes < self.reserved_bytes(shard_count);
        if self.is_full.swap(is_full, Ordering::Relaxed) != is_full {
            let dir = self.path().display();
            match is_full {
                true => tracing::warn!(%dir, free_bytes, "disk full: rejecting producers"),
                false => tracing::info!(%dir, free_bytes, "disk has free space again: accepting producers"),
            }
        }
    }

    pub fn partition_added(&self) {
        self.partition_count.fetch_add(1, Ordering::Relaxed);
    }

    pub fn partition_removed(&self) {
        self.partition_count.fetch_sub(1, Ordering::Relaxed);
    }

    pub fn partition_count(&self) -> usize {
        self.partition_count.load(Ordering::Relaxed)
    }
}

/// A partition's assigned directory, as found among the present ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assigned {
    To(DirIndex),
    /// A directory that failed before its id was read, or is no longer in `log.dirs`.
    Unknown,
    /// None: the partition may be in any directory. If it is in none, it is new.
    Unassigned,
}

/// All directories, in the order of `log.dirs`. Never empty.
#[derive(Debug)]
pub struct LogDirs {
    dirs: Vec<LogDir>,
    journal_disk: OnceLock<Disk>,
    checkpoints_done: Arc<AtomicU64>,
    is_short_of_descriptors: AtomicBool,
    pub(super) cordon: Cordon,
    pub deletions: Deletions,
}

impl LogDirs {
    pub fn new(dirs: Vec<LogDir>) -> LogDirs {
        assert!(
            !dirs.is_empty() && u16::try_from(dirs.len()).is_ok(),
            "log.dirs has between 1 and 65,535 entries"
        );
        LogDirs {
            dirs,
            journal_disk: OnceLock::new(),
            checkpoints_done: Arc::default(),
            is_short_of_descriptors: AtomicBool::new(false),
            cordon: Cordon::default(),
            deletions: Deletions::default(),
        }
    }

    /// From now on, every directory also depends on the disk of `ringlog.journal.dir`. A read-only one serves only the replay.
    pub fn add_journal_disk(&self, path: &Path) {
        let mut directories = self.dirs.iter().filter_map(LogDir::directory);
        if !directories.any(|directory| directory.has_read_only_journal_disk()) {
            self.journal_disk.get_or_init(|| Disk::new(path.to_owned()));
        }
    }

    /// The disks that online directories depend on.
    pub fn disks(&self) -> impl Iterator<Item = &Disk> {
        let own = self.online().map(|(_, dir)| &dir.disk);
        own.chain(self.journal_disk.get().filter(|disk| self.is_in_use(disk)))
    }

    /// The online directories that depend on a disk.
    fn users_of<'d>(&'d self, disk: &'d Disk) -> impl Iterator<Item = &'d LogDir> {
        let is_shared = self
            .journal_disk
            .get()
            .is_some_and(|shared| std::ptr::eq(shared, disk));
        let online = self.online().map(|(_, dir)| dir);
        online.filter(move |dir| is_shared || std::ptr::eq(&dir.disk, disk))
    }

    pub fn is_in_use(&self, disk: &Disk) -> bool {
        self.users_of(disk).next().is_some()
    }

    /// Takes the directories offline that depend on a disk.
    pub fn fail_disk(&self, disk: &Disk, error: &std::io::Error) {
        for dir in self.users_of(disk) {
            match dir.path() == disk.path() {
                true => dir.fail(error),
                false => dir.fail(&format_args!("{}: {error}", disk.path().display())),
            }
        }
    }

    /// Stores a measurement. A full disk of the journals stops no producer: they continue in the files that they have.
    pub(super) fn set_space(&self, disk: &Disk, space: Space, shard_count: usize) {
        match self.by_path(disk.path()) {
            Some(index) => self.get(index).set_space(space, shard_count),
            None => disk.set_space(space),
        }
    }

    /// The process has few descriptors left, so logs close files that they can open again.
    pub fn is_short_of_descriptors(&self) -> bool {
        self.is_short_of_descriptors.load(Ordering::Relaxed)
    }

    pub fn set_short_of_descriptors(&self, is_short: bool) {
        self.is_short_of_descriptors.store(is_short, Ordering::Relaxed);
    }

    /// Number of journal checkpoints that advanced recovery points.
    pub fn checkpoints_done(&self) -> u64 {
        self.checkpoints_done.load(Ordering::Relaxed)
    }

    /// The counter for the journals in these directories.
    pub fn checkpoint_counter(&self) -> Arc<AtomicU64> {
        self.checkpoints_done.clone()
    }

    pub fn get(&self, dir: DirIndex) -> &LogDir {
        &self.dirs[dir.index()]
    }

    pub fn count(&self) -> usize {
        self.dirs.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = (DirIndex, &LogDir)> {
        (0..).map(DirIndex).zip(&self.dirs)
    }

    pub fn online(&self) -> impl Iterator<Item = (DirIndex, &LogDir)> {
        self.iter().filter(|(_, dir)| dir.is_online())
    }

    pub fn offline_count(&self) -> usize {
        self.dirs.iter().filter(|dir| !dir.is_online()).count()
    }

    pub fn by_path(&self, path: &Path) -> Option<DirIndex> {
        self.iter()
            .find(|(_, dir)| dir.path() == path)
            .map(|(index, _)| index)
    }

    pub fn assigned(&self, id: DirectoryId) -> Assigned {
        if id == DirectoryId::UNASSIGNED || id == DirectoryId::MIGRATING {
            return Assigned::Unassigned;
        }
        self.iter()
            .find(|(_, dir)| dir.id == Some(id))
            .map_or(Assigned::Unknown, |(index, _)| Assigned::To(index))
    }

    /// The directory for a new partition. As in Kafka, the one with the fewest partitions, and a cordoned one only if all are.
    pub fn least_loaded(&self) -> Option<DirIndex> {
        self.online()
            .min_by_key(|(index, dir)| (self.is_cordoned(*index), dir.partition_count(), *index))
            .map(|(index, _)| index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u128) -> DirectoryId {
        DirectoryId(Uuid::from_u128(number))
    }

    /// Breaks in production: monitoring shows an unmeasured disk as empty, or free space on a failed one.
    #[test]
    fn space_is_known_only_if_online_and_measured() {
        let dir = LogDir::online("/a".into(), id(1000), None);
        assert_eq!(dir.space(), None);
        let space = Space {
            total: 100 << 30,
            free: 1 << 20,
        };
        dir.set_space(space, 1);
        assert_eq!(dir.space(), Some(space));
        assert!(dir.is_full());
        dir.set_space(
            Space {
                free: 50 << 30,
                ..space
            },
            1,
        );
        assert!(!dir.is_full());
        dir.fail(&"input/output error");
        assert_eq!(dir.space(), None);
    }

    /// Breaks in production: nobody watches the journal's disk, or the failure of one log directory takes the others offline.
    #[test]
    fn every_directory_depends_on_its_own_disk_and_on_that_of_the_journals() {
        let online = |path: &str, number| LogDir::online(path.into(), id(number), None);
        let dirs = LogDirs::new(vec![online("/a", 1000), online("/b", 1001), online("/c", 1002)]);
        dirs.add_journal_disk(Path::new("/journals"));
        let disks: Vec<&Disk> = dirs.disks().collect();
        let paths = || Vec::from_iter(dirs.disks().filter_map(|disk| disk.path().to_str()));
        let (full, error) = (
            Space {
                total: 1 << 30,
                free: 0,
            },
            std::io::Error::other("EIO"),
        );

        dirs.set_space(disks[3], full, 1);
        assert_eq!(disks[3].space(), Some(full));
        assert!(dirs.iter().all(|(_, dir)| !dir.is_full()));

        dirs.fail_disk(disks[0], &error);
        assert_eq!(paths(), ["/b", "/c", "/journals"]);

        dirs.fail_disk(disks[3], &error);
        assert_eq!(dirs.get(DirIndex(2)).failure(), Some("/journals: EIO"));
        assert!(paths().is_empty());
    }

    /// Breaks in production: followers use the last byte of a disk between two measurements, or never continue.
    #[test]
    fn claims_count_until_a_measurement_includes_them() {
        let dir = LogDir::online("/a".into(), id(1000), None);
        let measure = |free| dir.set_space(Space { total: 1000, free }, 1);
        measure(100);
        assert!(dir.claim(40, 30) && dir.claim(30, 30));
        assert!(!dir.claim(1, 30));
        assert!(dir.has_room(20, 10), "with a smaller reserve");
        measure(100);
        assert!(!dir.claim(1, 30), "the segments may still lack the records");
        measure(100);
        assert!(dir.claim(70, 30));
    }

    /// Breaks in production: one disk fills up while others are idle, or a partition starts empty because its
    /// disk is offline.
    #[test]
    fn a_new_partition_gets_the_least_loaded_online_directory() {
        let dirs = LogDirs::new(vec![
            LogDir::online("/a".into(), id(1000), None),
            LogDir::online("/b".into(), id(1001), None),
            LogDir::failed("/c".into(), "gone".to_owned()),
        ]);
        assert_eq!(dirs.least_loaded(), Some(DirIndex(0)));
        dirs.get(DirIndex(0)).partition_added();
        assert_eq!(dirs.least_loaded(), Some(DirIndex(1)));
        dirs.get(DirIndex(1)).fail(&"input/output error");
        dirs.get(DirIndex(1)).fail(&"something that follows from it");
        assert_eq!(dirs.get(DirIndex(1)).failure(), Some("input/output error"));
        assert_eq!(dirs.least_loaded(), Some(DirIndex(0)));
        assert_eq!(dirs.offline_count(), 2);
        assert_eq!(dirs.assigned(id(1001)), Assigned::To(DirIndex(1)));
        assert_eq!(dirs.assigned(id(7000)), Assigned::Unknown);
        assert_eq!(dirs.assigned(DirectoryId::UNASSIGNED), Assigned::Unassigned);
    }
}
