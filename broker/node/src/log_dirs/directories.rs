//! The open log directories, as the main thread uses them.

use std::rc::Rc;
use std::sync::Arc;

use engine::LogDirectory;
use types::{BrokerEpoch, DirectoryId};

use super::error::DirectoryError;
use super::first_start;
use super::set::{DirIndex, LogDirs};

/// A directory that the next start has to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unclean {
    pub dir: DirIndex,
    /// The journal has records that a segment lacks.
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
    pub(super) fn online(&self) -> impl Iterator<Item = (DirIndex, Arc<LogDirectory>)> {
        self.shared
            .set
            .online()
            .filter_map(|(index, dir)| Some((index, dir.directory()?.clone())))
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
        self.online().all(|(_, directory)| directory.files().was_clean())
    }

    /// The broker epochs in which the directories were left clean, as far as their marks name one.
    pub fn clean_epochs(&self) -> Vec<BrokerEpoch> {
        let epochs = self
            .online()
            .filter_map(|(_, directory)| directory.files().last_broker_epoch());
        epochs.map(BrokerEpoch).collect()
    }

    /// Cuts the reused segments of the logs that were not closed in this run. Call it when the shards have ended. Fails if one
    /// is left: the exit code 0 promises that Kafka or an earlier release can take the directories.
    pub fn end_reuse(&self, unclean: &[Unclean]) -> Result<(), DirectoryError> {
        let mut first_error = Ok(());
        for (index, dir) in self.set().iter() {
            let Some(directory) = dir.directory() else {
                continue;
            };
            let (external_root, directory) = (directory.journal_paths().external_root, directory.files());
            let is_clean = !unclean.iter().any(|unclean| unclean.dir == index) && !dir.replay().is_pending();
            let why = match dir.failure() {
                // After a failure of the disk, nothing is written to it.
                Some(why) => {
                    let has_reused = directory.reusing_partitions().is_ok_and(|left| !left.is_empty());
                    has_reused.then(|| why.to_owned())
                }
                None if is_clean => None,
                None => directory
                    .end_reuse(external_root)
                    .err()
                    .map(|error| error.to_string()),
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
            if !of_directory.any(|unclean| unclean.needs_journal) {
                directory.remove_journal();
            }
            if is_clean {
                directory.files().mark_clean(epoch.0)?;
            }
        }
        Ok(())
    }
}
