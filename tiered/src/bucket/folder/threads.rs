//! Threads for calls of the file system.

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::bucket::BucketError;

/// A disk needs a few requests at a time. A guess.
const THREAD_COUNT: usize = 4;
/// When the queue is full, callers wait.
const QUEUE_MAX: usize = 256;
const FULL_RETRY: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_secs(60);

type Job = Box<dyn FnOnce() + Send>;

/// The threads end with the last clone.
#[derive(Clone)]
pub(super) struct Threads(SyncSender<Job>);

impl Threads {
    pub(super) fn start(name: &str) -> io::Result<Threads> {
        let (sender, receiver) = sync_channel(QUEUE_MAX);
        let jobs = Arc::new(Mutex::new(receiver));
        for _ in 0..THREAD_COUNT {
            let jobs = jobs.clone();
            std::thread::Builder::new().name(name.to_owned()).spawn(move || {
                // Copies must not delay a shard on the same core.
                reactor::lower_priority();
                while let Some(job) = next(&jobs) {
                    job();
                }
            })?;
        }
        Ok(Threads(sender))
    }

    /// Work that has not begun is skipped if the caller stops waiting.
    pub(super) async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, BucketError> + Send + 'static,
    ) -> Result<T, BucketError> {
        let (answer, answered) = reactor::oneshot();
        let mut job: Job = Box::new(move || {
            if !answer.is_closed() {
                let _ = answer.send(work());
            }
        });
        let done = async move {
            while let Err(TrySendError::Full(refused)) = self.0.try_send(job) {
                job = refused;
                reactor::sleep(FULL_RETRY).await;
            }
            answered.await
        };
        match reactor::timeout(TIMEOUT, done).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(BucketError::Unavailable(
                "the file system does not answer".to_owned(),
            )),
        }
    }

    /// Drops a value on one of the threads. If the queue is full, it is dropped here.
    pub(super) fn discard(&self, value: impl Send + 'static) {
        let _ = self.0.try_send(Box::new(move || drop(value)));
    }
}

fn next(jobs: &Mutex<Receiver<Job>>) -> Option<Job> {
    jobs.lock().ok()?.recv().ok()
}
