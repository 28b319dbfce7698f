//! Lets the logs of one shard and disk make fewer and larger syncs of their segments.
//!
//! A sync acknowledges some batches, and their producers send the next ones at once. If the next sync began at once too, it
//! would miss these, and each sync would cover half of what producers have in flight. So a log waits for them, but only
//! while syncs of other logs keep the disk busy. With four logs and batches of 64 KiB, that saves a quarter of the processor
//! time.
//!
//! Many logs also wait for each other: only a few write at a time. In the disk's queue a write would wait just as long, but here it
//! still takes the batches that arrive meanwhile. So a disk that limits its operations gets larger ones.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use reactor::sync::{Budget, Notify, Reservation};
use reactor::{Instant, now};

use super::disk_speed::DiskSpeed;
use super::handle::Inner;
use super::state::State;
use crate::journal::Journal;

/// Logs that write and sync their segments at the same time. The disk of docs/reference/performance.md is no faster with 80 than with 20.
const WRITES_MAX: usize = 24;
/// A sync of this many bytes gains nothing from more: the disk of docs/reference/performance.md is as fast with 320 KiB.
const GATHERED_BYTES_MAX: u64 = 512 << 10;
/// A log waits this part of the time that the last sync took. Its producer may itself be waiting for the next one: with the whole
/// time, six logs got 12 % less from a cloud disk, and so they did without a wait.
const WAITED_PART: u32 = 4;
const WAIT_MAX: Duration = Duration::from_micros(1_250);
/// After two syncs at the same time, more are expected for this time. A guess.
const OVERLAP_REMEMBERED: Duration = Duration::from_millis(100);

/// The syncs with direct writes of all logs of one journal.
pub(crate) struct SegmentSyncs {
    /// One unit for each log that writes.
    slots: Budget,
    waiting_bytes: Rc<Cell<u64>>,
    running: Cell<usize>,
    last_took: Cell<Duration>,
    pub(crate) speed: RefCell<DiskSpeed>,
    overlapped: Cell<Option<Instant>>,
    /// The last sync has ended, or a log has the batches that it waited for.
    changed: Notify,
}

/// A sync that counts as running until this is dropped.
pub(super) struct Running<'s> {
    syncs: &'s SegmentSyncs,
    began: Instant,
}

/// A log's right to write and sync. The time until its drop counts for the [`DiskSpeed`].
pub(super) struct WriteSlot {
    journal: Journal,
    timed_bytes: u64,
    began: Instant,
    _reservation: Reservation,
}

impl Drop for WriteSlot {
    fn drop(&mut self) {
        let (mut speed, now) = (self.journal.segment_syncs().speed.borrow_mut(), now());
        speed.note_sync(self.timed_bytes, now.saturating_since(self.began), now);
    }
}

/// Bytes of one log that count as [waiting](SegmentSyncs::waiting_bytes) until this is dropped.
#[derive(Debug)]
pub(crate) struct Waiting {
    bytes: u64,
    of_all: Rc<Cell<u64>>,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.of_all.set(self.of_all.get() - self.bytes);
    }
}

impl SegmentSyncs {
    pub(crate) fn new() -> SegmentSyncs {
        SegmentSyncs {
            slots: Budget::new(WRITES_MAX),
            waiting_bytes: Rc::default(),
            running: Cell::default(),
            last_took: Cell::default(),
            speed: RefCell::default(),
            overlapped: Cell::default(),
            changed: Notify::new(),
        }
    }

    /// Bytes of batches that bypassed the journal, and whose write has not begun.
    pub(crate) fn waiting_bytes(&self) -> u64 {
        self.waiting_bytes.get()
    }

    pub(super) fn add_waiting(&self, of_log: &mut Option<Waiting>, bytes: u64) {
        let of_all = self.waiting_bytes.clone();
        of_all.set(of_all.get() + bytes);
        of_log.get_or_insert_with(|| Waiting { bytes: 0, of_all }).bytes += bytes;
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

    async fn gather(&self, log: &Inner) {
        let should_wait = || self.running.get() > 0 && log.state.borrow().expects_batches();
        if !should_wait() {
            return;
        }
        let gathered = async {
            while should_wait() {
                self.changed.notified().await;
            }
        };
        let _or_too_late =
            reactor::timeout((self.last_took.get() / WAITED_PART).min(WAIT_MAX), gathered).await;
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

impl Inner {
    /// Waits until the log's next write should begin. Keep the result until that write and its sync have ended.
    pub(super) async fn slot_for_write(&self) -> Option<WriteSlot> {
        let port = self.state.borrow().journal.clone()?;
        let syncs = port.journal.segment_syncs();
        if self.state.borrow().active.reused.is_none() && !syncs.slots.has_waiters() {
            syncs.gather(self).await;
        }
        let reservation = syncs.slots.reserve(1).await;
        let state = self.state.borrow();
        // A sync with further files, as in a new log or after a roll, would make the disk look slow.
        let is_timed = !state.flush.is_directory_dirty() && !state.flush.are_epochs_dirty();
        Some(WriteSlot {
            timed_bytes: if is_timed {
                state.active.tail.unwritten_bytes()
            } else {
                0
            },
            journal: port.journal,
            began: now(),
            _reservation: reservation,
        })
    }
}

impl State {
    /// Whether producers have fewer bytes in flight than at the last write. A follower gets nothing more before its sync.
    fn expects_batches(&self) -> bool {
        let tail = &self.active.tail;
        self.readers.is_led() && tail.unwritten_bytes() < tail.backlog_bytes().min(GATHERED_BYTES_MAX)
    }

    /// Ends the wait in [`SegmentSyncs::gather`] if the expected batches have arrived.
    pub(super) fn wake_gathering_sync(&self) {
        if let Some(port) = &self.journal
            && self.readers.is_led()
            && self.active.tail.backlog_bytes() > 0
            && !self.active.tail.is_being_written()
            && !self.expects_batches()
        {
            port.journal.segment_syncs().changed.notify_waiters();
        }
    }
}
