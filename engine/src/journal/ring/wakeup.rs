//! Wakes one task from any thread.

use std::future::poll_fn;
use std::sync::Mutex;
use std::task::{Poll, Waker};

use reactor::sync::lock;

/// Only one task may wait. A wake-up without a waiter ends the next wait at once.
#[derive(Default)]
pub(crate) struct Wakeup(Mutex<State>);

#[derive(Default)]
struct State {
    is_due: bool,
    waiter: Option<Waker>,
}

impl Wakeup {
    pub(crate) fn wake(&self) {
        let waiter = {
            let mut state = lock(&self.0);
            state.is_due = true;
            state.waiter.take()
        };
        waiter.into_iter().for_each(Waker::wake);
    }

    /// Drops a wake-up that the task has not waited for.
    pub(crate) fn clear(&self) {
        lock(&self.0).is_due = false;
    }

    pub(crate) async fn wait(&self) {
        poll_fn(|cx| {
            let mut state = lock(&self.0);
            if std::mem::take(&mut state.is_due) {
                return Poll::Ready(());
            }
            state.waiter = Some(cx.waker().clone());
            Poll::Pending
        })
        .await
    }
}
