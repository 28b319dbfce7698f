//! The queue of a partition whose log is opening or closing. Callers continue in the order in which they
//! came.
//!
//! The order is invariant 5: a producer with five requests in flight expects its batches in the log in the
//! order sent. When the log opens, the first caller continues, and then the next, each when the one before
//! has done its ordered part. New callers join the end of the queue, even when the log is open already. The
//! queue is removed only when it is empty.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use node::log_dirs::ClosedPartition;
use reactor::sync::Notify;
use types::ErrorCode;

use crate::partition::Partition;

/// See the module's documentation. Its length is bounded by the requests in flight.
pub struct OpenQueue {
    /// The log's directory and last state, while no open log can tell them.
    pub closed: RefCell<ClosedPartition>,
    /// The partition that is about to close, while requests in flight may still hold it.
    pub draining: RefCell<Weak<Partition>>,
    waiting: RefCell<BTreeMap<u64, Option<Waker>>>,
    next_ticket: Cell<u64>,
    state: RefCell<State>,
    is_deleted: Cell<bool>,
    finished: Notify,
}

enum State {
    Pending,
    Open(Rc<Partition>),
    Refused(ErrorCode),
}

impl OpenQueue {
    pub fn new(closed: ClosedPartition) -> Rc<OpenQueue> {
        Rc::new(OpenQueue {
            closed: RefCell::new(closed),
            draining: RefCell::default(),
            waiting: RefCell::default(),
            next_ticket: Cell::new(0),
            state: RefCell::new(State::Pending),
            is_deleted: Cell::new(false),
            finished: Notify::new(),
        })
    }

    /// Joins the queue now. The future resolves when it is this caller's turn.
    pub fn join(self: &Rc<OpenQueue>) -> OpenTicket {
        let ticket = self.next_ticket.get();
        self.next_ticket.set(ticket + 1);
        self.waiting.borrow_mut().insert(ticket, None);
        OpenTicket {
            queue: self.clone(),
            ticket,
        }
    }

    pub fn has_waiters(&self) -> bool {
        !self.waiting.borrow().is_empty()
    }

    /// The partition, once the log is open.
    pub fn opened(&self) -> Option<Rc<Partition>> {
        match &*self.state.borrow() {
            State::Open(partition) => Some(partition.clone()),
            State::Pending | State::Refused(_) => None,
        }
    }

    /// The draining partition, while it leads and its followers lack records. Producers with `acks=all` hold it until then.
    pub fn replicating(&self) -> Option<Rc<Partition>> {
        let partition = self.draining.borrow().upgrade()?;
        (partition.leads() && partition.log.high_watermark() < partition.log.end_offset())
            .then_some(partition)
    }

    pub fn open(&self, partition: Rc<Partition>) {
        self.finish(State::Open(partition));
    }

    pub fn refuse(&self, code: ErrorCode) {
        self.finish(State::Refused(code));
    }

    fn finish(&self, state: State) {
        *self.state.borrow_mut() = state;
        self.finished.notify_waiters();
        self.wake_first();
    }

    /// The partition was deleted. All waiting and future callers get `UNKNOWN_TOPIC_OR_PARTITION`.
    pub fn delete(&self) {
        self.is_deleted.set(true);
        self.wake_first();
    }

    pub fn is_deleted(&self) -> bool {
        self.is_deleted.get()
    }

    /// Waits until the log has opened or closed, or failed to.
    pub async fn finished(&self) {
        loop {
            let finished = self.finished.notified();
            if !matches!(*self.state.borrow(), State::Pending) {
                return;
            }
            finished.await;
        }
    }

    fn wake_first(&self) {
        if let Some((_, Some(waker))) = self.waiting.borrow().first_key_value() {
            waker.wake_by_ref();
        }
    }

    fn leave(&self, ticket: u64) {
        let left = self.waiting.borrow_mut().remove(&ticket);
        drop(left);
        self.wake_first();
    }
}

/// A place in the queue; see [`OpenQueue::join`]. Dropping it leaves the queue.
pub struct OpenTicket {
    queue: Rc<OpenQueue>,
    ticket: u64,
}

impl Future for OpenTicket {
    type Output = Result<Rc<Partition>, ErrorCode>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let queue = &self.queue;
        if queue.is_deleted() {
            return Poll::Ready(Err(ErrorCode::UnknownTopicOrPartition));
        }
        let is_first = {
            let mut waiting = queue.waiting.borrow_mut();
            let is_first = waiting.first_key_value().map(|(first, _)| *first) == Some(self.ticket);
            if let Some(waker) = waiting.get_mut(&self.ticket) {
                *waker = Some(cx.waker().clone());
            }
            is_first
        };
        match &*queue.state.borrow() {
            State::Refused(code) => Poll::Ready(Err(*code)),
            // Dropping this wakes the next caller, which is polled after this caller's ordered part.
            State::Open(partition) if is_first => Poll::Ready(Ok(partition.clone())),
            State::Open(_) | State::Pending => Poll::Pending,
        }
    }
}

impl Drop for OpenTicket {
    fn drop(&mut self) {
        self.queue.leave(self.ticket);
    }
}

#[cfg(test)]
mod tests {
    use node::log_dirs::DirIndex;

    use super::*;
    use crate::partition::tests::partition;

    async fn settle() {
        for _ in 0..10 {
            reactor::yield_now().await;
        }
    }

    /// Breaks in production: two batches of one producer swap places while the log opens, and the producer
    /// gets OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[test]
    fn callers_continue_in_order() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let queue = OpenQueue::new(ClosedPartition::new(DirIndex::FIRST));
            let order = Rc::new(RefCell::new(Vec::new()));
            let come = |number: u32| {
                let (ticket, order) = (queue.join(), order.clone());
                reactor::spawn(async move {
                    if ticket.await.is_ok() {
                        order.borrow_mut().push(number);
                    }
                })
            };
            come(1).detach();
            let gone = come(2);
            come(3).detach();
            settle().await;
            assert!(order.borrow().is_empty());
            queue.open(Rc::new(partition(temp.path()).await));
            // before any waiting caller is polled again
            come(4).detach();
            gone.abort();
            settle().await;
            assert_eq!(*order.borrow(), [1, 3, 4]);
            assert!(!queue.has_waiters());
        })
        .unwrap();
    }

    /// Breaks in production: requests hang forever if a partition fails to open, or is deleted while it
    /// opens.
    #[test]
    fn all_callers_fail_if_the_log_does_not_open() {
        reactor::run(reactor::Config::default(), async {
            for (end, code) in [
                (
                    (|queue: &OpenQueue| queue.refuse(ErrorCode::KafkaStorageError)) as fn(&OpenQueue),
                    ErrorCode::KafkaStorageError,
                ),
                (|queue| queue.delete(), ErrorCode::UnknownTopicOrPartition),
            ] {
                let queue = OpenQueue::new(ClosedPartition::new(DirIndex::FIRST));
                let waiting: Vec<_> = (0..3).map(|_| reactor::spawn(queue.join())).collect();
                settle().await;
                end(&queue);
                for waiting in waiting {
                    assert_eq!(waiting.await.err(), Some(code));
                }
            }
        })
        .unwrap();
    }
}
