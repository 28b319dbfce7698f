//! The reused segments of logs that are not open. Kafka and earlier releases would take their old bytes for records.

use std::path::Path;

use reactor::disk;

use super::data_directory::{DataDirectory, DirectoryError, io_error};
use crate::format::REUSED_SEGMENT;
use crate::journal::{JOURNAL_DIR, JournalPaths};
use crate::recovery::{Journaled, OpenState, end_reuse};
use crate::segment::forget_length;
use types::{TopicIdPartition, TopicPartition};

impl DataDirectory {
    /// The partitions that have the length of a reused segment.
    pub fn reusing_partitions(&self) -> Result<Vec<TopicPartition>, DirectoryError> {
        let mut partitions = self.partitions()?;
        partitions.retain(|partition| disk::exists(&self.partition_dir(partition).join(REUSED_SEGMENT)));
        Ok(partitions)
    }

    /// Cuts all reused segments to their own bytes, as a start would. Nothing may write to the directory meanwhile.
    /// `external_root` is the configured directory for journals on another disk.
    pub(super) fn end_reuse(&self, external_root: Option<&Path>) -> Result<(), DirectoryError> {
        let partitions = self.reusing_partitions()?;
        if partitions.is_empty() {
            return Ok(());
        }
        // A log that could not be closed or opened still has its receipts there.
        let mut journaled = Journaled::default();
        let paths = JournalPaths {
            log_dir: self.path(),
            external_root,
        };
        paths
            .external_dir()
            .and_then(|external_dir| journaled.add(self.path(), external_dir))
            .map_err(|error| io_error("read", &self.path().join(JOURNAL_DIR), error.into_told_io()))?;
        let ended = partitions.iter().map(|partition| {
            let topic_id = self.topic_id(partition)?;
            let key = topic_id.map(|topic_id| TopicIdPartition::new(topic_id, partition.partition));
            let start = OpenState {
                clean: false,
                ..self.open_state(partition)
            };
            let dir = self.partition_dir(partition);
            end_reuse(&dir, &start, journaled.receipts(key))
                .map_err(|error| io_error("cut the reused segment of", &dir, error))
        });
        // One failure must not leave the other segments as they are.
        ended.fold(Ok(()), Result::and)
    }

    /// Removes the lengths of reused segments after Kafka has used the directory. Kafka has recovered the logs without them.
    /// Does nothing if there is a journal, because Kafka does not start then.
    pub fn forget_reuse(&self) -> Result<(), DirectoryError> {
        if disk::exists(&self.path().join(JOURNAL_DIR)) {
            return Ok(());
        }
        self.reusing_partitions()?.iter().try_for_each(|partition| {
            let dir = self.partition_dir(partition);
            forget_length(&dir).map_err(|error| io_error("remove the stale length in", &dir, error))
        })
    }
}
