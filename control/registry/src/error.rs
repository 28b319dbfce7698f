//! Error codes of the REST API. Clients branch on the numbers.

use crate::authorization::Denial;
use crate::http::Response;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum Code {
    BadRequest = 400,
    Unauthorized = 401,
    NotFound = 404,
    MethodNotAllowed = 405,
    BodyTooLarge = 413,
    UnsupportedMediaType = 415,
    Unprocessable = 422,
    Internal = 500,
    Unavailable = 503,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    ConfigNotFound = 40408,
    ModeNotFound = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidCompatibilityLevel = 42203,
    InvalidMode = 42204,
    OperationNotPermitted = 42205,
    ReferenceExists = 42206,
    IdDoesNotMatch = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    InvalidRuleSet = 42210,
    ContextNotEmpty = 42211,
    Store = 50001,
    Timeout = 50002,
    Forwarding = 50003,
    NoLeader = 50004,
}

impl Code {
    /// The member `error_code` of the answer.
    pub const fn number(self) -> u32 {
        self as u32
    }

    /// The HTTP status: the first three digits.
    pub const fn status(self) -> u16 {
        let number = self.number();
        (if number < 1000 { number } else { number / 100 }) as u16
    }

    pub(crate) fn because(self, message: impl Into<String>) -> Refusal {
        let mut message = message.into();
        if message.len() > MAX_MESSAGE_BYTES {
            let end = (0..=MAX_MESSAGE_BYTES).rfind(|&end| message.is_char_boundary(end));
            message.truncate(end.unwrap_or(0));
            message.push_str("...");
        }
        Refusal {
            code: self,
            message,
            denial: None,
        }
    }
}

/// The reason why a request is rejected.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub code: Code,
    pub message: String,
    pub denial: Option<Denial>,
}

impl Refusal {
    pub fn response(&self) -> Response {
        Response::error(self.code, &self.message)
    }
}

/// Messages quote the client's text, and clients log them.
const MAX_MESSAGE_BYTES: usize = 16 << 10;
