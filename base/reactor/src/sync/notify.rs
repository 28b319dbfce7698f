//! A notification without a value: the condition may have changed.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

/// Lets tasks of one reactor wait for a change. To miss none, create the [`Notified`], check the condition, then await
/// the `Notified`. `notify_waiters` reaches every `Notified` that exists, even if it was never polled.
#[derive(Default)]
pub struct Notify {
    /// Incremented by every `notify_waiters`.
    epoch: Cell<u64>,
    /// Set by a `notify_one` without a waiter. At most one is kept.
    permit: Cell<bool>,
    next: Cell<u64>,
    /// Waiters in order of arrival.
    waiting: RefCell<BTreeMap<u64, Waker>>,
    granted: RefCell<BTreeSet<u64>>,
}

impl Notify {
    pub fn new() -> Notify {
        Notify::default()
    }

    pub fn notified(&self) -> Notified<'_> {
        Notified {
            notify: self,
            epoch: self.epoch.get(),
            ticket: None,
        }
    }

    /// Wakes all waiters. Has no effect on later ones.
    pub fn notify_waiters(&self) {
        self.epoch.set(self.epoch.get() + 1);
        let waiting = std::mem::take(&mut *self.waiting.borrow_mut());
        for waker in waiting.into_values() {
            waker.wake();
        }
    }

    /// Wakes the longest waiter. If there is none, the next one does not wait.
    pub fn notify_one(&self) {
        let first = self.waiting.borrow_mut().pop_first();
        match first {
            Some((ticket, waker)) => {
                self.granted.borrow_mut().insert(ticket);
                waker.wake();
            }
            None => self.permit.set(true),
        }
    }
}

#[must_use = "a Notified does nothing until awaited"]
pub struct Notified<'a> {
    notify: &'a Notify,
    epoch: u64,
    /// Position in the queue, from the first poll to the end.
    ticket: Option<u64>,
}

impl Future for Notified<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let notify = self.notify;
        if notify.epoch.get() != self.epoch {
            return Poll::Ready(()); // if `notify_one` chose this waiter too, drop passes that on
        }
        let ticket = match self.ticket {
            Some(ticket) if notify.granted.borrow_mut().remove(&ticket) => {
                self.ticket = None;
                return Poll::Ready(());
            }
            Some(ticket) => ticket,
            None if notify.permit.replace(false) => return Poll::Ready(()),
            None => {
                let ticket = notify.next.get();
                notify.next.set(ticket + 1);
                *self.ticket.insert(ticket)
            }
        };
        notify.waiting.borrow_mut().insert(ticket, cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Notified<'_> {
    fn drop(&mut self) {
        let Some(ticket) = self.ticket else { return };
        let waker = self.notify.waiting.borrow_mut().remove(&ticket);
        drop(waker);
        if self.notify.granted.borrow_mut().remove(&ticket) {
            self.notify.notify_one(); // `notify_one` chose this waiter, which no longer waits: wake the next one
        }
    }
}
