//! Binds the port, and starts to serve it.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use config::{REGISTRY_LISTEN, REGISTRY_LISTENER};
use futures_util::FutureExt;
use node::http::{self, Connection, Limits};
use node::machine::address::{self, ListenError};
use node::tls::{self, ListenerTlsError};

use super::hosts::Hosts;
use super::port::Port;
use crate::registry::host::Host;

/// A guess: hundreds of applications, many of them behind one proxy. The requests of all connections fit the mailbox of the thread.
const CONNECTIONS: Limits = Limits {
    short: 256,
    // Applications start together, and the first TLS handshake of a JVM is slow.
    crowded_timeout: Duration::from_secs(2),
    kept: 768,
    kept_per_address: 384,
};

#[derive(Debug, thiserror::Error)]
pub enum PortError {
    #[error("the schema registry {0}; {REGISTRY_LISTEN} sets another address")]
    Listen(#[from] ListenError),
    #[error("{0}")]
    Tls(#[from] ListenerTlsError),
    #[error("the thread of the schema registry has ended: see the log above")]
    ThreadLost,
}

/// Serves the port as long as this thread runs. Returns the bound address, or `None` if the registry has no port.
pub async fn open(host: Rc<Host>) -> Result<Option<SocketAddr>, PortError> {
    let Some(config) = &host.node.config.registry else {
        return Ok(None);
    };
    let Some(endpoint) = &config.listen else {
        return Ok(None);
    };
    let mut listener = address::bind(endpoint).await?;
    if let Some(settings) = &config.tls {
        let certificates = &host.node.certificates;
        listener = listener.with_tls(tls::offer(REGISTRY_LISTENER, settings, certificates, None)?);
    }
    let bound = listener.local_addr();
    let port = Rc::new(Port::new(Hosts::new(config, bound), host.clone()));
    let service =
        move |request, connection: &Connection| port.clone().respond(request, connection).boxed_local();
    reactor::spawn(http::serve(listener, CONNECTIONS, Rc::new(service))).detach();
    Ok(Some(bound))
}
