//! The open log directories, as the main thread uses them.

use std::rc::Rc;
use std::sync::Arc;

use engine::LogDirectory;
use engine::directory::{DirectoryError as EngineError, LogsAtClose};
use types::{BrokerEpoch, DirectoryId};

use super::error::DirectoryError;
use super::first_start;
use super::set::{DirIndex, LogDir, LogDirs};

/// A directory that the next start has to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unclean {
    pub dir: DirIndex,
    /// The journal has records that a segment lacks.
    pub needs_journal: bool,
}

impl Unclean {
    fn logs(&self) -> LogsAtClose {
        match self.needs_journal {
            true => LogsAtClose::NeedJournal,
            false => LogsAtClose::Unrecovered,
        }
    }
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

    /// Closes the directories when the shards have ended. `checkpoints` is the result of writing the last ones.
    ///
    /// One failed disk does not cost the others their clean stop. A reused segment that is left is the worst error, because the exit code 0
    /// promises that Kafka or an earlier release can take the directories.
    pub fn close(
        &self,
        epoch: BrokerEpoch,
        unclean: &[Unclean],
        checkpoints: Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let best = match checkpoints {
            Ok(()) => LogsAtClose::Clean,
            Err(_) => LogsAtClose::NeedJournal,
        };
        let (mut reuse, mut written) = (Ok(()), checkpoints);
        for (index, dir) in self.set().iter() {
            let of_directory = unclean.iter().filter(|unclean| unclean.dir == index);
            match close(dir, of_directory.map(Unclean::logs).fold(best, Ord::max), epoch) {
                Err(error @ EngineError::ReusedSegmentLeft { .. }) => reuse = reuse.and(Err(error.into())),
                closed => written = written.and(closed.map_err(Into::into)),
            }
        }
        reuse.and(written)
    }
}

fn close(dir: &LogDir, logs: LogsAtClose, epoch: BrokerEpoch) -> Result<(), EngineError> {
    let Some(directory) = dir.directory() else {
        return Ok(());
    };
    let Some(why) = dir.failure() else {
        return directory.close(logs, epoch);
    };
    // After a failure of the disk, nothing is written to it.
    match directory.files().reusing_partitions() {
        Ok(left) if !left.is_empty() => Err(EngineError::ReusedSegmentLeft {
            dir: dir.path().to_owned(),
            why: why.to_owned(),
        }),
        _ => Ok(()),
    }
}
