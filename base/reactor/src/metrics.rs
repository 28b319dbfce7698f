//! Counters of a reactor.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::core;

/// A snapshot. Values count since the start, unless noted otherwise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Metrics {
    /// Polls of tasks.
    pub polls: u64,
    /// Turns of the event loop: polls of tasks, then a check for completions.
    pub turns: u64,
    /// Requests submitted to the kernel (ring entries; with epoll, registrations).
    pub submissions: u64,
    /// Completions (with epoll, events) taken from the kernel.
    pub completions: u64,
    /// Times the thread slept because it had no work.
    pub sleeps: u64,
    /// Wakes of other, sleeping reactors.
    pub wakes_sent: u64,
    /// Tasks that panicked. A reactor shares this count with the threads that it starts, so one number covers a whole broker.
    pub tasks_panicked: u64,
    /// Live tasks now, without the main future.
    pub tasks_live: u64,
    /// Active timers now.
    pub timers: u64,
    /// Operations in the kernel now (with epoll, registered descriptors).
    pub operations: u64,
    /// Free receive buffers now, out of `buffers_total` (both 0 with epoll).
    pub buffers_free: u64,
    pub buffers_total: u64,
    /// Times a receive had to wait for a free buffer.
    pub buffers_exhausted: u64,
    /// Reads of data that was not in the page cache, and their bytes.
    pub cold_reads: u64,
    pub cold_bytes: u64,
    /// Times read bytes were dropped, because their peer did not take them while other readers waited.
    pub cold_given_up: u64,
    /// Bytes of arenas that sockets got without a copy.
    pub lent_bytes: u64,
}

#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) polls: Cell<u64>,
    pub(crate) turns: Cell<u64>,
    pub(crate) sleeps: Cell<u64>,
    pub(crate) wakes_sent: Cell<u64>,
    pub(crate) tasks_panicked: RefCell<Arc<AtomicU64>>,
    pub(crate) cold_reads: Cell<u64>,
    pub(crate) cold_bytes: Cell<u64>,
    pub(crate) cold_given_up: Cell<u64>,
    pub(crate) lent_bytes: Cell<u64>,
}

impl Counters {
    pub(crate) fn add(counter: &Cell<u64>, n: u64) {
        counter.set(counter.get().wrapping_add(n));
    }
}

/// The metrics of this thread's reactor; all zero without one.
pub fn metrics() -> Metrics {
    core::with(|core| {
        let mut metrics = Metrics {
            polls: core.counters.polls.get(),
            turns: core.counters.turns.get(),
            sleeps: core.counters.sleeps.get(),
            wakes_sent: core.counters.wakes_sent.get(),
            tasks_panicked: core.counters.tasks_panicked.borrow().load(Ordering::Relaxed),
            cold_reads: core.counters.cold_reads.get(),
            cold_bytes: core.counters.cold_bytes.get(),
            cold_given_up: core.counters.cold_given_up.get(),
            lent_bytes: core.counters.lent_bytes.get(),
            tasks_live: core.tasks_live() as u64,
            timers: core.timers.borrow().len() as u64,
            ..Metrics::default()
        };
        core.driver.measure(&mut metrics);
        metrics
    })
    .unwrap_or_default()
}
