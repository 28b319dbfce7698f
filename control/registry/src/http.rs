//! Requests and responses of the REST API, without a socket.

use crate::error::{Code, Refusal};

/// The media type of answers, unless the client accepts only another one.
pub const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const ANSWER_TYPES: [&str; 3] = [
    CONTENT_TYPE,
    "application/vnd.schemaregistry+json",
    "application/json",
];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// In upper case.
    pub method: String,
    /// Path and query, percent-encoded as the client sent them.
    pub target: String,
    pub content_type: Option<String>,
    pub accept: Option<String>,
    pub body: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub content_type: &'static str,
    pub body: Vec<u8>,
}

impl Request {
    /// A request without headers.
    pub fn new(method: &str, target: &str, body: &[u8]) -> Request {
        Request {
            method: method.to_owned(),
            target: target.to_owned(),
            body: body.to_vec(),
            ..Request::default()
        }
    }

    /// The media type of the answer. A broker that forwards the request sets it on the writer's response.
    pub fn answer_type(&self) -> &'static str {
        let accepted = self.accept.as_deref().unwrap_or_default();
        let is_accepted = |known: &&str| accepted.split(',').any(|range| is_type(range, known));
        ANSWER_TYPES.into_iter().find(is_accepted).unwrap_or(CONTENT_TYPE)
    }

    /// Rejects the media types of web forms, which any foreign page can make a browser send.
    pub(crate) fn check_content_type(&self) -> Result<(), Refusal> {
        let Some(given) = self.content_type.as_deref() else {
            return Ok(());
        };
        if ANSWER_TYPES
            .iter()
            .chain(&["application/octet-stream", ""])
            .any(|known| is_type(given, known))
        {
            return Ok(());
        }
        Err(Code::UnsupportedMediaType.because(format!("Unsupported Content-Type: expected {CONTENT_TYPE}")))
    }
}

impl Response {
    /// An error in Confluent's form: `{"error_code": N, "message": "..."}`.
    pub fn error(code: Code, message: &str) -> Response {
        let body = serde_json::json!({ "error_code": code.number(), "message": message });
        Response {
            status: code.status(),
            content_type: CONTENT_TYPE,
            body: body.to_string().into_bytes(),
        }
    }
}

fn is_type(given: &str, known: &str) -> bool {
    given
        .split(';')
        .next()
        .is_some_and(|name| name.trim().eq_ignore_ascii_case(known))
}
