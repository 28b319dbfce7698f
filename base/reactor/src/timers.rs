//! Sleeps and timeouts.

use std::fmt;
use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::core;
use crate::slab::Key;

/// Resolves at its deadline, never earlier. Dropping it removes the timer.
#[must_use = "a Sleep does nothing until awaited"]
pub struct Sleep {
    deadline: Instant,
    timer: Option<Key>,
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
        match self.timer.and_then(|timer| timers.waker(timer, self.deadline)) {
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
            let waker = core::with(|core| core.timers.borrow_mut().remove(timer, self.deadline));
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
    race(pin!(future), sleep(duration)).await
}

/// Like [`timeout`], with a deadline.
pub async fn timeout_at<F: Future>(deadline: Instant, future: F) -> Result<F::Output, Elapsed> {
    race(pin!(future), sleep_until(deadline)).await
}

fn race<F: Future>(
    mut future: Pin<&mut F>,
    mut sleep: Sleep,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    std::future::poll_fn(move |cx| {
        if let Poll::Ready(value) = future.as_mut().poll(cx) {
            return Poll::Ready(Ok(value));
        }
        Pin::new(&mut sleep).poll(cx).map(|()| Err(Elapsed))
    })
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
