//! Errors in Kafka's codes and words. They reject a request; the controller continues.

use std::fmt;

use serde::{Deserialize, Serialize};
use types::ErrorCode;

use config::{ConfigError, ConfigErrorKind, Resource};

/// Why a request, or one item of it, was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiError {
    pub code: ErrorCode,
    /// `None` where Kafka sends only the code.
    pub message: Option<String>,
}

impl ApiError {
    /// A live process has the id that a broker wants to register.
    pub(crate) fn duplicate_broker() -> ApiError {
        ApiError::new(
            ErrorCode::DuplicateBrokerRegistration,
            "Another broker is registered with that broker id.",
        )
    }

    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        ApiError {
            code,
            message: Some(message.into()),
        }
    }

    /// An error without a message.
    pub fn of(code: ErrorCode) -> Self {
        ApiError { code, message: None }
    }

    pub fn config(error: &ConfigError, resource: Resource) -> Self {
        let code = match error.kind(resource) {
            ConfigErrorKind::InvalidConfig => ErrorCode::InvalidConfig,
            ConfigErrorKind::InvalidRequest => ErrorCode::InvalidRequest,
        };
        ApiError::new(code, error.to_string())
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.message {
            Some(message) => write!(f, "{:?}: {message}", self.code),
            None => write!(f, "{:?}", self.code),
        }
    }
}

impl std::error::Error for ApiError {}
