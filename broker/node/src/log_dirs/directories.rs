//! The open log directories, as the main thread uses them.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard};

use engine::directory::{DataDirectory, PartitionCheckpoint, encode_topic_ids, parse_topic_ids};
use engine::journal::{JOURNAL_DIR, has_records_aside};
use types::{BrokerEpoch, DirectoryId, LeanCollect};
use uuid::Uuid;

use super::error::DirectoryError;
use super::first_start;
use super::set::{DirIndex, LogDirs};

/// Lists the topic ids to which Kafka's checkpoint files refer.
///
/// Timeline of the loss that it prevents: topic `t` is deleted and created again, and the broker dies before
/// the next checkpoint. The start would then apply the old log start offset, far beyond the new log's end,
/// and empty the log. So an entry counts only for the topic id in this file, which is written last.
pub(super) const TOPIC_IDS: &str = "ringlog-checkpoint-topic-ids";

/// A directory that the next start has to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unclean {
    pub dir: DirIndex,
    /// The journals have records that a segment lacks.
    pub needs_journal: bool,
}

/// See the module's documentation. Cheap to clone. Used on the main thread only.
#[derive(Clone)]
pub struct Directories {
    shared: Rc<Shared>,
}

struct Shared {
    cluster_id: String,
    set: Arc<LogDirs>,
}

impl Directories {
    pub(super) fn new(cluster_id: String, set: Arc<LogDirs>) -> Directories {
        Directories {
            shared: Rc::new(Shared { cluster_id, set }),
        }
    }

    pub fn cluster_id(&self) -> &str {
        &self.shared.cluster_id
    }

    pub fn set(&self) -> &Arc<LogDirs> {
        &self.shared.set
    }

    /// The directories that are online.
    pub(super) fn online(&self) -> impl Iterator<Item = (DirIndex, Arc<Mutex<Directory>>)> {
        self.shared
            .set
            .online()
            .filter_map(|(index, dir)| Some((index, dir.files()?)))
    }

    pub fn online_ids(&self) -> Vec<DirectoryId> {
        self.shared.set.online().filter_map(|(_, dir)| dir.id()).collect()
    }

    /// Ends the first start, because clients are served. From now on the directory belongs to its cluster.
    pub fn end_first_start(&self) -> Result<(), DirectoryError> {
        let first = self.shared.set.iter().next();
        first.map_or(Ok(()), |(_, dir)| first_start::end(dir.path()))
    }

    /// Whether the last run stopped cleanly. Then all checkpoints are exact.
    pub fn were_clean(&self) -> bool {
        self.online()
            .all(|(_, directory)| lock(&directory).directory.was_clean())
    }

    /// The broker epochs in which the directories were left clean, as far as their marks name one.
    pub fn clean_epochs(&self) -> Vec<BrokerEpoch> {
        let epochs = self
            .online()
            .filter_map(|(_, directory)| lock(&directory).directory.last_broker_epoch());
        epochs.map(BrokerEpoch).collect()
    }

    /// Cuts the reused segments of the logs that were not closed in this run. Call it when the shards have ended. Fails if one
    /// is left: the exit code 0 promises that Kafka or an earlier release can take the directories.
    pub fn end_reuse(&self, unclean: &[Unclean]) -> Result<(), DirectoryError> {
        let mut first_error = Ok(());
        for (index, dir) in self.set().iter() {
            let Some(files) = dir.files() else { continue };
            let directory = &lock(&files).directory;
            let is_clean = !unclean.iter().any(|unclean| unclean.dir == index) && !dir.replay().is_pending();
            let why = match dir.failure() {
                // After a failure of the disk, nothing is written to it.
                Some(why) => {
                    let has_reused = directory.reusing_partitions().is_ok_and(|left| !left.is_empty());
                    has_reused.then(|| why.to_owned())
                }
                None if is_clean => None,
                None => directory.end_reuse().err().map(|error| error.to_string()),
            };
            if let Some(why) = why {
                let dir = dir.path().to_owned();
                first_error = first_error.and(Err(DirectoryError::ReusedSegmentLeft { dir, why }));
            }
        }
        first_error
    }

    /// Marks the directories as clean for the next start. Must be the last write to them.
    pub fn mark_clean(&self, epoch: BrokerEpoch, unclean: &[Unclean]) -> Result<(), DirectoryError> {
        for (index, directory) in self.online() {
            if self.set().get(index).replay().is_pending() {
                continue; // only its journals have some records
            }
            let mut of_directory = unclean.iter().filter(|unclean| unclean.dir == index).peekable();
            let is_clean = of_directory.peek().is_none();
            let directory = lock(&directory);
            if !of_directory.any(|unclean| unclean.needs_journal) {
                remove_journals(directory.directory.path());
            }
            if is_clean {
                directory.directory.mark_clean(epoch.0)?;
            }
        }
        Ok(())
    }
}

/// Removes the journals after a stop that has closed all logs, when they are no longer needed. Otherwise
/// Kafka would take their directory for a damaged partition and not start, so nobody could return to Kafka.
/// Creating new journals costs the next start some ten milliseconds.
fn remove_journals(directory: &Path) {
    let journals = directory.join(JOURNAL_DIR);
    let removed = match has_records_aside(directory) {
        Ok(true) => return,
        Ok(false) => reactor::disk::remove_dir_all(&journals),
        Err(error) => Err(error),
    };
    match removed {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
        Err(error) => {
            tracing::warn!(path = %journals.display(), %error, "cannot delete journals that are no longer needed")
        }
    }
}

/// One directory, and the topic ids to which its checkpoints refer.
#[derive(Debug)]
pub struct Directory {
    pub(super) directory: DataDirectory,
    topic_ids: BTreeMap<String, Uuid>,
}

impl Directory {
    pub(super) fn new(directory: DataDirectory) -> Directory {
        Directory {
            topic_ids: read_topic_ids(directory.path()),
            directory,
        }
    }

    /// Whether the checkpoints for this topic name refer to this topic id.
    pub(super) fn has_checkpoints_of(&self, topic: &str, topic_id: Uuid) -> bool {
        self.topic_ids.get(topic) == Some(&topic_id)
    }

    /// Blocking; syncs several times.
    pub(super) fn write(
        &mut self,
        checkpoints: &[PartitionCheckpoint],
        topic_ids: BTreeMap<String, Uuid>,
    ) -> Result<(), DirectoryError> {
        self.directory.write_checkpoints(checkpoints)?;
        self.write_topic_ids(topic_ids)
    }

    pub(super) fn add(
        &mut self,
        checkpoint: &PartitionCheckpoint,
        topic_id: Uuid,
    ) -> Result<(), DirectoryError> {
        let topic = &checkpoint.partition.topic;
        if !self.has_checkpoints_of(topic, topic_id) {
            // The new id must not validate the entries of a deleted topic with the same name.
            self.directory.forget_topic(topic)?;
        }
        self.directory.add_checkpoint(checkpoint)?;
        let mut topic_ids = self.topic_ids.clone();
        topic_ids.insert(checkpoint.partition.topic.clone(), topic_id);
        self.write_topic_ids(topic_ids)
    }

    pub(super) fn write_topic_ids(
        &mut self,
        topic_ids: BTreeMap<String, Uuid>,
    ) -> Result<(), DirectoryError> {
        if self.topic_ids == topic_ids {
            return Ok(());
        }
        let path = self.directory.path().join(TOPIC_IDS);
        let bytes = encode_topic_ids(topic_ids.iter().map(|(topic, id)| (topic.as_str(), *id)));
        reactor::disk::write_atomic(&path, &bytes)
            .map_err(|source| DirectoryError::TopicIds { path, source })?;
        self.topic_ids = topic_ids;
        Ok(())
    }
}

/// A poisoned lock is usable: no foreign code runs under it, so a panic cannot leave a partial change.
pub(super) fn lock(directory: &Mutex<Directory>) -> MutexGuard<'_, Directory> {
    directory.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}

/// An unreadable file counts as empty. Its topics are then recovered without checkpoints: slower, but
/// correct.
fn read_topic_ids(directory: &Path) -> BTreeMap<String, Uuid> {
    let bytes = reactor::disk::read(&directory.join(TOPIC_IDS)).unwrap_or_default();
    parse_topic_ids(&bytes).into_iter().flatten().lean_collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_topic_ids_is_unchanged() {
        // If it could not be read, every start would recover all logs from their first segment.
        let golden =
            include_str!("../../../../engine/tests/golden/data/directory-1/ringlog-checkpoint-topic-ids");
        let ids = BTreeMap::from([
            (
                "my-topic".to_owned(),
                Uuid::from_u128(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4),
            ),
            ("orders".to_owned(), Uuid::from_u128(5)),
        ]);
        let temp = tempfile::tempdir().unwrap();
        let mut directory = Directory::new(DataDirectory::open(temp.path()).unwrap());
        directory.write_topic_ids(ids.clone()).unwrap();
        assert_eq!(
            std::fs::read_to_string(temp.path().join(TOPIC_IDS)).unwrap(),
            golden
        );
        std::fs::write(temp.path().join(TOPIC_IDS), golden).unwrap();
        assert_eq!(read_topic_ids(temp.path()), ids);
    }
}
