//! Resolves host names.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};

use crate::background::background_foreign;
#[cfg(feature = "simulation")]
use crate::sim;
use crate::sys;

/// The addresses of a host name, the preferred one first. Never empty.
///
/// # Errors
/// The error of the system's resolver, or `AddrNotAvailable` if it finds no address.
#[crate::boxed(?Send)]
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    #[cfg(feature = "simulation")]
    if let Some(net) = sim::current_net() {
        return net.resolve(host, port);
    }
    let host = host.to_owned();
    // on a helper thread: a name server may take seconds to answer
    let found = background_foreign(move || (host, port).to_socket_addrs().map(Vec::from_iter)).await?;
    if found.is_empty() {
        return Err(io::ErrorKind::AddrNotAvailable.into());
    }
    Ok(found)
}

/// The host name of this machine.
///
/// # Errors
/// If the name is not UTF-8.
pub fn host_name() -> io::Result<String> {
    #[cfg(feature = "simulation")]
    if let Some(name) = sim::current_host_name() {
        return Ok(name);
    }
    sys::name::host_name()
}

/// The canonical name of a host, usually its fully qualified name.
///
/// # Errors
/// The error of the system's resolver, if it does not know the host.
#[crate::boxed(?Send)]
pub async fn canonical_name(host: &str) -> io::Result<String> {
    #[cfg(feature = "simulation")]
    if let Some(net) = sim::current_net() {
        return net.resolve(host, 0).map(|_| host.to_owned());
    }
    let host = host.to_owned();
    // on a helper thread: a name server may take seconds to answer
    background_foreign(move || sys::name::canonical_name(&host)).await
}
