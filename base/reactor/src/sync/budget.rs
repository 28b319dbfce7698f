//! A byte budget: a semaphore that serves its waiters in order.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

struct Waiter {
    bytes: usize,
    waker: Waker,
}

/// `available + reserved == total`, where `reserved` is the sum of all live reservations; `kept <= total`.
struct Shared {
    total: usize,
    /// Bytes that only [`Budget::try_overtake`] may take.
    kept: usize,
    available: Cell<usize>,
    next: Cell<u64>,
    /// Waiters in order. No later waiter overtakes them, so small requests do not starve a large one.
    waiters: RefCell<BTreeMap<u64, Waiter>>,
}

/// A byte budget of one reactor. Clones share it.
#[derive(Clone)]
pub struct Budget(Rc<Shared>);

impl Budget {
    pub fn new(bytes: usize) -> Budget {
        Budget::keeping(bytes, 0)
    }

    /// Creates a budget that keeps its last `kept` bytes for [`Budget::try_overtake`].
    pub fn keeping(bytes: usize, kept: usize) -> Budget {
        Budget(Rc::new(Shared {
            total: bytes,
            kept: kept.min(bytes),
            available: Cell::new(bytes),
            next: Cell::new(0),
            waiters: RefCell::new(BTreeMap::new()),
        }))
    }

    pub fn total(&self) -> usize {
        self.0.total
    }

    /// The largest possible reservation.
    pub fn reservable(&self) -> usize {
        self.0.total - self.0.kept
    }

    pub fn available(&self) -> usize {
        self.0.available.get()
    }

    /// Whether somebody waits for bytes.
    #[inline]
    pub fn has_waiters(&self) -> bool {
        !self.0.waiters.borrow().is_empty()
    }

    /// Waits in line until enough bytes are available. A request for more than `reservable` gets exactly that, so that
    /// a too large request does not wait for ever.
    pub async fn reserve(&self, bytes: usize) -> Reservation {
        let bytes = bytes.min(self.reservable());
        let mut waiter = QueuedWaiter {
            budget: &self.0,
            ticket: None,
        };
        poll_fn(|cx| waiter.poll(bytes, cx)).await;
        Reservation {
            budget: self.0.clone(),
            bytes,
        }
    }

    /// Returns `None` if the bytes are not available now, or if others already wait. Limited to `reservable`, as in
    /// `reserve`.
    #[inline]
    pub fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let bytes = bytes.min(self.reservable());
        if self.has_waiters() || bytes > self.0.available_to_all() {
            return None;
        }
        Some(self.take(bytes))
    }

    /// May take the kept bytes too, and overtakes all waiters. For small requests that must not starve.
    pub fn try_overtake(&self, bytes: usize) -> Option<Reservation> {
        (bytes <= self.0.available.get()).then(|| self.take(bytes))
    }

    fn take(&self, bytes: usize) -> Reservation {
        self.0.available.set(self.0.available.get() - bytes);
        Reservation {
            budget: self.0.clone(),
            bytes,
        }
    }
}

impl Shared {
    fn available_to_all(&self) -> usize {
        self.available.get().saturating_sub(self.kept)
    }

    /// Wakes the first waiter if its bytes are available. It takes them itself, then wakes the next.
    fn wake_first(&self) {
        let waiters = self.waiters.borrow();
        if let Some((_, first)) = waiters.first_key_value()
            && first.bytes <= self.available_to_all()
        {
            first.waker.wake_by_ref();
        }
    }
}

/// A waiter's place in the line, given up when dropped.
struct QueuedWaiter<'a> {
    budget: &'a Shared,
    ticket: Option<u64>,
}

impl QueuedWaiter<'_> {
    fn poll(&mut self, bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        let is_first = {
            let waiters = self.budget.waiters.borrow();
            let first = waiters.first_key_value().map(|(ticket, _)| *ticket);
            first == self.ticket
        };
        if is_first && bytes <= self.budget.available_to_all() {
            self.budget.available.set(self.budget.available.get() - bytes);
            self.leave();
            return Poll::Ready(());
        }
        let ticket = *self.ticket.get_or_insert_with(|| {
            let ticket = self.budget.next.get();
            self.budget.next.set(ticket + 1);
            ticket
        });
        self.budget.waiters.borrow_mut().insert(
            ticket,
            Waiter {
                bytes,
                waker: cx.waker().clone(),
            },
        );
        Poll::Pending
    }

    fn leave(&mut self) {
        if let Some(ticket) = self.ticket.take() {
            let waiters = self.budget.waiters.borrow_mut().remove(&ticket);
            drop(waiters);
            self.budget.wake_first();
        }
    }
}

impl Drop for QueuedWaiter<'_> {
    fn drop(&mut self) {
        self.leave();
    }
}

/// Bytes reserved from a [`Budget`]. Dropping returns them.
#[must_use = "a dropped Reservation is given back at once"]
pub struct Reservation {
    budget: Rc<Shared>,
    bytes: usize,
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns some of the bytes, at most all of them.
    pub fn release(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes);
        self.bytes -= bytes;
        self.budget.available.set(self.budget.available.get() + bytes);
        debug_assert!(self.budget.available.get() <= self.budget.total);
        self.budget.wake_first();
    }

    /// Moves some of the bytes, at most all of them, to a reservation of their own.
    #[inline]
    pub fn split(&mut self, bytes: usize) -> Reservation {
        let bytes = bytes.min(self.bytes);
        self.bytes -= bytes;
        Reservation {
            budget: self.budget.clone(),
            bytes,
        }
    }

    /// Joins another reservation to this one.
    ///
    /// # Panics
    /// If they come from different budgets.
    pub fn merge(&mut self, mut other: Reservation) {
        assert!(
            Rc::ptr_eq(&self.budget, &other.budget),
            "reservations of different budgets"
        );
        self.bytes += std::mem::take(&mut other.bytes);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release(self.bytes);
    }
}
