//! The load on the disk of a log directory, summed over all shards. Routes and direct writes follow it.

mod overload;
pub(super) mod route;
pub(super) mod route_trial;
mod write_limit;
mod write_slots;

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::task::{Poll, Waker};
use std::time::Duration;

use reactor::disk::Device;
use reactor::sync::{ExpiringFlag, lock};
use reactor::{Instant, now};

use super::config::JournalConfig;
use crate::segment::TimedWrite;
use overload::Overload;
use route::{Load, Overloaded};
use route_trial::{Commit, CommitKind, RouteTrial, Verdict};
use write_slots::{STALLED_AFTER, WriteSlots};

/// Beside consumers, small batches bypass the journal only if the disk writes and syncs all active logs in this time.
const ROUND_BESIDE_READS_MAX: Duration = Duration::from_millis(125);

/// Every append reads the first fields, so they share one cache line. All are hints: a stale value only costs a worse route.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct DiskLoad {
    journal_bytes: AtomicU64,
    /// Bytes of batches that bypassed the journal, and whose write has not begun.
    segment_bytes: AtomicU64,
    active_logs: AtomicUsize,
    logs_beside_reads_max: AtomicUsize,
    /// The [`Verdict`] of the last trial.
    has_verdict: ExpiringFlag,
    verdict_below_bytes: AtomicU64,
    was_overloaded: ExpiringFlag,
    device: Device,
    is_journal_apart: bool,
    /// Logs that the next checkpoint must sync.
    dirty_logs: AtomicUsize,
    shard_count: usize,
    slots: Mutex<WriteSlots>,
    overloaded: Overloaded,
    history: Mutex<(RouteTrial, Overload)>,
}

/// A log's right to write and sync, or its place in the queue for it.
pub(crate) struct WriteSlot<'l> {
    load: &'l DiskLoad,
    ticket: u64,
    queued: Instant,
    /// The bytes of the write that have bypassed the journal.
    bytes: u64,
    kind: CommitKind,
}

fn logs_beside_reads_max(slots: &WriteSlots) -> usize {
    ROUND_BESIDE_READS_MAX.div_duration_f64(slots.time_per_write) as usize
}

impl DiskLoad {
    pub(crate) fn new(device: Device, is_journal_apart: bool, config: &JournalConfig) -> DiskLoad {
        let shard_count = config.shard_count;
        let slots = WriteSlots::new(shard_count);
        DiskLoad {
            journal_bytes: AtomicU64::new(0),
            segment_bytes: AtomicU64::new(0),
            active_logs: AtomicUsize::new(0),
            logs_beside_reads_max: AtomicUsize::new(logs_beside_reads_max(&slots)),
            has_verdict: ExpiringFlag::default(),
            verdict_below_bytes: AtomicU64::new(0),
            device,
            is_journal_apart,
            dirty_logs: AtomicUsize::new(0),
            shard_count,
            slots: Mutex::new(slots),
            was_overloaded: ExpiringFlag::default(),
            overloaded: Overloaded::of(config),
            history: Mutex::default(),
        }
    }

    pub(crate) fn now(&self) -> Load {
        Load {
            active_logs: self.active_logs.load(Relaxed),
            waiting_bytes: self.journal_bytes.load(Relaxed) + self.segment_bytes.load(Relaxed),
            reads_wait: self.device.has_waiting_reads(),
            logs_beside_reads_max: self.logs_beside_reads_max.load(Relaxed),
            is_journal_apart: self.is_journal_apart,
            was_overloaded: self.was_overloaded.is_set(),
            journal_below_bytes: match self.has_verdict.is_set() {
                true => self.verdict_below_bytes.load(Relaxed),
                false => 0,
            },
        }
    }

    /// A frame is durable. Its first entry came at `opened`.
    pub(super) fn note_frame(&self, bytes: u64, opened: Instant) {
        self.note_commit(CommitKind::Frame, bytes, opened, now());
    }

    fn note_commit(&self, kind: CommitKind, bytes: u64, began: Instant, now: Instant) {
        let is_overloaded = self.overloaded.applies(&self.now(), kind != CommitKind::Frame);
        let ((trial, overload), took) = (&mut *lock(&self.history), now.saturating_since(began));
        if let Some(until) = overload.note_commit(is_overloaded, now) {
            self.was_overloaded.set_until(until);
        }
        if let Some(Verdict { below_bytes, until }) = trial.note(Commit { bytes, took, kind }, now) {
            self.verdict_below_bytes.store(below_bytes, Relaxed);
            self.has_verdict.set_until(until);
        }
    }

    pub(crate) fn note_direct_write(&self, write: TimedWrite) {
        lock(&self.slots).note_write(write, !self.device.has_waiting_reads());
    }

    /// Sets the bytes of entries that are not durable yet.
    pub(super) fn set_journal_bytes(&self, bytes: u64) {
        self.journal_bytes.store(bytes, Relaxed);
    }

    pub(crate) fn add_segment_bytes(&self, bytes: u64) {
        self.segment_bytes.fetch_add(bytes, Relaxed);
    }

    pub(crate) fn remove_segment_bytes(&self, bytes: u64) {
        self.segment_bytes.fetch_sub(bytes, Relaxed);
    }

    /// Replaces one shard's part of the count.
    pub(super) fn replace_active_logs(&self, before: usize, after: usize) {
        self.active_logs.fetch_add(after.wrapping_sub(before), Relaxed);
    }

    /// Replaces one shard's part of the count.
    pub(super) fn replace_dirty_logs(&self, before: usize, after: usize) {
        self.dirty_logs.fetch_add(after.wrapping_sub(before), Relaxed);
    }

    pub(super) fn dirty_logs(&self) -> usize {
        self.dirty_logs.load(Relaxed)
    }

    /// See [`WriteSlots::time_of_running_write`].
    pub(crate) fn time_of_running_write(&self) -> Option<Duration> {
        lock(&self.slots).time_of_running_write()
    }

    /// Waits until a log of this shard may write.
    pub(crate) async fn slot(&self, shard: usize) -> WriteSlot<'_> {
        let ticket = lock(&self.slots).push(shard);
        let slot = WriteSlot {
            load: self,
            ticket,
            queued: now(),
            bytes: 0,
            kind: CommitKind::Unusual,
        };
        let mut timer = None;
        poll_fn(|cx| {
            while !self.has_slot(ticket, cx.waker()) {
                // No slot may ever become free, so a waiter must look for a stall itself.
                let timer = (self.shard_count > 1).then(|| timer.insert(reactor::sleep(STALLED_AFTER)));
                if timer.is_none_or(|timer| Pin::new(timer).poll(cx).is_pending()) {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
        slot
    }

    /// Gives away the free slots first.
    fn has_slot(&self, ticket: u64, waker: &Waker) -> bool {
        let mut slots = lock(&self.slots);
        let limit = slots.limit.get();
        let admitted = slots.admit(limit, now());
        let has_slot = slots.has_slot(ticket, waker);
        drop(slots);
        admitted.into_iter().for_each(Waker::wake);
        has_slot
    }
}

impl WriteSlot<'_> {
    /// The log begins its write.
    pub(crate) fn begin(&mut self, bytes: u64, kind: CommitKind) {
        (self.bytes, self.kind) = (bytes, kind);
    }
}

impl Drop for WriteSlot<'_> {
    fn drop(&mut self) {
        let (load, now) = (self.load, now());
        let timed_bytes = if self.kind == CommitKind::Segment {
            self.bytes
        } else {
            0
        };
        let mut slots = lock(&load.slots);
        slots.remove(self.ticket, timed_bytes, now);
        let (limit, logs_max) = (slots.limit.get(), logs_beside_reads_max(&slots));
        let admitted = slots.admit(limit, now);
        drop(slots);
        admitted.into_iter().for_each(Waker::wake);
        load.logs_beside_reads_max.store(logs_max, Relaxed);
        if self.bytes > 0 {
            let kind = if load.device.has_waiting_reads() {
                CommitKind::Unusual
            } else {
                self.kind
            };
            load.note_commit(kind, self.bytes, self.queued, now);
        }
    }
}
