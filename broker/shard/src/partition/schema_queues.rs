//! The order of a connection's batches while one of them waits for the schema registry (invariant 5).
//!
//! Other connections do not wait: a producer of unknown ids delays only itself. An idempotent producer that has reconnected
//! sends the waiting batch again, and the log stores only one of the two.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::task::{Poll, Waker};

use net::connection::ConnectionId;

type QueueKey = (ConnectionId, u64);

/// Bounded by the requests in flight.
#[derive(Default)]
pub struct SchemaQueues {
    waiting: RefCell<BTreeMap<QueueKey, Option<Waker>>>,
    next_ticket: Cell<u64>,
}

impl SchemaQueues {
    pub fn is_empty(&self) -> bool {
        self.waiting.borrow().is_empty()
    }

    pub fn has(&self, client: ConnectionId) -> bool {
        self.first_of(client).is_some()
    }

    pub fn join(&self, client: ConnectionId) -> SchemaTicket<'_> {
        let key = (client, self.next_ticket.get());
        self.next_ticket.set(key.1 + 1);
        self.waiting.borrow_mut().insert(key, None);
        SchemaTicket { queues: self, key }
    }

    fn first_of(&self, client: ConnectionId) -> Option<QueueKey> {
        let waiting = self.waiting.borrow();
        let first = waiting.range((client, 0)..=(client, u64::MAX)).next();
        first.map(|(key, _)| *key)
    }
}

/// A place in a connection's queue. Dropping it wakes the next batch, which runs after the holder's next wait begins.
pub struct SchemaTicket<'a> {
    queues: &'a SchemaQueues,
    key: QueueKey,
}

impl SchemaTicket<'_> {
    /// Waits until all earlier batches of the connection have left the queue.
    pub async fn reached(&self) {
        std::future::poll_fn(|cx| {
            if self.queues.first_of(self.key.0) == Some(self.key) {
                return Poll::Ready(());
            }
            let waker = Some(cx.waker().clone());
            self.queues.waiting.borrow_mut().insert(self.key, waker);
            Poll::Pending
        })
        .await;
    }
}

impl Drop for SchemaTicket<'_> {
    fn drop(&mut self) {
        let queues = self.queues;
        let left = queues.waiting.borrow_mut().remove(&self.key);
        drop(left);
        let next = queues.first_of(self.key.0);
        let waker = next.and_then(|next| queues.waiting.borrow_mut().get_mut(&next)?.take());
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}
