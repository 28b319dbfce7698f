//! The clean stop of a log directory: ends the reuse of segments, removes the journal, and writes the marker.

use std::collections::BTreeMap;

use reactor::disk;
use types::{BrokerEpoch, TopicPartition};

use super::data_directory::{DirectoryError, PartitionCheckpoint};
use super::files::clean_shutdown;
use super::log_directory::LogDirectory;
use crate::journal::{self, JOURNAL_DIR, JournalError};

/// The state in which a stop leaves the logs of a directory, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogsAtClose {
    /// All logs are closed, and their checkpoints are written.
    Clean,
    /// The segments have all records, but a log was not opened since a crash. The next start recovers it.
    Unrecovered,
    /// The journal may have records that a segment lacks.
    NeedJournal,
}

impl LogDirectory {
    /// The last write of a run. Call it when all shards have closed their logs. Afterwards Kafka and earlier releases can use the
    /// directory, unless it needs its journal.
    pub fn close(&self, logs: LogsAtClose, epoch: BrokerEpoch) -> Result<(), DirectoryError> {
        let logs = match self.pending_replay().is_pending() {
            true => LogsAtClose::NeedJournal,
            false => logs,
        };
        // This comes first, because the journal keeps Kafka from starting until it is removed.
        if logs != LogsAtClose::Clean {
            let ended = self.files().end_reuse(self.journal_paths().external_root);
            ended.map_err(|error| DirectoryError::ReusedSegmentLeft {
                dir: self.path().to_owned(),
                why: error.to_string(),
            })?;
        }
        if logs != LogsAtClose::NeedJournal {
            self.remove_journal();
        }
        if logs == LogsAtClose::Clean {
            clean_shutdown::mark(self.path(), epoch.0)?;
        }
        Ok(())
    }

    /// Writes the checkpoints of the logs that all shards have closed, and closes the directory. The other logs keep their state.
    pub(super) fn close_after(&self, closed: Vec<PartitionCheckpoint>) -> Result<(), DirectoryError> {
        let mut all = BTreeMap::from_iter(closed.into_iter().map(|one| (one.partition.clone(), one)));
        let (owners, mut topic_ids, mut logs) = (self.files().owners()?, BTreeMap::new(), LogsAtClose::Clean);
        for (key, owner) in owners {
            let partition = TopicPartition::new(&*owner.topic, key.partition);
            if !all.contains_key(&partition) {
                if !self.found_state(&partition, key.topic_id).clean {
                    logs = LogsAtClose::Unrecovered;
                }
                if self.files().has_checkpoint(&partition, key.topic_id) {
                    all.insert(partition.clone(), self.files().checkpoint(&partition));
                }
            }
            topic_ids.insert(owner.topic, key.topic_id);
        }
        let checkpoints = Vec::from_iter(all.into_values());
        self.files().write_checkpoints(&checkpoints)?;
        self.files().write_topic_ids(topic_ids)?;
        self.close(logs, BrokerEpoch::NONE)
    }

    /// Removes the journal after a stop that has closed all logs. Otherwise Kafka would take its directory for a damaged partition and
    /// not start, so nobody could return to Kafka. Creating a new journal costs the next start some ten milliseconds.
    fn remove_journal(&self) {
        let journals = self.path().join(JOURNAL_DIR);
        let removed = match journal::has_records_aside(self.path()) {
            Ok(true) => return,
            Ok(false) => self
                .journal_paths()
                .unlink()
                .map_err(JournalError::into_told_io)
                .and_then(|()| disk::remove_dir_all(&journals)),
            Err(error) => Err(error),
        };
        if let Err(error) = removed
            && error.kind() != std::io::ErrorKind::NotFound
        {
            tracing::warn!(path = %journals.display(), %error, "cannot delete journals that are no longer needed");
        }
    }
}
