//! The way from a shard to the admin API of mirrors, which runs on the main thread.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use coordinator::VisibleTopics;
use mirror::{MirrorRequest, MirrorResponse, Refusal};
use reactor::{mailbox, oneshot};

/// Requests on their way to the main thread, which takes each at once. A guess.
const JOBS_MAX: usize = 64;

/// A request that the client is authorized to make.
pub struct MirrorJob {
    pub request: MirrorRequest,
    /// A refusal names only these topics.
    pub visible_topics: VisibleTopics,
    pub answer: oneshot::Sender<Result<MirrorResponse, Refusal>>,
}

/// Holds `None` before the service starts.
#[derive(Default)]
pub struct MirrorHandle(Mutex<Option<mailbox::Sender<MirrorJob>>>);

impl MirrorHandle {
    /// Opens the service's mailbox. Call it before the broker accepts clients.
    pub fn connect(&self) -> mailbox::Receiver<MirrorJob> {
        let (sender, receiver) = mailbox::channel(JOBS_MAX);
        *self.jobs() = Some(sender);
        receiver
    }

    /// A change runs to its end even if this future is dropped.
    pub async fn ask(
        &self,
        request: MirrorRequest,
        visible_topics: VisibleTopics,
    ) -> Result<MirrorResponse, Refusal> {
        let (answer, answered) = reactor::oneshot();
        let job = MirrorJob {
            request,
            visible_topics,
            answer,
        };
        let is_sent = self
            .jobs()
            .as_mut()
            .is_some_and(|jobs| jobs.try_send(job).is_ok());
        if !is_sent {
            return Err(Refusal::busy());
        }
        answered.await.unwrap_or_else(|_| {
            let failed = "The request has failed: see the broker's log.";
            Err(Refusal::new(types::ErrorCode::UnknownServerError, failed))
        })
    }

    fn jobs(&self) -> MutexGuard<'_, Option<mailbox::Sender<MirrorJob>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for MirrorHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MirrorHandle")
    }
}
