//! Runs tasks on other shards.
//!
//! A task is a closure. It travels through the bounded SPSC mailbox of the two shards. The receiver starts
//! tasks in the order in which they were sent, and returns each result through a oneshot. A task for the own
//! shard starts only when it is awaited. Callers that need an order among partitions do the ordered part
//! themselves (see `api::produce`).
//!
//! Memory: a mailbox holds `MAILBOX_CALLS` tasks. Further tasks wait in a queue at the sender, in order. The
//! requests in flight bound that queue. The byte budget and the per-connection limits of `net::connection`
//! bound the requests.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use reactor::join_all;
use reactor::mailbox;
use reactor::sync::Notify;

use super::Shard;

/// Calls that one mailbox holds. A guess: 64 connections of 16 requests each, all for one other shard.
pub const MAILBOX_CALLS: usize = 1024;

/// How often the sender retries a full mailbox if no new task does.
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(1);

/// A shard's number, below the shard count. It also identifies the shard's mailboxes and metrics.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, PartialOrd, Ord)]
pub struct ShardId(pub usize);

/// A task for another shard, boxed once.
pub type ShardTask = Box<dyn FnOnce(Rc<Shard>) -> Pin<Box<dyn Future<Output = ()>>> + Send>;

/// The other shard ended before it answered: the broker is stopping.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the shard that owns this partition has stopped")]
pub struct ShardGone;

/// The sending ends of this shard's mailboxes.
pub struct Router {
    own: ShardId,
    lanes: Vec<Option<RefCell<Lane>>>,
    overflowed: Notify,
    call_count: Cell<u64>,
}

struct Lane {
    mailbox: mailbox::Sender<ShardTask>,
    overflow: VecDeque<ShardTask>,
}

impl Router {
    /// `mailboxes[i]` leads to shard `i`; the entry of the own shard is `None`.
    pub fn new(own: ShardId, mailboxes: Vec<Option<mailbox::Sender<ShardTask>>>) -> Router {
        let lane = |mailbox| {
            RefCell::new(Lane {
                mailbox,
                overflow: VecDeque::new(),
            })
        };
        Router {
            own,
            lanes: mailboxes.into_iter().map(|mailbox| mailbox.map(lane)).collect(),
            overflowed: Notify::new(),
            call_count: Cell::new(0),
        }
    }

    pub fn own(&self) -> ShardId {
        self.own
    }

    pub fn shard_count(&self) -> usize {
        self.lanes.len()
    }

    /// Tasks that were sent so far. Exported as a metric.
    pub fn call_count(&self) -> u64 {
        self.call_count.get()
    }

    /// Tasks that wait at this sender for room in a mailbox. Exported as a metric.
    pub fn overflow_depth(&self) -> usize {
        self.lanes
            .iter()
            .flatten()
            .map(|lane| lane.borrow().overflow.len())
            .sum()
    }

    /// Sends `work` to another shard now (before the returned future is polled) and resolves to its answer.
    pub fn send<T, F, Fut>(
        &self,
        to: ShardId,
        work: F,
    ) -> impl Future<Output = Result<T, ShardGone>> + use<T, F, Fut>
    where
        T: Send + 'static,
        F: FnOnce(Rc<Shard>) -> Fut + Send + 'static,
        Fut: Future<Output = T> + 'static,
    {
        let (answer, answered) = reactor::oneshot();
        let task: ShardTask = Box::new(move |shard| {
            Box::pin(async move {
                let _requester_may_be_gone = answer.send(work(shard).await);
            })
        });
        self.push(to, task);
        async move { answered.await.map_err(|_| ShardGone) }
    }

    /// Runs `work` on every shard, from a thread that is not a shard. Like [`Router::send`], it sends at once. The
    /// answers are in the order of the shards.
    pub fn everywhere<T, F, Fut>(
        &self,
        work: F,
    ) -> impl Future<Output = Vec<Result<T, ShardGone>>> + use<T, F, Fut>
    where
        T: Send + 'static,
        F: FnOnce(Rc<Shard>) -> Fut + Clone + Send + 'static,
        Fut: Future<Output = T> + 'static,
    {
        let send = |index| self.send(ShardId(index), work.clone());
        join_all(Vec::from_iter((0..self.shard_count()).map(send)))
    }

    fn push(&self, to: ShardId, task: ShardTask) {
        let Some(Some(lane)) = self.lanes.get(to.0) else {
            debug_assert!(false, "no mailbox from {:?} to {to:?}", self.own);
            return;
        };
        self.call_count.set(self.call_count.get() + 1);
        let mut lane = lane.borrow_mut();
        lane.overflow.push_back(task);
        lane.flush();
        if !lane.overflow.is_empty() {
            self.overflowed.notify_waiters();
        }
    }

    /// Moves waiting tasks into mailboxes that have room again, as long as the sender lives. New tasks join
    /// the end of the queue, so the order stays.
    pub async fn drain_overflow(&self) {
        loop {
            for lane in self.lanes.iter().flatten() {
                lane.borrow_mut().flush();
            }
            if self.overflow_depth() > 0 {
                reactor::sleep(TRY_AGAIN_AFTER).await;
            } else {
                self.overflowed.notified().await;
            }
        }
    }
}

impl Lane {
    fn flush(&mut self) {
        if self.mailbox.is_closed() {
            self.overflow.clear(); // dropping a task tells its caller that the shard is gone
            return;
        }
        while let Some(task) = self.overflow.pop_front() {
            if let Err(mailbox::Full(task)) = self.mailbox.try_send(task) {
                self.overflow.push_front(task);
                return;
            }
        }
    }
}

/// Starts the tasks of one mailbox in order of arrival. So the ordered part of each task (up to its first wait)
/// also runs in that order.
pub async fn serve_mailbox(shard: Rc<Shard>, mut mailbox: mailbox::Receiver<ShardTask>) {
    while let Some(task) = mailbox.recv().await {
        reactor::spawn_now(task(shard.clone()));
    }
}
