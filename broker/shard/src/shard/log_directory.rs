//! A shard's state for one log directory: its own journal there.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use engine::journal::{Journal, JournalConfig, JournalError, JournalMetrics};
use engine::log::{Log, is_disk_failure};
use node::log_dirs::{DirIndex, LogDirs, reserved_bytes};
use reactor::sync::Notify;
use types::{Offset, TopicIdPartition};

/// How long a move waits for the journal that it leaves. Requests to the partition wait meanwhile. A guess.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// See the module's documentation.
pub struct LogDirectory {
    index: DirIndex,
    dirs: Arc<LogDirs>,
    shard: u32,
    shard_count: usize,
    config: JournalConfig,
    journal: RefCell<Option<Journal>>,
    is_opening: Cell<bool>,
    /// A log has asked for the journal in vain.
    was_missed: Cell<bool>,
    /// A new partition has asked for the journal.
    was_claimed: Cell<bool>,
    opened: Notify,
}

impl LogDirectory {
    pub fn new(
        index: DirIndex,
        dirs: Arc<LogDirs>,
        shard: usize,
        shard_count: usize,
        mut config: JournalConfig,
    ) -> LogDirectory {
        config.checkpoints_done = dirs.checkpoint_counter();
        config.reuse = config.reuse.counted_in(dirs.get(index).reusable_bytes().clone());
        LogDirectory {
            index,
            dirs,
            shard: u32::try_from(shard).unwrap_or(u32::MAX),
            shard_count,
            config,
            journal: RefCell::new(None),
            is_opening: Cell::new(false),
            was_missed: Cell::new(false),
            was_claimed: Cell::new(false),
            opened: Notify::new(),
        }
    }

    /// The journal, opened at its first use. `None` if the disk is too full or descriptors are short. Logs
    /// opened then sync their own segments, so that consumers can still read. Also `None` if the directory
    /// has just failed, which the caller notices anyway.
    pub async fn journal(&self) -> Option<Journal> {
        if self.dirs.get(self.index).replay().is_pending() {
            self.was_missed.set(true);
            return None; // its files have records of the last run
        }
        loop {
            let opened = self.opened.notified();
            if let Some(journal) = &*self.journal.borrow() {
                return Some(journal.clone());
            }
            if !self.is_opening.replace(true) {
                break;
            }
            opened.await;
        }
        let path: PathBuf = self.dirs.get(self.index).path().to_owned();
        let config = self.fitted_config().await;
        let journal = match Journal::open(&path, self.shard, config).await {
            Ok(journal) => Some(journal),
            Err(error) if !is_of_disk(&error) => {
                if !self.was_missed.replace(true) {
                    tracing::warn!(dir = %path.display(), %error, "cannot open a journal: logs are synced one by one");
                }
                None
            }
            Err(error) => {
                self.dirs.get(self.index).fail(&error);
                None
            }
        };
        self.journal.borrow_mut().clone_from(&journal);
        self.is_opening.set(false);
        self.opened.notify_waiters();
        journal
    }

    /// The configuration for the size of this disk. During a start, the disk may not have been measured yet.
    async fn fitted_config(&self) -> JournalConfig {
        let dir = self.dirs.get(self.index);
        let mut space = dir.space();
        if space.is_none() {
            let path = dir.path().to_owned();
            space = reactor::background(move || reactor::disk::space(&path))
                .await
                .ok();
        }
        let disk_bytes = space
            .filter(|space| space.total > 0)
            .map_or(u64::MAX, |space| space.total);
        let mut config = self.config.clone();
        config.reserved_bytes = reserved_bytes(disk_bytes, self.shard_count);
        config.fit_to_disk(disk_bytes, self.shard_count);
        config
    }

    /// Whether the caller should open the journal for the first partition of this directory. Only one caller gets `true`.
    pub fn claim_first_opening(&self) -> bool {
        self.can_open_journal() && !self.was_claimed.replace(true)
    }

    /// Whether to call [`LogDirectory::journal`] again, for logs that were opened without one.
    pub fn lacks_journal(&self) -> bool {
        self.was_missed.get() && self.can_open_journal()
    }

    fn can_open_journal(&self) -> bool {
        let dir = self.dirs.get(self.index);
        !self.is_opening.get() && self.journal.borrow().is_none() && dir.is_online() && !dir.is_full()
    }

    /// Gives the journal to a log that was opened without it, if there is one by now.
    pub fn attach(&self, log: &Log) {
        if self.was_missed.get()
            && let Some(journal) = &*self.journal.borrow()
        {
            log.attach_journal(journal);
        }
    }

    /// If the journal has failed, takes the directory offline. If the directory has failed, stops the
    /// journal.
    pub fn look(&self) {
        let Some(journal) = self.journal.borrow().clone() else {
            return;
        };
        let dir = self.dirs.get(self.index);
        if let Some(fault) = journal.fault() {
            dir.fail(&fault);
        } else if let Some(why) = dir.failure() {
            journal.fail(why);
        }
    }

    /// Invalidates the journal's entries of a closed log that moves to another directory.
    pub async fn release(&self, key: TopicIdPartition, end: Offset) {
        let Some(journal) = self.journal.borrow().clone() else {
            return;
        };
        // A move is the way out of a full or failing disk, so it goes on in any case. A replay skips the entries, unless the
        // log was truncated to exactly their offset and has no later epoch.
        let _released_or_not = reactor::timeout(RELEASE_TIMEOUT, journal.release(key, end)).await;
    }

    /// Makes the journal sync segments soon.
    pub fn request_checkpoint(&self) {
        if let Some(journal) = &*self.journal.borrow() {
            journal.request_checkpoint();
        }
    }

    /// Syncs the logs that the journal has on its list.
    pub async fn checkpoint(&self) {
        let journal = self.journal.borrow().clone();
        if let Some(journal) = journal {
            journal.checkpoint().await;
        }
    }

    /// Closes the journal after the logs, so that the next start has nothing to replay. Returns whether this
    /// succeeded.
    pub async fn close(&self) -> bool {
        while self.is_opening.get() {
            self.opened.notified().await;
        }
        let journal = self.journal.borrow().clone();
        let Some(journal) = journal else { return true };
        let closed = journal.close().await;
        if let Err(error) = &closed {
            tracing::error!(%error, "cannot close a journal");
        }
        closed.is_ok()
    }

    /// `None` until the journal is opened.
    pub fn metrics(&self) -> Option<JournalMetrics> {
        self.journal.borrow().as_ref().map(Journal::metrics)
    }

    pub fn index(&self) -> DirIndex {
        self.index
    }
}

/// Whether the directory must go offline. Includes a journal with a damaged format: its records may be
/// acknowledged.
fn is_of_disk(error: &JournalError) -> bool {
    match error {
        JournalError::Io { source, .. } => is_disk_failure(source),
        JournalError::NoRoom(_) => false,
        JournalError::Format { .. } | JournalError::NotReplayed { .. } | JournalError::Partition(_) => true,
    }
}
