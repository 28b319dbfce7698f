//! The part of a journal's replay for which the disk had no space at the start.
//!
//! The broker starts all the same, so that topics can be deleted. The partitions whose segments lack records stay closed,
//! and the journals stay on the disk. [`engine::journal::resume`] has the rules for the time until the replay is complete.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use engine::journal::{JournalError, Owner, Replayed, resume};
use types::TopicIdPartition;

/// The state of one log directory, shared by all threads.
#[derive(Debug, Default)]
pub struct PendingReplay {
    is_pending: AtomicBool,
    /// Never locked during I/O, because the shards read it.
    waiting: Mutex<BTreeMap<TopicIdPartition, Owner>>,
    /// Held by a helper thread while it writes to the directories of waiting partitions.
    running: Mutex<()>,
}

impl PendingReplay {
    /// Call it before the shards start.
    pub(super) fn begin(&self, waiting: BTreeMap<TopicIdPartition, Owner>) {
        *lock(&self.waiting) = waiting;
        self.is_pending.store(true, Ordering::Release);
    }

    /// Whether the journals of the last run are still valid.
    pub fn is_pending(&self) -> bool {
        self.is_pending.load(Ordering::Acquire)
    }

    /// Whether the segments of this partition lack acknowledged records.
    pub fn has(&self, key: &TopicIdPartition) -> bool {
        self.is_pending() && lock(&self.waiting).contains_key(key)
    }

    /// Gives up the records of partitions that are about to be deleted. Blocks while a replay runs: it would create their
    /// directories again, or write into those of a new topic with the same name.
    pub fn forget(&self, keys: &[TopicIdPartition]) {
        let _not_running = lock(&self.running);
        let mut waiting = lock(&self.waiting);
        for key in keys {
            waiting.remove(key);
        }
    }

    /// Replays as many waiting partitions as fit. Blocking.
    pub(super) fn resume(&self, log_dir: &Path) -> Result<Replayed, JournalError> {
        let _running = lock(&self.running);
        let replayed = resume(log_dir, |key| lock(&self.waiting).get(&key).cloned());
        match &replayed {
            Ok(_) => {
                lock(&self.waiting).clear();
                self.is_pending.store(false, Ordering::Release);
            }
            Err(JournalError::NoRoom(part)) => {
                lock(&self.waiting).retain(|key, _| part.waiting.contains(key))
            }
            Err(_) => {}
        }
        replayed
    }
}

/// A poisoned lock is usable: a replay may be interrupted at any point.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
