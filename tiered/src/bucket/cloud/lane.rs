//! The threads for one direction of traffic, and the limit on their requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use object_store::ObjectStore;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinHandle;

use super::checksums::Client;
use crate::bucket::{BucketError, OpenError};

/// How long a request waits for one of the others to end.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(60);
/// The most blocking threads, which only resolve host names.
const BLOCKING_THREADS_MAX: usize = 2;

pub(super) struct Lane {
    workers: Vec<Arc<Worker>>,
    next: AtomicUsize,
}

/// One thread. It has a client of its own, because a connection belongs to the runtime that opened it.
pub(super) struct Worker {
    pub(super) client: Client,
    pub(super) runtime: Handle,
    /// Shared by all workers of the lane.
    turns: Arc<Semaphore>,
    /// Dropping it ends the thread.
    _alive: oneshot::Sender<()>,
}

pub(super) type Running<T> = JoinHandle<Result<T, BucketError>>;

impl Lane {
    pub(super) fn start(
        name: &str,
        thread_count: usize,
        requests_max: usize,
        client: impl Fn() -> Result<Client, OpenError>,
    ) -> Result<Lane, OpenError> {
        let turns = Arc::new(Semaphore::new(requests_max));
        let workers = (0..thread_count).map(|_| Worker::start(name, client()?, turns.clone()));
        Ok(Lane {
            workers: workers.collect::<Result<_, _>>()?,
            next: AtomicUsize::new(0),
        })
    }

    pub(super) fn worker(&self) -> &Arc<Worker> {
        &self.workers[self.next.fetch_add(1, Relaxed) % self.workers.len()]
    }

    /// The request continues if the caller stops waiting.
    pub(super) async fn call<T, F>(
        &self,
        request: impl FnOnce(Arc<dyn ObjectStore>) -> F,
    ) -> Result<T, BucketError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, BucketError>> + Send + 'static,
    {
        let worker = self.worker();
        result_of(
            worker
                .begin(request(worker.client.current().store().clone()))
                .await?,
        )
        .await
    }
}

/// The libraries log each retry, and at their lower levels the URLs and headers of requests.
///
/// tracing does not count `Dispatch::none` as a subscriber. With that, a callsite that this thread reaches first would stay disabled in all
/// threads, also the one that logs panics.
fn silence_this_thread() -> tracing::subscriber::DefaultGuard {
    tracing::subscriber::set_default(tracing::subscriber::NoSubscriber::new())
}

impl Worker {
    fn start(name: &str, client: Client, turns: Arc<Semaphore>) -> Result<Arc<Worker>, OpenError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .thread_name("bucket-resolver")
            .build()?;
        let handle = runtime.handle().clone();
        let (alive, dropped) = oneshot::channel();
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            // Signatures, TLS and copies must not delay a shard on the same core.
            reactor::lower_priority();
            let _silence = silence_this_thread();
            let _ = runtime.block_on(dropped);
        })?;
        Ok(Arc::new(Worker {
            client,
            runtime: handle,
            turns,
            _alive: alive,
        }))
    }

    /// Waits until the lane has room, and starts the request.
    pub(super) async fn begin<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, BucketError>> + Send + 'static,
    ) -> Result<Running<T>, BucketError> {
        let Ok(Ok(turn)) = reactor::timeout(QUEUE_TIMEOUT, self.turns.clone().acquire_owned()).await else {
            return Err(BucketError::Unavailable(
                "too many earlier requests have not ended".to_owned(),
            ));
        };
        Ok(self.runtime.spawn(async move {
            let _turn = turn;
            request.await
        }))
    }
}

pub(super) async fn result_of<T>(running: Running<T>) -> Result<T, BucketError> {
    let lost = |_| BucketError::Unavailable("the client of the store has failed".to_owned());
    running.await.map_err(lost)?
}
