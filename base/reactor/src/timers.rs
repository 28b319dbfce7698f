//! Timers in an ordered map. The first entry limits how long the reactor sleeps.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::core;

/// Deadline and a serial number, so that equal deadlines fire in the order in which they were set.
type TimerKey = (Instant, u64);

pub(crate) struct Timers {
    set: BTreeMap<TimerKey, Waker>,
    /// The deadline of the first entry, which each turn of the reactor asks for.
    first: Option<Instant>,
    next: u64,
}

impl Timers {
    pub(crate) fn new() -> Timers {
        Timers {
            set: BTreeMap::new(),
            first: None,
            next: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.set.len()
    }

    pub(crate) fn first(&self) -> Option<Instant> {
        self.first
    }

    /// Removes one timer whose deadline has passed.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<Waker> {
        if self.first()? > now {
            return None;
        }
        self.remove(*self.set.first_key_value()?.0)
    }

    fn remove(&mut self, key: TimerKey) -> Option<Waker> {
        let waker = self.set.remove(&key)?;
        if self.first == Some(key.0) {
            self.first = self.set.first_key_value().map(|(key, _)| key.0);
        }
        Some(waker)
    }

    fn insert(&mut self, deadline: Instant, waker: Waker) -> TimerKey {
        let key = (deadline, self.next);
        self.next += 1;
        self.set.insert(key, waker);
        self.first = Some(self.first.map_or(deadline, |first| first.min(deadline)));
        key
    }
}

/// Resolves at its deadline, never earlier. Dropping it removes the timer.
#[must_use = "a Sleep does nothing until awaited"]
pub struct Sleep {
    deadline: Instant,
    timer: Option<TimerKey>,
}

impl Sleep {
    pub fn deadline(&self) -> Instant {
        self.deadline
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if self.deadline <= now() {
            self.unset();
            return Poll::Ready(());
        }
        let core = core::current();
        let mut timers = core.timers.borrow_mut();
        match self.timer.and_then(|timer| timers.set.get_mut(&timer)) {
            Some(waker) => waker.clone_from(cx.waker()),
            None => self.timer = Some(timers.insert(self.deadline, cx.waker().clone())),
        }
        Poll::Pending
    }
}

impl Sleep {
    fn unset(&mut self) {
        if let Some(timer) = self.timer.take() {
            // Dropped after the borrow ends, because a waker's drop may drop a task that owns timers.
            let waker = core::with(|core| core.timers.borrow_mut().remove(timer));
            drop(waker);
        }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.unset();
    }
}

pub fn sleep(duration: Duration) -> Sleep {
    sleep_until(now() + duration)
}

pub fn sleep_until(deadline: Instant) -> Sleep {
    Sleep {
        deadline,
        timer: None,
    }
}

/// The time limit passed before the future was done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the time limit was exceeded")
    }
}

impl std::error::Error for Elapsed {}

/// Runs a future for at most `duration`, then drops it. A future that is ready at the deadline wins.
pub async fn timeout<F: Future>(duration: Duration, future: F) -> Result<F::Output, Elapsed> {
    let mut future = pin!(future);
    let mut sleep = pin!(sleep(duration));
    std::future::poll_fn(|cx| {
        if let Poll::Ready(value) = future.as_mut().poll(cx) {
            return Poll::Ready(Ok(value));
        }
        sleep.as_mut().poll(cx).map(|()| Err(Elapsed))
    })
    .await
}

/// Lets every other ready task run once.
pub async fn yield_now() {
    let mut yielded = false;
    std::future::poll_fn(|cx| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

/// Lets every other ready task run, and lets the reactor take completions from the kernel. For long work in steps of
/// about 100 us. With [`yield_now`], up to 255 more such steps may run before the next completion is taken.
pub async fn yield_turn() {
    core::with(|core| core.turn.end());
    yield_now().await
}
