//! Lets the logs of one shard and disk make fewer and larger syncs of their segments.
//!
//! A sync acknowledges some batches, and their producers send the next ones at once. If the next sync began at once too, it
//! would miss these, and each sync would cover half of what producers have in flight. So a log waits for them, but only
//! while syncs of other logs keep the disk busy. With four logs and batches of 64 KiB, that saves a quarter of the processor
//! time.

use std::cell::Cell;
use std::time::Duration;

use reactor::sync::Notify;
use reactor::{Instant, now};

use super::handle::Inner;
use super::state::State;

/// A sync of this many bytes gains nothing from more: the disk of docs/reference/performance.md is as fast with 320 KiB.
const GATHERED_BYTES_MAX: u64 = 512 << 10;
/// A log waits as long as the last sync took, but at most this time. A guess.
const WAIT_MAX: Duration = Duration::from_millis(5);
/// After two syncs at the same time, more are expected for this time. A guess.
const OVERLAP_REMEMBERED: Duration = Duration::from_millis(100);

/// The syncs with direct writes of all logs of one journal.
pub(crate) struct SegmentSyncs {
    running: Cell<usize>,
    last_took: Cell<Duration>,
    overlapped: Cell<Option<Instant>>,
    /// The last sync has ended, or a log has the batches that it waited for.
    changed: Notify,
}

/// A sync that counts as running until this is dropped.
pub(super) struct Running<'s> {
    syncs: &'s SegmentSyncs,
    began: Instant,
}

impl SegmentSyncs {
    pub(crate) fn new() -> SegmentSyncs {
        SegmentSyncs {
            running: Cell::default(),
            last_took: Cell::default(),
            overlapped: Cell::default(),
            changed: Notify::new(),
        }
    }

    pub(super) fn begin(&self) -> Running<'_> {
        let began = now();
        if self.running.replace(self.running.get() + 1) > 0 {
            self.overlapped.set(Some(began));
        }
        Running { syncs: self, began }
    }

    /// Whether several logs keep the disk busy.
    pub(crate) fn overlap(&self) -> bool {
        self.overlapped
            .get()
            .is_some_and(|at| now().saturating_since(at) < OVERLAP_REMEMBERED)
    }

    /// Waits until the next sync of `log` should begin.
    pub(super) async fn gather(&self, log: &Inner) {
        let should_wait = || self.running.get() > 0 && log.state.borrow().expects_batches();
        if !should_wait() {
            return;
        }
        let gathered = async {
            while should_wait() {
                self.changed.notified().await;
            }
        };
        let _or_too_late = reactor::timeout(self.last_took.get().min(WAIT_MAX), gathered).await;
    }
}

impl Running<'_> {
    pub(super) fn end(self) {
        self.syncs.last_took.set(now().saturating_since(self.began));
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if self.syncs.running.replace(self.syncs.running.get() - 1) == 1 {
            self.syncs.changed.notify_waiters();
        }
    }
}

impl State {
    /// Whether producers have fewer bytes in flight than at the last write. A follower gets nothing more before its sync.
    fn expects_batches(&self) -> bool {
        let tail = &self.active.tail;
        self.is_led && tail.unwritten_bytes() < tail.backlog_bytes().min(GATHERED_BYTES_MAX)
    }

    /// Ends the wait in [`SegmentSyncs::gather`] if the expected batches have arrived.
    pub(super) fn wake_gathering_sync(&self) {
        if let Some(port) = &self.journal
            && self.is_led
            && self.active.tail.backlog_bytes() > 0
            && !self.active.tail.is_being_written()
            && !self.expects_batches()
        {
            port.journal.segment_syncs().changed.notify_waiters();
        }
    }
}
