//! A shard's calls to the controller, on whichever broker it runs.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use reactor::{mailbox, oneshot};
use thiserror::Error;
use types::{ErrorCode, Offset};

use crate::controller::{ApiError, Request, Response};
use crate::store::AppendError;

/// Requests of one shard that may wait for the controller. A guess: more than the clients of one core send at
/// once, and little memory at a few hundred bytes each.
pub(super) const MAILBOX_CALLS: usize = 1024;

/// How long a caller waits. Shorter than a client's timeout, so that the client gets an answer.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(15);

/// Why a call has no response.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CallError {
    /// Rejected as a whole; nothing changed.
    #[error(transparent)]
    Refused(#[from] ApiError),
    /// Too many requests wait already; nothing changed. The caller may retry.
    #[error("too many requests wait for the controller")]
    Busy,
    /// There is no controller, or it cannot be reached; nothing changed. The caller may retry.
    #[error("no controller can be reached")]
    NoController,
    /// The controller did not answer: it may still make the change. Retry only requests that are idempotent.
    #[error("the controller has not answered in time")]
    Undecided,
    /// The controller has failed. The next start shows whether the change is durable.
    #[error(transparent)]
    Fault(#[from] ServiceFault),
    /// The controller is stopping or has stopped. The next start shows whether the change was made.
    #[error("the controller has stopped")]
    Stopped,
}

impl CallError {
    /// The error for a client.
    pub fn into_api_error(self) -> ApiError {
        match self {
            CallError::Refused(error) => error,
            CallError::Undecided => ApiError::new(ErrorCode::RequestTimedOut, self.to_string()),
            _ => ApiError::new(ErrorCode::NotController, self.to_string()),
        }
    }
}

/// Why the controller ended by itself. The broker must stop.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ServiceFault {
    /// The metadata log failed.
    #[error("the metadata log: {0}")]
    Log(#[from] AppendError),
    /// The records of other controllers cannot be applied.
    #[error("the metadata log cannot be followed: {0}")]
    Follow(String),
    #[error(
        "the cluster's metadata has moved from {from} to {to}. Start this broker with its present ringlog.store, and with the \
         address of the cluster's store in ringlog.store.next"
    )]
    Moved { from: &'static str, to: String },
    #[error(
        "the cluster's metadata has moved to {0}, while this broker used the previous store. Start it again, and it follows"
    )]
    LeftBehind(&'static str),
    /// The broker's directory is new.
    #[error("the cluster's metadata has moved to {0}. Start a new broker with that store in ringlog.store")]
    MovedBefore(String),
    #[error(
        "another broker is registered with this node id, and answers at {0}: this directory is a copy of its own"
    )]
    IdTaken(config::Endpoint),
    /// Holds the address of the later process.
    #[error("another process, at {0}, has taken over this broker's node id")]
    Superseded(String),
    #[error("the controller's thread is gone")]
    ThreadLost,
}

/// A decision, true on every broker that has the metadata log up to `offset`.
#[derive(Debug)]
pub(super) struct Decided {
    pub(super) response: Response,
    pub(super) offset: Offset,
}

pub(super) type Outcome = Result<Decided, CallError>;

/// A request, and the channel for its answer.
pub(super) struct Call {
    pub(super) request: Request,
    pub(super) answer: oneshot::Sender<Outcome>,
}

/// A shard's way to the controller: created before the shard's thread, attached on it.
pub struct ControllerPort(mailbox::Sender<Call>);

impl ControllerPort {
    pub(super) fn new() -> (ControllerPort, mailbox::Receiver<Call>) {
        let (sender, receiver) = mailbox::channel(MAILBOX_CALLS);
        (ControllerPort(sender), receiver)
    }

    pub fn attach(self) -> ControllerHandle {
        ControllerHandle(Rc::new(RefCell::new(self.0)))
    }
}

/// The controller, as the tasks of one shard see it. Clones share the shard's mailbox.
#[derive(Clone)]
pub struct ControllerHandle(Rc<RefCell<mailbox::Sender<Call>>>);

impl ControllerHandle {
    /// Answers when the change, if any, is durable and every shard of this broker has it. The response has
    /// the same variant as the request. While the controller stays the same, it decides the requests of one
    /// shard in the order of the calls.
    pub async fn call(&self, request: Request) -> Result<Response, CallError> {
        let (answer, response) = reactor::oneshot();
        {
            let mut mailbox = self.0.borrow_mut();
            if mailbox.is_closed() {
                return Err(CallError::Stopped);
            }
            mailbox
                .try_send(Call { request, answer })
                .map_err(|_| CallError::Busy)?;
        }
        match reactor::timeout(CALL_TIMEOUT, response).await {
            Ok(outcome) => outcome
                .unwrap_or(Err(CallError::Stopped))
                .map(|decided| decided.response),
            Err(_) => Err(CallError::Undecided),
        }
    }
}
