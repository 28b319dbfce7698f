//! A server of HTTP/1.1 on the reactor. hyper speaks the protocol; this crate bounds the number and the time of connections.
//!
//! A connection begins as a short one: one request, in a few seconds. A service may [keep](Connection::keep) it, for browsers,
//! streams and serializers. The two kinds have separate connection slots, so kept connections never delay a probe.

mod body;
mod connection;
mod server;
mod slots;
mod stream;
mod target;
mod url;

pub use body::{Body, Response, response, text};
pub use connection::Connection;
pub use server::{Request, serve};
pub use target::{decode_percent, path_of};
pub use url::url;
