//! The state that all remote reads of one shard share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::cache::ReaderId;
use reactor::Instant;
use reactor::sync::{Budget, Notify, Reservation};
use types::TopicIdPartition;

use super::blocks::{Blocks, Need};
use super::buffer::Room;
use super::counters::add;
use super::loan::Loans;
use super::segments::Segments;
use super::{FetchQuota, ReadCounters, RemoteReadError};

/// Downloads of one shard at a time. Each takes a connection. With chunks of 1 MiB and 50 ms, that is more than 1 GB/s.
const DOWNLOADS_MAX: usize = 64;
/// Blocks, manifests and indexes that nobody has used for this time leave the memory.
const UNUSED_AFTER: Duration = Duration::from_secs(30);
const TIDY_EVERY: Duration = Duration::from_secs(1);
/// A waiter for memory also looks without a reason, because leases end and connections close silently.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// An outage is logged once in this time, and so is each damaged or lost object, up to [`LOGGED_MAX`] of them.
const LOG_EVERY: Duration = Duration::from_secs(60);
const LOGGED_MAX: usize = 16;

/// Reads uploaded records for one shard. Without reads it has no task and takes no memory.
pub struct Reader {
    pub(super) segments: Segments,
    pub(super) blocks: RefCell<Blocks>,
    pub(super) loans: Loans,
    pub(super) counters: Arc<ReadCounters>,
    /// Notified when a block may have become evictable.
    pub(super) claims_changed: Notify,
    pub(super) bytes_per_second: Cell<Option<u64>>,
    quota: Arc<FetchQuota>,
    downloads: Budget,
    /// Queues, of one place each: for memory, and for the quota.
    memory_turn: Budget,
    quota_turn: Budget,
    is_tidying: Cell<bool>,
    /// The objects that were logged since this time. `None` stands for an outage.
    logged: RefCell<(Instant, BTreeSet<Option<String>>)>,
}

impl Reader {
    /// `memory_bytes` covers everything: five eighths for blocks, a quarter for blocks that only responses keep, and an eighth for
    /// manifests, pages and indexes.
    pub fn new(memory_bytes: usize, counters: Arc<ReadCounters>, quota: Arc<FetchQuota>) -> Reader {
        Reader {
            segments: Segments::new(memory_bytes / 8),
            blocks: RefCell::new(Blocks::new(memory_bytes / 8 * 5, counters.clone())),
            loans: Loans::new(memory_bytes / 4),
            counters,
            claims_changed: Notify::new(),
            bytes_per_second: Cell::new(None),
            quota,
            downloads: Budget::new(DOWNLOADS_MAX),
            memory_turn: Budget::new(1),
            quota_turn: Budget::new(1),
            is_tidying: Cell::new(false),
            logged: RefCell::default(),
        }
    }

    /// Sets the fetch quota of the whole broker. `None`: no limit.
    pub fn set_quota(&self, bytes_per_second: Option<u64>) {
        self.bytes_per_second.set(bytes_per_second);
    }

    /// The consumer reads the local log of the partition. Without this call, its last block would keep others waiting for seconds.
    pub fn leave(&self, partition: TopicIdPartition, consumer: &ReaderId) {
        if self.blocks.borrow_mut().remove_cursor(partition, consumer) {
            self.claims_changed.notify_waiters();
        }
    }

    /// Memory for read-ahead, if nobody waits for any.
    pub(super) fn spare_memory(&self, bytes: usize) -> Option<Room> {
        let _turn = self.memory_turn.try_reserve(1)?;
        self.blocks
            .borrow_mut()
            .make_room(reactor::now(), bytes, Need::ReadAhead)
    }

    /// Waits for memory, in the order of the calls. `None`: it is no longer needed.
    pub(super) async fn memory(
        &self,
        bytes: usize,
        need: Need<'_>,
        is_needed: impl Fn() -> bool,
    ) -> Option<Room> {
        let mut is_queued = self.memory_turn.available() == 0;
        let _turn = self.memory_turn.reserve(1).await;
        loop {
            let changed = self.claims_changed.notified();
            if !is_needed() {
                return None;
            }
            let memory = self.blocks.borrow_mut().make_room(reactor::now(), bytes, need);
            if memory.is_some() {
                add(&self.counters.queued_count, is_queued.into());
                return memory;
            }
            is_queued = true;
            let _changed_or_late = reactor::timeout(LOOK_EVERY, changed).await;
        }
    }

    /// Waits until the fetch quota allows a download of `bytes`.
    pub(super) async fn pass_quota(&self, bytes: usize) {
        if self.bytes_per_second.get().is_none() {
            return;
        }
        let _turn = self.quota_turn.reserve(1).await;
        let mut is_throttled = false;
        while let Some(limit) = self.bytes_per_second.get()
            && let Err(wait) = self.quota.admit(reactor::now(), bytes, limit)
        {
            is_throttled = true;
            reactor::sleep(wait.min(TIDY_EVERY)).await;
        }
        add(&self.counters.throttled_count, is_throttled.into());
    }

    /// Waits until another download may begin.
    pub(super) async fn download_turn(&self) -> Reservation {
        self.downloads.reserve(1).await
    }

    /// Counts a failure, and logs it unless a recent line has told the same.
    pub(super) fn report(&self, error: &RemoteReadError) {
        add(&self.counters.error_count, 1);
        let (now, (since, logged)) = (reactor::now(), &mut *self.logged.borrow_mut());
        if logged.is_empty() || now.saturating_since(*since) >= LOG_EVERY {
            (*since, *logged) = (now, BTreeSet::new());
        }
        if logged.len() >= LOGGED_MAX || !logged.insert(error.faulty_key().map(str::to_owned)) {
            return;
        }
        match error.is_temporary() {
            true => tracing::warn!(%error, "cannot read remote records at the moment"),
            false => tracing::error!(%error, "cannot read remote records"),
        }
    }

    /// Makes sure that a task returns the memory when the reads have ended.
    pub(super) fn tidy_later(self: &Rc<Reader>) {
        if self.is_tidying.replace(true) {
            return;
        }
        let reader = self.clone();
        let until_empty = async move {
            while reader.is_tidying.get() {
                reactor::sleep(TIDY_EVERY).await;
                reader.tidy(reactor::now());
            }
        };
        reactor::spawn(until_empty).detach();
    }

    fn tidy(&self, now: Instant) {
        let is_unused = |used_at| now.saturating_since(used_at) >= UNUSED_AFTER;
        let mut blocks = self.blocks.borrow_mut();
        blocks.remove_unused(now, is_unused);
        blocks.wake_for_retries(now);
        self.segments.remove_unused(is_unused);
        self.is_tidying
            .set(!blocks.is_empty() || !self.segments.is_empty());
    }
}
