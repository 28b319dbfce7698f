//! A client for HTTP/1.1: one request for each connection.

mod request;
mod response;
mod web_server;

pub use request::{HttpError, Request, ask};
pub use response::{InvalidResponse, Response};
pub use web_server::{WebError, ask_url};
