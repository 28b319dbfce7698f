//! Resolves names of machines, and listens on them.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use config::{BrokerConfig, ClientListeners, Endpoint};
use net::listener::Listener;

/// Why a listener cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}: {source}")]
pub struct ListenError {
    pub address: String,
    pub source: io::Error,
}

pub async fn listen_admin(config: &BrokerConfig) -> Result<Option<Listener>, ListenError> {
    match &config.admin_listener {
        Some(endpoint) => Ok(Some(bind(endpoint).await?)),
        None => Ok(None),
    }
}

/// How long to wait for the directories and addresses of a killed predecessor. The kernel frees its memory before it closes
/// its files. It ends its ring some time after the process, and only then closes the socket that its accept holds.
pub const PREDECESSOR_TIMEOUT: Duration = Duration::from_secs(3);
const BIND_AGAIN_AFTER: Duration = Duration::from_millis(20);

/// [Reserves](reserve) the address, and listens at once.
pub async fn bind(endpoint: &Endpoint) -> Result<Listener, ListenError> {
    let mut listener = reserve(endpoint).await?;
    listen(&mut listener)?;
    Ok(listener)
}

pub fn listen(listener: &mut Listener) -> Result<(), ListenError> {
    listener.listen().map_err(|source| ListenError {
        address: listener.local_addr().to_string(),
        source,
    })
}

/// Binds the first address of the host. An empty host means all addresses of this machine. As in Kafka, so does `0.0.0.0`. Connections
/// are refused until [`listen`].
pub async fn reserve(endpoint: &Endpoint) -> Result<Listener, ListenError> {
    let failed = |source| ListenError {
        address: endpoint.to_string(),
        source,
    };
    let address = match endpoint.host.is_empty() {
        true => None,
        false => {
            let found = reactor::resolve(&endpoint.host, endpoint.port).await;
            let unknown = |error| failed(io::Error::new(io::ErrorKind::AddrNotAvailable, error));
            let first = found.map_err(unknown)?.first().copied();
            Some(first.ok_or_else(|| failed(io::ErrorKind::AddrNotAvailable.into()))?)
        }
    };
    let give_up = reactor::now() + PREDECESSOR_TIMEOUT;
    loop {
        let bound = match address {
            Some(address) if address.ip() == Ipv4Addr::UNSPECIFIED => bind_ipv4_and_more(endpoint.port),
            Some(address) => Listener::reserve(address),
            None => bind_everywhere(endpoint.port),
        };
        match bound {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && reactor::now() < give_up => {
                reactor::sleep(BIND_AGAIN_AFTER).await;
            }
            bound => return bound.map_err(failed),
        }
    }
}

/// The wildcard of IPv6 accepts IPv4, too. Some kernels lack IPv6.
fn bind_everywhere(port: u16) -> io::Result<Listener> {
    match Listener::reserve((Ipv6Addr::UNSPECIFIED, port).into()) {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            Listener::reserve((Ipv4Addr::UNSPECIFIED, port).into())
        }
        bound => bound,
    }
}

/// Includes IPv6, unless another socket has this port there.
fn bind_ipv4_and_more(port: u16) -> io::Result<Listener> {
    let ipv4 = || Listener::reserve((Ipv4Addr::UNSPECIFIED, port).into());
    bind_everywhere(port).or_else(|_| {
        // A predecessor may have closed its socket only now. It must not leave this broker without IPv6.
        drop(ipv4()?);
        bind_everywhere(port).or_else(|_| {
            ipv4().inspect(|_| {
                tracing::warn!(port, "the port is in use for IPv6, so 0.0.0.0 accepts only IPv4")
            })
        })
    })
}

/// Replaces empty advertised hosts by the name of this machine that others know.
pub async fn name_this_machine(mut listeners: ClientListeners) -> ClientListeners {
    let unnamed = listeners.advertised.iter_mut();
    let mut unnamed: Vec<_> = unnamed
        .filter(|listener| listener.endpoint.host.is_empty())
        .collect();
    if !unnamed.is_empty() {
        let name = machine_name().await;
        for listener in &mut unnamed {
            listener.endpoint.host.clone_from(&name);
        }
    }
    listeners
}

/// The longest wait for a name server at a start.
const RESOLVER_TIMEOUT: Duration = Duration::from_secs(2);

/// The full name, if the resolver has one. In many networks, other machines cannot resolve the short name.
pub async fn machine_name() -> String {
    let name = reactor::host_name().unwrap_or_else(|_| "localhost".to_owned());
    let asked = reactor::timeout(RESOLVER_TIMEOUT, reactor::canonical_name(&name)).await;
    match asked.unwrap_or(Err(io::ErrorKind::TimedOut.into())) {
        Ok(full) if full.strip_prefix(&name).is_some_and(|rest| rest.starts_with('.')) => full,
        // The resolver may return another name, such as `localhost` if /etc/hosts lists both in one line. Clients
        // could not connect to it.
        Ok(_) => name,
        Err(error) => {
            tracing::warn!(
                host = name,
                %error,
                "clients are told the name of this machine, and it does not resolve here; --advertise (advertised.listeners) \
                 names another one"
            );
            name
        }
    }
}
