//! The URL of an HTTP port, for the ready line.

use std::net::SocketAddr;

use config::{Endpoint, ListenerTls, host_and_port};

/// The URL by which a client on this machine reaches the port.
pub fn url(endpoint: &Endpoint, bound: SocketAddr, tls: Option<&ListenerTls>) -> String {
    let host = match bound.ip().is_unspecified() {
        true => "localhost",
        false => &endpoint.host,
    };
    let scheme = if tls.is_some() { "https" } else { "http" };
    format!("{scheme}://{}", host_and_port(host, bound.port()))
}
