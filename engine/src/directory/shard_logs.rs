//! Hands out the logs of one shard in one log directory, and ties them to the directory's journal.

use std::cell::{Cell, OnceCell};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use reactor::sync::{Budget, lock};
use thiserror::Error;
use types::{Offset, TopicIdPartition, TopicPartition};
use uuid::Uuid;

use super::data_directory::{DirectoryError, PartitionCheckpoint};
use super::dir_name::DirName;
use super::log_directory::LogDirectory;
use super::partition_dir;
use crate::cache::RecordCache;
use crate::journal::{Journal, JournalConfig, JournalError, JournalMetrics, files};
use crate::log::{Log, LogConfig};
use crate::recovery::{OpenState, RecoveryReport};
use crate::segment::{OpenError, is_disk_failure};

/// How long a move waits for the journal that it leaves. Requests to the partition wait meanwhile. A guess.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// One shard's access to a [`LogDirectory`]. Not `Send`. All shards of a directory must have the same [`JournalConfig`].
pub struct ShardLogs {
    directory: Arc<LogDirectory>,
    config: JournalConfig,
    cache: RecordCache,
    journal: OnceCell<Journal>,
    /// One unit: the right to open or close the journal.
    opening: Budget,
    /// A log has asked for the journal in vain.
    was_missed: Cell<bool>,
    is_closed: Cell<bool>,
    /// The error of the disk that kept the journal from opening.
    failure: OnceCell<String>,
}

/// Why a log could not be opened.
#[derive(Debug, Error)]
pub enum OpenLogError {
    #[error("partition.metadata: {0}")]
    Metadata(#[from] io::Error),
    #[error(transparent)]
    Log(#[from] OpenError),
}

impl ShardLogs {
    /// `cache` keeps the shard's recent records for readers.
    pub fn new(directory: Arc<LogDirectory>, mut config: JournalConfig, cache: RecordCache) -> ShardLogs {
        config
            .external_dir
            .take_if(|_| directory.has_read_only_journal_disk());
        ShardLogs {
            directory,
            config,
            cache,
            journal: OnceCell::new(),
            opening: Budget::new(1),
            was_missed: Cell::new(false),
            is_closed: Cell::new(false),
            failure: OnceCell::new(),
        }
    }

    /// Opens the log of a partition, and recovers or creates it. `state` is how its last opening ended, or the last run.
    #[reactor::boxed(?Send)]
    pub async fn open(
        &self,
        partition: &TopicPartition,
        topic_id: Uuid,
        config: Rc<LogConfig>,
        state: OpenState,
    ) -> Result<(Log, RecoveryReport), OpenLogError> {
        self.open_journal().await;
        let dir = self.directory.path().join(partition.to_string());
        let own = dir.clone();
        reactor::background_disk(move || partition_dir::claim(&own, topic_id)).await?;
        Ok(Log::open(&dir, config, state, self.journal.get()).await?)
    }

    /// Joins the directory's journal, and opens it if no shard has. That fails if the disk is too full or descriptors are short. Logs
    /// opened then sync their own segments, so that consumers can still read.
    #[reactor::boxed(?Send)]
    pub async fn open_journal(&self) {
        if self.journal.get().is_some() {
            return;
        }
        if self.directory.pending_replay().is_pending() {
            return self.was_missed.set(true); // its files have records of the last run
        }
        let _alone = self.opening.reserve(1).await;
        // A journal that opened after the close would stay open.
        if self.journal.get().is_some() || self.is_closed.get() {
            return;
        }
        match self.directory.ring(&self.config).await {
            Ok(ring) => drop(Journal::join(&ring, self.cache.clone()).map(|joined| self.journal.set(joined))),
            Err(error) if is_of_disk(&error) => drop(self.failure.set(error.to_string())),
            Err(error) if !self.was_missed.replace(true) => {
                let dir = self.directory.path().display();
                tracing::warn!(%dir, %error, "cannot open a journal: logs are synced one by one");
            }
            Err(_) => {}
        }
    }

    /// Whether [`ShardLogs::open_journal`] has work to do.
    pub fn can_open_journal(&self) -> bool {
        self.journal.get().is_none() && self.opening.available() > 0
    }

    /// Whether logs were opened without the journal.
    pub fn has_missed_journal(&self) -> bool {
        self.was_missed.get()
    }

    /// Gives the journal to a log that was opened without it, if there is one by now.
    pub fn attach(&self, log: &Log) {
        if let Some(journal) = self.journal.get().filter(|_| self.was_missed.get()) {
            log.attach_journal(journal);
        }
    }

    /// Erases the records in the journals that a crash has left. A replay only invalidates their frames, so that the start stays fast. The
    /// journal that stays erases them once it is open, but no log may ever open it. One shard calls this, after the whole replay.
    #[reactor::boxed(?Send)]
    pub async fn erase_old_journals(&self) {
        let (path, config) = (self.directory.path().to_owned(), self.config.clone());
        let has_journal = reactor::background(move || {
            if let Err(error) = files::remove_surplus(&path, &config) {
                tracing::warn!(%error, "cannot remove journals that are no longer used");
            }
            reactor::disk::exists(&files::ring_dir(&path))
        });
        if has_journal.await {
            self.open_journal().await;
        }
    }

    /// Why the journal has failed, if it has. The whole directory is then unusable.
    pub fn fault(&self) -> Option<String> {
        let of_journal = || self.journal.get()?.fault();
        self.failure.get().cloned().or_else(of_journal)
    }

    /// Stops the journal, because its directory has failed elsewhere.
    pub fn fail(&self, reason: &str) {
        self.journal.get().inspect(|journal| journal.fail(reason));
    }

    /// Invalidates the journal's entries of a closed log that moves to another directory. `end` is the end of that log.
    #[reactor::boxed(?Send)]
    pub async fn release(&self, key: TopicIdPartition, end: Offset) {
        let Some(journal) = self.journal.get() else { return };
        // A move is the way out of a full or failing disk, so it goes on in any case. A replay skips the entries, unless the
        // log was truncated to exactly their offset and has no later epoch.
        let _released_or_not = reactor::timeout(RELEASE_TIMEOUT, journal.release(key, end)).await;
    }

    /// Makes the journal sync segments soon.
    pub fn request_checkpoint(&self) {
        self.journal.get().inspect(|journal| journal.request_checkpoint());
    }

    /// Syncs the segments of all logs that have entries in the journal.
    pub async fn checkpoint(&self) {
        if let Some(journal) = self.journal.get() {
            journal.checkpoint().await;
        }
    }

    /// The clean stop: closes the shard's logs and leaves the journal. `logs` must be all that are open. The last of the
    /// [shards](JournalConfig::shard_count) writes the checkpoints and [closes](LogDirectory::close) the directory. After an error, the next
    /// start recovers as after a crash. The directory stays locked until its last handle is dropped.
    pub async fn stop(self, logs: &[Log]) -> Result<(), DirectoryError> {
        let mut closed = Vec::new();
        for log in logs {
            log.close().await?;
            if let DirName::Partition(partition) = DirName::parse(&log.partition()) {
                closed.push(PartitionCheckpoint::of(partition, log));
            }
        }
        self.close().await?;
        let all = {
            let mut stopped = lock(&self.directory.stopped);
            stopped.push(closed);
            (stopped.len() == self.config.shard_count).then(|| stopped.concat())
        };
        let (Some(all), directory) = (all, self.directory) else {
            return Ok(());
        };
        reactor::background(move || directory.close_after(all)).await
    }

    /// Leaves the journal. Call it after closing the shard's logs. When all shards have succeeded, the next start has nothing to replay.
    #[reactor::boxed(?Send)]
    pub async fn close(&self) -> Result<(), JournalError> {
        let _alone = self.opening.reserve(1).await;
        self.is_closed.set(true);
        match self.journal.get() {
            Some(journal) => journal.close().await,
            None => Ok(()),
        }
    }

    /// `None` until the journal is opened.
    pub fn metrics(&self) -> Option<JournalMetrics> {
        self.journal.get().map(Journal::metrics)
    }
}

/// Whether the directory must go offline. Includes a journal with a damaged format: its records may be acknowledged.
fn is_of_disk(error: &JournalError) -> bool {
    match error {
        JournalError::Io { source, .. } => is_disk_failure(source),
        JournalError::NoRoom(_) => false,
        JournalError::Format { .. }
        | JournalError::NotReplayed { .. }
        | JournalError::Unavailable { .. }
        | JournalError::Partition(_) => true,
    }
}
