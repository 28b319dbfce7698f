//! Opens one listener: its address, its certificates and the keys for authentication.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use config::{ClientListeners, ListenerSecurity, SecurityProtocol};
use net::listener::Listener;
use node::cluster::tls::BrokerTls;
use node::listeners::Advertised;
use node::machine::address::{self, ListenError};

use super::ListenerAuthentication;
use crate::issuers::AcceptedTokens;
use crate::kerberos::{self, KerberosError};
use crate::tls::{self, Certificates, ListenerTlsError, OfferedTls};

/// Why a listener cannot be opened. Each message names it.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("{0}")]
    Listen(#[from] ListenError),
    #[error("{0}")]
    Tls(#[from] ListenerTlsError),
    #[error("{0}")]
    Kerberos(#[from] KerberosError),
}

/// A socket with its TLS and its authentication.
pub struct OpenListener {
    pub socket: Listener,
    pub authentication: Option<Arc<ListenerAuthentication>>,
    /// `None`: it has no TLS.
    pub tls: Option<OfferedTls>,
}

/// `brokers`: for connections to the same listener of other brokers, if they use it.
pub async fn open(
    name: &str,
    socket: Listener,
    security: Option<&ListenerSecurity>,
    certificates: &Arc<Certificates>,
    brokers: Option<&BrokerTls>,
) -> Result<OpenListener, OpenError> {
    let authentication = match security.and_then(|security| security.sasl.clone()) {
        None => None,
        Some(sasl) => Some(Arc::new(ListenerAuthentication {
            kerberos: match &sasl.kerberos {
                Some(settings) => Some(kerberos::service(name, settings).await?),
                None => None,
            },
            tokens: sasl
                .tokens
                .as_ref()
                .map(|settings| AcceptedTokens::new(name, settings)),
            sasl,
        })),
    };
    let tls = security.and_then(|security| security.tls.as_ref());
    let tls = tls.map(|settings| OfferedTls::new(name, settings, certificates, brokers));
    let tls = tls.transpose()?;
    Ok(OpenListener {
        socket: match &tls {
            Some(tls) => socket.with_tls(tls.server()),
            None => socket.without_tls(),
        },
        authentication,
        tls,
    })
}

/// Finds out whether the listeners that are `wanted` can be opened, and closes them again. Of those that are `open` already,
/// only keys and certificates are tried.
pub async fn try_out(wanted: ClientListeners, open: &ClientListeners) -> Result<(), OpenError> {
    let has = |listeners: &ClientListeners, name: &str| listeners.bound.iter().any(|one| one.name == name);
    let closing: Vec<u16> = open
        .bound
        .iter()
        .filter(|listener| !has(&wanted, &listener.name))
        .map(|listener| listener.endpoint.port)
        .collect();
    for listener in wanted.bound.iter().filter(|one| !has(open, &one.name)) {
        if !closing.contains(&listener.endpoint.port) {
            drop(address::reserve(&listener.endpoint).await?);
        }
        let security = wanted.security.get(&listener.name);
        let sasl = security.and_then(|security| security.sasl.as_ref());
        if let Some(settings) = sasl.and_then(|sasl| sasl.kerberos.as_ref()) {
            kerberos::service(&listener.name, settings).await?;
        }
    }
    Ok(reactor::background(move || tls::check(&wanted)).await?)
}

/// The addresses for clients. Port 0 is replaced by the port that was bound.
pub fn advertised(listeners: &ClientListeners, bound: &BTreeMap<String, SocketAddr>) -> Vec<Advertised> {
    let advertised = listeners.advertised.iter().cloned().map(|mut listener| {
        if listener.endpoint.port == 0 {
            listener.endpoint.port = bound.get(&listener.name).map_or(0, SocketAddr::port);
        }
        let security = listeners.security.get(&listener.name);
        Advertised {
            protocol: security.map_or(SecurityProtocol::Plaintext, |security| security.protocol),
            listener,
        }
    });
    advertised.collect()
}
