//! The part of a reactor that other threads use: a queue of tasks to run, and an eventfd (the bell) that wakes the
//! reactor.

use std::io;
use std::os::fd::OwnedFd;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use crate::slab::Key;
use crate::sys;

/// The queue holds each task at most once (`Header::queued`), so the number of tasks limits it.
///
/// No wake is lost between the check of the queue and the sleep:
/// ```text
/// waker                              reactor
/// push, pending := true              sleeping := true
/// sleeping? -> ring the bell         pending? -> do not sleep
/// ```
/// All four operations are sequentially consistent, so at least one side sees the other's store.
#[repr(align(128))] // other threads write it, and the reactor writes the reference count beside it for each task
pub(crate) struct Remote {
    queue: Mutex<Vec<Key>>,
    pending: AtomicBool,
    sleeping: AtomicBool,
    bell: OwnedFd,
}

impl Remote {
    pub(crate) fn new() -> io::Result<Remote> {
        Ok(Remote {
            queue: Mutex::new(Vec::new()),
            pending: AtomicBool::new(false),
            sleeping: AtomicBool::new(false),
            bell: sys::fd::event()?,
        })
    }

    /// The eventfd that becomes readable on a wake. Drivers watch it and need not drain it.
    pub(crate) fn bell(&self) -> &OwnedFd {
        &self.bell
    }

    /// Queues a task from another thread. Returns true if the reactor slept and had to be woken.
    pub(crate) fn push(&self, key: Key) -> bool {
        self.lock().push(key);
        self.pending.store(true, SeqCst);
        let asleep = self.sleeping.load(SeqCst) && self.sleeping.swap(false, SeqCst);
        if asleep {
            sys::fd::ring_bell(&self.bell);
        }
        asleep
    }

    /// Moves the tasks that other threads queued to the end of `ready`.
    pub(crate) fn drain(&self, ready: &mut std::collections::VecDeque<Key>) {
        if self.pending.load(SeqCst) && self.pending.swap(false, SeqCst) {
            ready.extend(self.lock().drain(..));
        }
    }

    /// Whether other threads have queued tasks that are not yet in `ready`.
    #[cfg(feature = "simulation")]
    pub(crate) fn is_pending(&self) -> bool {
        self.pending.load(SeqCst)
    }

    /// Announces that the reactor will sleep. Returns false if a task was queued meanwhile: the reactor must not sleep
    /// then.
    pub(crate) fn try_sleep(&self) -> bool {
        self.sleeping.store(true, SeqCst);
        if self.pending.load(SeqCst) {
            self.sleeping.store(false, SeqCst);
            return false;
        }
        true
    }

    pub(crate) fn awake(&self) {
        self.sleeping.store(false, SeqCst);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<Key>> {
        // A push cannot panic half-way, so a poisoned queue is still valid.
        self.queue.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}
