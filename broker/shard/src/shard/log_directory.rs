//! A shard's logs in one log directory, and the broker's view of that directory's health.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::ShardLogs;
use engine::cache::RecordCache;
use engine::journal::JournalConfig;
use engine::segment::ReuseSpace;
use node::Node;
use node::log_dirs::{DirIndex, LogDirs};

use super::Shard;

/// The erasure of old journals leaves the disk to the start. Also the pause while a replay waits for space.
const ERASURE_PAUSE: Duration = Duration::from_secs(5);

pub struct ShardDirectory {
    index: DirIndex,
    dirs: Arc<LogDirs>,
    /// `None`: the directory was offline at the start.
    logs: Option<ShardLogs>,
    /// A new partition has asked for the journal.
    was_claimed: Cell<bool>,
}

impl ShardDirectory {
    pub fn new(node: &Node, index: DirIndex, shard_count: usize, cache: RecordCache) -> ShardDirectory {
        let dir = node.log_dirs.get(index);
        let limits = &node.config.journal;
        let config = JournalConfig {
            shard_count,
            external_dir: limits.dir.clone(),
            file_bytes: limits.file_bytes,
            files_max: limits.file_count as usize,
            writes_in_flight_max: limits.inflight_write_count as usize,
            write_interval_us: node.withheld_cpu.write_interval_us(),
            unwritten_bytes_max: node.memory.unwritten_bytes,
            kept_bytes_max: node.memory.kept_tail_bytes,
            reuse: ReuseSpace::new(limits.reuse_bytes).counted_in(dir.reusable_bytes().clone()),
            checkpoints_done: node.log_dirs.checkpoint_counter(),
            ..JournalConfig::default()
        };
        ShardDirectory {
            index,
            dirs: node.log_dirs.clone(),
            logs: dir
                .directory()
                .map(|directory| ShardLogs::new(directory.clone(), config, cache)),
            was_claimed: Cell::new(false),
        }
    }

    pub fn index(&self) -> DirIndex {
        self.index
    }

    pub fn logs(&self) -> Option<&ShardLogs> {
        self.logs.as_ref()
    }

    /// Whether the caller should open the journal for the first partition of this directory. Only one caller gets `true`.
    pub fn claim_first_opening(&self) -> bool {
        self.can_open_journal() && !self.was_claimed.replace(true)
    }

    /// Whether to try the journal again, for logs that were opened without it.
    pub fn lacks_journal(&self) -> bool {
        self.logs().is_some_and(ShardLogs::has_missed_journal) && self.can_open_journal()
    }

    fn can_open_journal(&self) -> bool {
        let dir = self.dirs.get(self.index);
        self.logs().is_some_and(ShardLogs::can_open_journal) && dir.is_online() && !dir.is_full()
    }

    /// If the journal has failed, takes the directory offline. If the directory has failed, stops the journal.
    pub fn look(&self) {
        let (Some(logs), dir) = (self.logs(), self.dirs.get(self.index)) else {
            return;
        };
        if let Some(fault) = logs.fault() {
            dir.fail(&fault);
        } else if let Some(why) = dir.failure() {
            logs.fail(why);
        }
    }

    /// Leaves the journal after the logs have closed. Returns whether this succeeded.
    pub async fn close(&self) -> bool {
        let Some(logs) = self.logs() else { return true };
        let closed = logs.close().await;
        closed
            .inspect_err(|error| tracing::error!(%error, "cannot close a journal"))
            .is_ok()
    }
}

/// For a task of its own, because filling a journal's file takes a while.
pub(super) async fn open_journal(shard: Rc<Shard>, index: DirIndex) {
    let directory = shard.directory(index);
    if let Some(logs) = directory.logs().filter(|_| !shard.partitions.is_stopping()) {
        logs.open_journal().await;
        directory.look();
    }
}

/// Removes the records from the journals that a crash has left in one directory.
pub(super) async fn erase_old_journals(shard: Rc<Shard>, index: DirIndex) {
    let dir = shard.node.log_dirs.get(index);
    reactor::sleep(ERASURE_PAUSE).await;
    while dir.replay().is_pending() {
        reactor::sleep(ERASURE_PAUSE).await;
    }
    if let Some(logs) = shard.directory(index).logs()
        && dir.is_online()
        && !shard.partitions.is_stopping()
    {
        logs.erase_old_journals().await;
    }
}
