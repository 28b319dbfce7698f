//! The error of ringlog's own admin APIs, which travel as JSON.

use serde::{Deserialize, Serialize};

use crate::ErrorCode;

/// The code decides whether a client retries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    pub code: ErrorCode,
    /// The cause and the remedy.
    pub message: String,
}

impl Refusal {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Refusal {
        let message = message.into();
        Refusal { code, message }
    }

    /// Nothing has changed, and clients retry by themselves.
    pub fn busy() -> Refusal {
        let message = "The broker is starting or stopping, or has too many requests of this kind. Try again.";
        Refusal::new(ErrorCode::ThrottlingQuotaExceeded, message)
    }
}
