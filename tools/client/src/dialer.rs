//! Connections that the program makes itself. The console runs inside a broker, and does not authenticate.

use std::fmt::Debug;
use std::io;

use futures_util::future::LocalBoxFuture;
use net::transport::Transport;

/// Replaces the look-up of names, TLS and authentication.
pub trait Dialer: Debug + Send + Sync {
    /// The client id of all requests on its connections.
    fn client_id(&self) -> &'static str;

    /// The user for whom its connections act, if that is a client.
    fn user(&self) -> Option<&str> {
        None
    }

    /// `address`: `HOST:PORT` of a broker. Returns when the broker accepts requests.
    fn dial<'a>(&'a self, address: &'a str) -> LocalBoxFuture<'a, io::Result<Transport>>;
}
