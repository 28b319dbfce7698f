//! The part of a journal's replay for which the disk had no space at the start.
//!
//! The broker starts all the same, so that topics can be deleted. The partitions whose segments lack records stay closed,
//! and the journals stay on the disk. [`crate::recovery::resume`] has the rules for the time until the replay is complete.

use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use reactor::sync::lock;
use types::{Offset, TopicIdPartition};

use super::log_directory::LogDirectory;
use crate::journal::{JournalError, Replayed};
use crate::recovery::{Owner, Owners, resume};

/// The state of one log directory, shared by all threads. A poisoned lock is usable: a replay may be interrupted at any point.
#[derive(Debug)]
pub struct PendingReplay {
    is_pending: AtomicBool,
    /// Never locked during I/O, because the shards read it.
    waiting: Mutex<BTreeMap<TopicIdPartition, Owner>>,
    /// Held by a helper thread while it writes to the directories of waiting partitions.
    running: Mutex<()>,
    /// Recovery points of waiting partitions that turned out to lack durable records. The shards still have the old ones.
    raised: Mutex<BTreeMap<TopicIdPartition, Offset>>,
    has_lost_frames: AtomicBool,
}

impl PendingReplay {
    /// Nothing is pending.
    #[allow(clippy::new_without_default)] // why: only a constant can serve a directory that was never opened
    pub const fn new() -> PendingReplay {
        PendingReplay {
            is_pending: AtomicBool::new(false),
            waiting: Mutex::new(BTreeMap::new()),
            running: Mutex::new(()),
            raised: Mutex::new(BTreeMap::new()),
            has_lost_frames: AtomicBool::new(false),
        }
    }

    /// Call it before the shards start.
    pub(super) fn begin(&self, waiting: BTreeMap<TopicIdPartition, Owner>) {
        *lock(&self.waiting) = waiting;
        self.is_pending.store(true, Ordering::Release);
    }

    pub fn waiting_count(&self) -> usize {
        lock(&self.waiting).len()
    }

    /// Records the result of a replay, complete or not.
    pub(super) fn note(&self, replayed: &Result<Replayed, JournalError>) {
        let done = match replayed {
            Ok(done) => done,
            Err(JournalError::NoRoom(done)) => done,
            Err(_) => return,
        };
        self.has_lost_frames
            .fetch_or(done.frames_lost > 0, Ordering::AcqRel);
        if replayed.is_ok() {
            lock(&self.waiting).clear();
            self.is_pending.store(false, Ordering::Release);
        }
    }

    /// Whether frames of the last run's journals were durable and could not be read. Any log of the directory may then lack
    /// its last records.
    pub fn has_lost_frames(&self) -> bool {
        self.has_lost_frames.load(Ordering::Acquire)
    }

    /// The recovery point of a partition whose delayed replay has found a loss. Only the first opening of its log gets it.
    pub fn take_recovery_point(&self, key: &TopicIdPartition) -> Option<Offset> {
        lock(&self.raised).remove(key)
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
}

impl LogDirectory {
    /// Replays as many waiting partitions as fit. Blocking.
    pub fn resume_replay(&self) -> Result<Replayed, JournalError> {
        let pending = self.pending_replay();
        let _running = lock(&pending.running);
        let replayed = resume(self.journal_paths(), Waiting(self));
        if let Err(JournalError::NoRoom(part)) = &replayed {
            lock(&pending.waiting).retain(|key, _| part.waiting.contains(key));
        }
        pending.note(&replayed);
        replayed
    }
}

/// The partitions of a directory that wait for the replay.
struct Waiting<'d>(&'d LogDirectory);

impl Owners for Waiting<'_> {
    fn owner(&self, key: TopicIdPartition) -> Option<Owner> {
        lock(&self.0.pending_replay().waiting).get(&key).cloned()
    }

    fn store_recovery_point(&self, key: TopicIdPartition, offset: Offset) -> io::Result<()> {
        lock(&self.0.pending_replay().raised).insert(key, offset);
        let store = |owner: Owner| self.0.files().store_recovery_point(&owner.topic, key, offset);
        self.owner(key).map_or(Ok(()), store)
    }
}
