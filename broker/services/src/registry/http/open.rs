//! Binds the port, and starts to serve it.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use config::{REGISTRY_LISTEN, REGISTRY_LISTENER};
use futures_util::FutureExt;
use http_server::Connection;
use node::machine::address::{self, ListenError};
use node::machine::http_limits::HttpLimits;
use security::tls::{self, Certificates, ListenerTlsError};

use super::hosts::Hosts;
use super::port::Port;
use crate::registry::host::Host;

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
        let certificates = host.node.extensions.get::<Arc<Certificates>>();
        listener = listener.with_tls(tls::offer(REGISTRY_LISTENER, settings, certificates, None)?);
    }
    let bound = listener.local_addr();
    let port = Rc::new(Port::new(Hosts::new(config, bound), host.clone()));
    let service =
        move |request, connection: &Connection| port.clone().respond(request, connection).boxed_local();
    let serving = http_server::serve(listener, HttpLimits::REGISTRY, Rc::new(service));
    reactor::spawn(serving).detach();
    Ok(Some(bound))
}
