//! A spawned future: its waker, its result, and the handle of the task that spawned it.

#![allow(unsafe_code, reason = "projects a pin")]

use std::cell::RefCell;
use std::fmt;
use std::future::Future;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use crate::core;
use crate::remote::Remote;
use crate::slab::Key;

/// The shared part of a task's wakers. Any thread may use it.
pub(crate) struct Header {
    pub(crate) key: Key,
    remote: Arc<Remote>,
    /// True from a wake until the next poll begins, so that a task is queued at most once.
    queued: AtomicBool,
}

impl Header {
    pub(crate) fn new(key: Key, remote: Arc<Remote>) -> Arc<Header> {
        Arc::new(Header {
            key,
            remote,
            queued: AtomicBool::new(false),
        })
    }

    /// Called immediately before a poll. From here on, a wake queues the task again.
    pub(crate) fn begin_poll(&self) {
        // A swap, because it acquires the waker's release: the poll then sees all writes before the wake.
        self.queued.swap(false, Ordering::AcqRel);
    }

    #[inline(never)] // it would make each local wake save and restore registers
    fn wake_from_other_thread(&self) {
        if self.remote.push(self.key) {
            core::count_wake_sent();
        }
    }
}

impl Wake for Header {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.queued.swap(true, Ordering::AcqRel) {
            return;
        }
        if !core::queue_if_here(&self.remote, self.key) {
            self.wake_from_other_thread();
        }
    }
}

/// Why a task has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// The task was aborted, or dropped with its reactor.
    Aborted,
    /// The task panicked. Logged with `tracing::error`, counted in `Metrics::tasks_panicked`.
    Panicked,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Lost::Aborted => "the task was aborted",
            Lost::Panicked => "the task panicked",
        })
    }
}

impl std::error::Error for Lost {}

enum Progress<T> {
    Running(Option<Waker>),
    Finished(Result<T, Lost>),
    Taken,
}

struct Join<T>(RefCell<Progress<T>>);

impl<T> Join<T> {
    /// Sets the outcome, unless it is already set. The drop after a finished poll calls this again.
    fn finish(&self, outcome: Result<T, Lost>) {
        let waker = {
            let mut progress = self.0.borrow_mut();
            match &mut *progress {
                Progress::Running(waker) => {
                    let waker = waker.take();
                    *progress = Progress::Finished(outcome);
                    waker
                }
                Progress::Finished(_) | Progress::Taken => return,
            }
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    fn poll(&self, cx: &mut Context<'_>) -> Poll<Result<T, Lost>> {
        let mut progress = self.0.borrow_mut();
        match &mut *progress {
            Progress::Running(waker) => {
                *waker = Some(cx.waker().clone());
                Poll::Pending
            }
            Progress::Finished(_) => match std::mem::replace(&mut *progress, Progress::Taken) {
                Progress::Finished(outcome) => Poll::Ready(outcome),
                Progress::Running(_) | Progress::Taken => Poll::Pending,
            },
            Progress::Taken => panic!("a task was awaited again after it had returned its result"),
        }
    }
}

/// The future that the executor polls. It passes every kind of end to the handle.
pub(crate) struct Spawned<F: Future> {
    future: F,
    join: Rc<Join<F::Output>>,
}

impl<F: Future> Future for Spawned<F> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        // SAFETY: `future` is structurally pinned: nothing moves it out of `Spawned` (its Drop touches only `join`),
        // which is Unpin only if F is; `join` is not pinned and only borrowed.
        let (future, join) = unsafe {
            let this = self.get_unchecked_mut();
            (Pin::new_unchecked(&mut this.future), &this.join)
        };
        match catch_unwind(AssertUnwindSafe(|| future.poll(cx))) {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(value)) => {
                join.finish(Ok(value));
                Poll::Ready(())
            }
            Err(panic) => {
                core::report_panic(&*panic);
                join.finish(Err(Lost::Panicked));
                Poll::Ready(())
            }
        }
    }
}

/// A future that is dropped before its end (abort, shutdown) also wakes the task that awaits it.
impl<F: Future> Drop for Spawned<F> {
    fn drop(&mut self) {
        self.join.finish(Err(Lost::Aborted));
    }
}

/// A handle of a spawned future. Dropping it detaches the future, which continues to run.
///
/// Awaiting it returns the future's output. A panic of the future does not unwind through the reactor: it is caught,
/// logged and counted, and the other tasks continue. Awaiting the handle then panics too, so that tasks that need each
/// other end together. To avoid that, use [`Task::outcome`].
pub struct Task<T> {
    key: Key,
    join: Rc<Join<T>>,
}

impl<T> std::fmt::Debug for Task<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task").finish_non_exhaustive()
    }
}

impl<T> Task<T> {
    /// Drops the future now, or at the end of its current poll. Its result is then `Lost::Aborted`.
    pub fn abort(&self) {
        core::abort(self.key);
    }

    /// Drops the handle, and lets the future continue.
    pub fn detach(self) {}

    pub fn is_finished(&self) -> bool {
        !matches!(&*self.join.0.borrow(), Progress::Running(_))
    }

    /// Waits for the result, or for the reason why there is none. Never panics.
    pub async fn outcome(self) -> Result<T, Lost> {
        std::future::poll_fn(|cx| self.join.poll(cx)).await
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        self.join.poll(cx).map(|outcome| match outcome {
            Ok(value) => value,
            Err(lost) => panic!("awaited a task without a result: {lost}"),
        })
    }
}

/// Runs a future on this reactor. Its first poll comes after this call.
///
/// # Panics
/// Outside of [`crate::run`], because a future without a reactor would never run.
pub fn spawn<F: Future + 'static>(future: F) -> Task<F::Output> {
    let join = Rc::new(Join(RefCell::new(Progress::Running(None))));
    let key = core::insert(Box::pin(Spawned {
        future,
        join: join.clone(),
    }));
    Task { key, join }
}

/// Runs a future on this reactor, with its first poll inside this call. Returns `None` if that poll has ended it.
///
/// For work per request: it costs less than [`spawn`], and futures begin in the order of the calls. A panic ends only the
/// future.
///
/// # Panics
/// Outside of [`crate::run`].
pub fn spawn_now(future: Pin<Box<dyn Future<Output = ()>>>) -> Option<Unfinished> {
    core::current().start(future).map(|key| Unfinished {
        key,
        _local: PhantomData,
    })
}

/// A future of [`spawn_now`] that had to wait. Dropping this lets it continue.
pub struct Unfinished {
    key: Key,
    /// On another reactor the key would name another task.
    _local: PhantomData<Rc<()>>,
}

impl Unfinished {
    /// Drops the future now, or at the end of its current poll.
    pub fn abort(&self) {
        core::abort(self.key);
    }
}
