//! The load on the disk of a log directory, summed over all shards. Routes and direct writes follow it.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::task::{Poll, Waker};
use std::time::Duration;

use reactor::disk::Device;
use reactor::now;
use reactor::sync::{ExpiringFlag, lock};

use super::route::Load;
use super::write_slots::{STALLED_AFTER, WriteSlots};

/// Logs that write and sync their segments at the same time. The disk of docs/reference/performance.md is no faster with 80, and each
/// write in its queue takes a share from the reads of consumers.
const WRITES_MAX: usize = 20;

/// Every append reads the first fields, so they share one cache line. All are hints: a stale value only costs a worse route.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct DiskLoad {
    journal_bytes: AtomicU64,
    /// Bytes of batches that bypassed the journal, and whose write has not begun.
    segment_bytes: AtomicU64,
    active_logs: AtomicUsize,
    /// The disk counts as short of operations.
    is_slow: ExpiringFlag,
    device: Device,
    is_journal_apart: bool,
    /// Logs that the next checkpoint must sync.
    dirty_logs: AtomicUsize,
    shard_count: usize,
    slots: Mutex<WriteSlots>,
}

/// A log's right to write and sync, or its place in the queue for it.
pub(super) struct WriteSlot<'l> {
    load: &'l DiskLoad,
    ticket: u64,
    /// The bytes of the write, if its time shows the speed of the disk.
    pub(super) timed_bytes: u64,
}

impl DiskLoad {
    pub(crate) fn new(device: Device, is_journal_apart: bool, shard_count: usize) -> DiskLoad {
        DiskLoad {
            journal_bytes: AtomicU64::new(0),
            segment_bytes: AtomicU64::new(0),
            active_logs: AtomicUsize::new(0),
            is_slow: ExpiringFlag::default(),
            device,
            is_journal_apart,
            dirty_logs: AtomicUsize::new(0),
            shard_count,
            slots: Mutex::new(WriteSlots::new(shard_count)),
        }
    }

    pub(crate) fn now(&self) -> Load {
        Load {
            active_logs: self.active_logs.load(Relaxed),
            waiting_bytes: self.journal_bytes.load(Relaxed) + self.segment_bytes.load(Relaxed),
            reads_wait: self.device.has_waiting_reads(),
            prefers_journal: self.is_journal_apart || self.is_slow.is_set(),
        }
    }

    /// Sets the bytes of entries that are not durable yet.
    pub(crate) fn set_journal_bytes(&self, bytes: u64) {
        self.journal_bytes.store(bytes, Relaxed);
    }

    pub(super) fn add_segment_bytes(&self, bytes: u64) {
        self.segment_bytes.fetch_add(bytes, Relaxed);
    }

    pub(super) fn remove_segment_bytes(&self, bytes: u64) {
        self.segment_bytes.fetch_sub(bytes, Relaxed);
    }

    /// Replaces one shard's part of the count.
    pub(crate) fn replace_active_logs(&self, before: usize, after: usize) {
        self.active_logs.fetch_add(after.wrapping_sub(before), Relaxed);
    }

    /// Replaces one shard's part of the count.
    pub(crate) fn replace_dirty_logs(&self, before: usize, after: usize) {
        self.dirty_logs.fetch_add(after.wrapping_sub(before), Relaxed);
    }

    pub(crate) fn dirty_logs(&self) -> usize {
        self.dirty_logs.load(Relaxed)
    }

    /// See [`WriteSlots::time_of_running_write`].
    pub(super) fn time_of_running_write(&self) -> Option<Duration> {
        lock(&self.slots).time_of_running_write()
    }

    /// Waits until a log of this shard may write.
    pub(super) async fn slot(&self, shard: usize) -> WriteSlot<'_> {
        let ticket = lock(&self.slots).push(shard);
        let (slot, mut timer) = (
            WriteSlot {
                load: self,
                ticket,
                timed_bytes: 0,
            },
            None,
        );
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
        let admitted = slots.admit(WRITES_MAX, now());
        let has_slot = slots.has_slot(ticket, waker);
        drop(slots);
        admitted.into_iter().for_each(Waker::wake);
        has_slot
    }
}

impl Drop for WriteSlot<'_> {
    fn drop(&mut self) {
        let (mut slots, now) = (lock(&self.load.slots), now());
        if let Some(until) = slots.remove(self.ticket, self.timed_bytes, now) {
            self.load.is_slow.set_until(until);
        }
        let admitted = slots.admit(WRITES_MAX, now);
        drop(slots);
        admitted.into_iter().for_each(Waker::wake);
    }
}
