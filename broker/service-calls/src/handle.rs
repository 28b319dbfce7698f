//! The way from a shard to the admin API of a service that runs on the main thread.

use std::fmt;
use std::sync::Mutex;

use reactor::sync::lock;
use reactor::{mailbox, oneshot};
use types::{ErrorCode, Refusal};

/// Requests on their way to the main thread, which takes each at once. A guess.
const JOBS_MAX: usize = 64;

/// A call that the client is authorized to make.
pub struct ServiceJob<Call, Response> {
    pub call: Call,
    pub answer: oneshot::Sender<Result<Response, Refusal>>,
}

/// Holds `None` before the service starts.
pub struct ServiceHandle<Call, Response>(Mutex<Option<mailbox::Sender<ServiceJob<Call, Response>>>>);

impl<Call: Send, Response: Send> ServiceHandle<Call, Response> {
    /// Opens the service's mailbox. Call it before the broker accepts clients.
    pub fn connect(&self) -> mailbox::Receiver<ServiceJob<Call, Response>> {
        let (sender, receiver) = mailbox::channel(JOBS_MAX);
        *lock(&self.0) = Some(sender);
        receiver
    }

    /// A change runs to its end even if this future is dropped.
    pub async fn ask(&self, call: Call) -> Result<Response, Refusal> {
        let (answer, answered) = reactor::oneshot();
        let job = ServiceJob { call, answer };
        let is_sent = lock(&self.0)
            .as_mut()
            .is_some_and(|jobs| jobs.try_send(job).is_ok());
        if !is_sent {
            return Err(Refusal::busy());
        }
        answered.await.unwrap_or_else(|_| {
            let failed = "The request has failed: see the broker's log.";
            Err(Refusal::new(ErrorCode::UnknownServerError, failed))
        })
    }
}

impl<Call, Response> Default for ServiceHandle<Call, Response> {
    fn default() -> Self {
        ServiceHandle(Mutex::new(None))
    }
}

impl<Call, Response> fmt::Debug for ServiceHandle<Call, Response> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ServiceHandle")
    }
}
