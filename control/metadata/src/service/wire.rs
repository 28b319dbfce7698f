//! Messages between control threads. They are JSON, so that members of neighbouring versions understand the
//! fields they know.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::port::CallError;
use crate::controller::{ApiError, Ballot, Request, Response};
use types::{BrokerId, ControllerEpoch};

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Question {
    /// Checks that the process answers.
    Ping,
    /// Asks which process answers. Releases up to 0.4.0 do not understand it.
    Identify,
    /// Asks whether the member misses the controller of this epoch, too. Releases up to 0.4.0 do not understand it.
    Suspects(ControllerEpoch),
    /// Asks for the stores of the member. Releases up to 0.5.0 do not understand it.
    Store {
        with_check: bool,
        /// The marker that the member must find in its next store. Release 0.6.0 ignores it.
        #[serde(default)]
        marker: Option<Uuid>,
    },
    /// Asks the member to reply when it has published the metadata log up to this offset. Releases up to 0.7.0 do not understand it.
    Confirm { offset: i64 },
    /// A request to the active controller.
    Decide(Box<Request>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Pong,
    Suspects(bool),
    Store(Box<super::store_survey::MemberStore>),
    /// The answer to [`Question::Identify`].
    Process {
        broker_id: BrokerId,
        incarnation_id: Uuid,
    },
    /// The answer to [`Question::Confirm`].
    Confirmed {
        incarnation_id: Uuid,
        ballot: Ballot,
    },
    /// The decision, true on every broker that has the metadata log up to `offset`.
    Decided {
        response: Box<Response>,
        offset: i64,
        /// The controller's epoch when it took the request. Releases up to 0.6.0 send none.
        #[serde(default)]
        epoch: Option<ControllerEpoch>,
    },
    Refused(ApiError),
    /// Ask the `known` controller instead.
    NotController {
        known: Option<(BrokerId, ControllerEpoch)>,
    },
    /// Too many questions; nothing was done.
    Busy,
    /// The store does not answer, so the change may still be made.
    Undecided,
    /// The question was not understood.
    Misunderstood(String),
}

impl Reply {
    pub(super) fn of(error: CallError) -> Reply {
        match error {
            CallError::Refused(error) => Reply::Refused(error),
            CallError::Busy => Reply::Busy,
            CallError::NoController => Reply::NotController { known: None },
            CallError::Undecided | CallError::Fault(_) | CallError::Stopped => Reply::Undecided,
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        // Serialization cannot fail: all map keys are text, and all types are ours.
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub(super) fn decode(bytes: &[u8]) -> serde_json::Result<Reply> {
        serde_json::from_slice(bytes)
    }
}

impl Question {
    pub(super) fn decode(bytes: &[u8]) -> serde_json::Result<Question> {
        serde_json::from_slice(bytes)
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}
