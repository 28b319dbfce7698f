//! Why a request was not done: the code and the message of the command line, and a status of HTTP.

use client::AskError;
use http::StatusCode;
use operations::Error;

#[derive(Debug, Clone)]
pub struct Failure {
    pub status: StatusCode,
    /// As in the errors of `--json`.
    pub code: &'static str,
    pub message: String,
}

impl Failure {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Failure {
        Failure {
            status,
            code,
            message: message.into(),
        }
    }

    /// A field is missing or wrong.
    pub fn usage(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::BAD_REQUEST, "USAGE", message)
    }

    pub fn not_found(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::NOT_FOUND, "NOT_FOUND", message)
    }

    /// The console itself refuses, before it asks the cluster.
    pub fn forbidden(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::FORBIDDEN, "FORBIDDEN", message)
    }

    /// A limit of the console is reached.
    pub fn busy(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::TOO_MANY_REQUESTS, "BUSY", message)
    }

    pub fn title(&self) -> &'static str {
        match self.status {
            StatusCode::FORBIDDEN => "Not allowed",
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::TOO_MANY_REQUESTS => "The console is busy",
            StatusCode::SERVICE_UNAVAILABLE if self.code == "KAFKA_STORAGE_ERROR" => {
                "A disk is full or has failed"
            }
            StatusCode::SERVICE_UNAVAILABLE => "The cluster does not answer",
            _ => "That did not work",
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let code = error.cause().name;
        let status = match code {
            "SUBJECT_NOT_FOUND" | "VERSION_NOT_FOUND" | "SCHEMA_NOT_FOUND" => StatusCode::NOT_FOUND,
            "INCOMPATIBLE_SCHEMA" => StatusCode::CONFLICT,
            "REGISTRY_UNAVAILABLE" => StatusCode::SERVICE_UNAVAILABLE,
            _ if code.ends_with("AUTHORIZATION_FAILED") => StatusCode::FORBIDDEN,
            "UNKNOWN_TOPIC_OR_PARTITION"
            | "GROUP_ID_NOT_FOUND"
            | "TRANSACTIONAL_ID_NOT_FOUND"
            | "RESOURCE_NOT_FOUND" => StatusCode::NOT_FOUND,
            _ if matches!(&error, Error::Ask(cause) if cause.is_retriable())
                && code != "INVALID_REPLICATION_FACTOR" =>
            {
                StatusCode::SERVICE_UNAVAILABLE
            }
            _ => StatusCode::BAD_REQUEST,
        };
        Failure::new(status, code, error.to_string())
    }
}

impl From<AskError> for Failure {
    fn from(error: AskError) -> Failure {
        Error::Ask(error).into()
    }
}
