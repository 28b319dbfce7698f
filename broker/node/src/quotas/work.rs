//! Measures the work of a request: the time for which its tasks keep shards busy. Waiting does not count.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use reactor::Instant;

use super::Quotas;

/// The work of one request on all shards.
#[derive(Clone, Debug, Default)]
pub struct Work {
    nanos: Arc<AtomicU64>,
    /// When the task that runs now was polled.
    polled_at: Instant,
}

impl Work {
    /// The work of all tasks before they last began to wait.
    pub fn done(&self) -> Duration {
        Duration::from_nanos(self.nanos.load(Ordering::Relaxed))
    }

    /// [`Work::done`], plus the time since the running task was polled.
    pub fn so_far(&self) -> Duration {
        self.done() + reactor::now().saturating_since(self.polled_at)
    }

    /// Counts the time that `task` takes on its shard.
    pub fn measure<F: Future>(self, quotas: Rc<Quotas>, task: F) -> Measured<F> {
        Measured {
            quotas,
            work: self,
            task: Box::pin(task),
        }
    }
}

/// A task of a request, on one shard.
pub struct Measured<F> {
    quotas: Rc<Quotas>,
    work: Work,
    task: Pin<Box<F>>,
}

impl<F: Future> Future for Measured<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        this.work.polled_at = reactor::now();
        let outer = this.quotas.working.replace(Some(this.work.clone()));
        let polled = this.task.as_mut().poll(cx);
        this.quotas.working.replace(outer);
        let took = reactor::now().saturating_since(this.work.polled_at);
        let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        this.work.nanos.fetch_add(nanos, Ordering::Relaxed);
        polled
    }
}
