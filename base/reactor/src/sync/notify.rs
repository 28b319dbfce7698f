//! A notification without a value: the condition may have changed.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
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
    /// Waiters in order of arrival, so their tickets ascend. Unlike a map, a queue keeps its memory for the next wait.
    waiting: RefCell<VecDeque<(u64, Waker)>>,
    /// The tickets that `notify_one` has chosen, until their next poll.
    granted: RefCell<Vec<u64>>,
}

impl Notify {
    pub fn new() -> Notify {
        Notify::default()
    }

    #[inline]
    pub fn notified(&self) -> Notified<'_> {
        Notified {
            notify: self,
            epoch: self.epoch.get(),
            ticket: None,
        }
    }

    /// Wakes all waiters. Has no effect on later ones.
    #[inline]
    pub fn notify_waiters(&self) {
        self.epoch.set(self.epoch.get() + 1);
        while let Some((_, waker)) = self.pop_first() {
            waker.wake();
        }
    }

    /// Wakes the longest waiter. If there is none, the next one does not wait.
    pub fn notify_one(&self) {
        match self.pop_first() {
            Some((ticket, waker)) => {
                self.granted.borrow_mut().push(ticket);
                waker.wake();
            }
            None => self.permit.set(true),
        }
    }

    fn pop_first(&self) -> Option<(u64, Waker)> {
        self.waiting.borrow_mut().pop_front()
    }

    fn position(&self, ticket: u64) -> Option<usize> {
        self.waiting
            .borrow()
            .binary_search_by_key(&ticket, |(ticket, _)| *ticket)
            .ok()
    }

    /// Returns whether `notify_one` had chosen this waiter.
    fn take_grant(&self, ticket: u64) -> bool {
        let mut granted = self.granted.borrow_mut();
        let index = granted.iter().position(|other| *other == ticket);
        index.map(|index| granted.swap_remove(index)).is_some()
    }

    fn leave(&self, ticket: u64) {
        if let Some(index) = self.position(ticket) {
            let waiter = self.waiting.borrow_mut().remove(index);
            drop(waiter);
        } else if self.take_grant(ticket) {
            self.notify_one(); // the chosen waiter no longer waits: wake the next one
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
        match self.ticket {
            Some(ticket) if notify.take_grant(ticket) => {
                self.ticket = None;
                return Poll::Ready(());
            }
            Some(ticket) => {
                let index = notify.position(ticket).expect("only a notification ends a wait");
                notify.waiting.borrow_mut()[index].1.clone_from(cx.waker());
            }
            None if notify.permit.replace(false) => return Poll::Ready(()),
            None => {
                let ticket = notify.next.replace(notify.next.get() + 1);
                self.ticket = Some(ticket);
                notify
                    .waiting
                    .borrow_mut()
                    .push_back((ticket, cx.waker().clone()));
            }
        }
        Poll::Pending
    }
}

impl Drop for Notified<'_> {
    #[inline]
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            self.notify.leave(ticket);
        }
    }
}
