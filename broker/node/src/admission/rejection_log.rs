//! Logs connections that the broker rejects or closes. Users of a client find the reason here. A port scan,
//! or a thousand clients with the wrong version, must not fill the log.

use std::fmt::Display;
use std::net::SocketAddr;

use crate::LineLimit;
use crate::audit::shortened;

/// A connection that was closed against its client's will.
pub struct Rejected<'a> {
    pub peer: SocketAddr,
    pub listener: &'a str,
    /// Empty if unknown.
    pub client_id: &'a str,
    pub cause: &'a dyn Display,
}

/// Logs rejected connections at a limited rate, then the number of omitted ones.
#[derive(Clone, Debug, Default)]
pub struct RejectionLog(LineLimit);

impl RejectionLog {
    /// Needs a reactor, which logs the number of omitted connections later.
    pub fn log(&self, rejected: &Rejected<'_>) {
        let omitted = |connections| {
            tracing::warn!(
                connections,
                "more connections were refused in the last ten seconds"
            );
        };
        if !self.0.admits(omitted) {
            return;
        }
        // Strings are logged as escaped fields, so that a client cannot forge log lines.
        let client_id = shortened(rejected.client_id);
        let cause = rejected.cause.to_string();
        let (client, listener) = (rejected.peer, rejected.listener);
        tracing::warn!(cause, %client, listener, client_id, "connection refused");
    }
}
