//! Resolves host names. Callers share the lookups of a name, a lookup outlives its callers, and no name waits for another.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::pin::pin;
use std::sync::LazyLock;
use std::time::Duration;

use futures_util::future::{Either, select};

use crate::background::{background_foreign, start_lookup};
use crate::name_cache::{NameCache, NameQuery, Resolved, SharedLookup};
#[cfg(feature = "simulation")]
use crate::sim;
use crate::{connect_to_any, now, sleep, sys, timeout};

/// A connect waits so long for a lookup before it uses the last good addresses. A healthy name server in the same network needs about a
/// millisecond, and the shortest timeout of a caller is 100 ms.
const LOOKUP_WAIT_MAX: Duration = Duration::from_millis(25);
/// An address counts as the host's current one for this time. Name servers cache their answers for longer.
const CURRENT_FOR: Duration = Duration::from_secs(1);
/// Interval of the lookups during a connect that gets no answer. A guess.
const MOVE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The addresses of a host name, the preferred one first. Never empty. It waits for the resolver, and needs no reactor.
///
/// # Errors
/// The error of the system's resolver, or `AddrNotAvailable` if it finds no address.
#[crate::boxed]
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    Ok(result_of(look_up(host)).await?.with_port(port))
}

/// Looks the name up in the background, so that it has addresses when the name server fails.
pub fn refresh_name(host: &str) {
    if host.parse::<IpAddr>().is_err() {
        look_up(host);
    }
}

/// The result of the name's last successful lookup, however old. Empty if there was none.
pub fn last_good_addresses(host: &str, port: u16) -> Vec<SocketAddr> {
    cache()
        .last_good(host)
        .map_or_else(Vec::new, |known| known.with_port(port))
}

/// Like [`connect_to_any`], for a name. Uses its last good addresses if the name server is slow or fails. If they do not answer and the
/// name moves, it also tries the new ones.
///
/// # Errors
/// `AddrNotAvailable` if the name has never had an address. `ConnectionRefused` only from addresses that the name server has just
/// confirmed. Timeline otherwise: a broker moves, its former address refuses, and the controller replaces a leader that has a session.
pub async fn connect_to_host<T, F>(host: &str, port: u16, connect: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    if let Ok(ip) = host.parse::<IpAddr>() {
        return connect_to_any(&[SocketAddr::new(ip, port)], &connect).await;
    }
    let known = current_or_last_good(host).await?;
    let is_current = now() < known.asked_at + CURRENT_FOR;
    let addresses = known.with_port(port);
    let first = pin!(connect_to_any(&addresses, &connect));
    let second = pin!(async {
        let added = added_addresses(host, port, &addresses).await;
        connect_to_any(&added, &connect).await
    });
    let (connected, is_conclusive) = match select(first, second).await {
        Either::Left((connected, _)) => (connected, is_current),
        Either::Right((connected, _)) => (connected, false),
    };
    connected.map_err(|error| match error.kind() {
        io::ErrorKind::ConnectionRefused if !is_conclusive => io::Error::new(
            io::ErrorKind::HostUnreachable,
            "its last known address refuses the connection",
        ),
        _ => error,
    })
}

#[crate::boxed(?Send)]
async fn current_or_last_good(host: &str) -> io::Result<Resolved> {
    let lookup = look_up(host);
    let Some(last_good) = cache().last_good(host) else {
        // No error of a name server may look like the host's own refusal.
        let found = result_of(lookup).await;
        return found.map_err(|error| io::Error::new(io::ErrorKind::AddrNotAvailable, error));
    };
    let wait = (lookup.asked_at + LOOKUP_WAIT_MAX).saturating_since(now());
    match timeout(wait, result_of(lookup)).await {
        Ok(Ok(current)) => Ok(current),
        Ok(Err(_)) | Err(_) => Ok(last_good),
    }
}

/// Waits until the name has addresses that are not among `tried`, and returns those.
#[crate::boxed(?Send)]
async fn added_addresses(host: &str, port: u16, tried: &[SocketAddr]) -> Vec<SocketAddr> {
    loop {
        sleep(MOVE_CHECK_INTERVAL).await;
        let known = current_or_last_good(host).await;
        let mut addresses = known.map(|known| known.with_port(port)).unwrap_or_default();
        addresses.retain(|address| !tried.contains(address));
        if !addresses.is_empty() {
            return addresses;
        }
    }
}

fn cache() -> NameCache {
    static OF_PROCESS: LazyLock<NameCache> = LazyLock::new(NameCache::default);
    #[cfg(feature = "simulation")]
    if let Some(context) = sim::current_context() {
        return context.names;
    }
    OF_PROCESS.clone()
}

fn look_up(host: &str) -> SharedLookup {
    let (lookup, query) = cache().join(now(), host);
    if let Some(query) = query {
        start(query);
    }
    lookup
}

async fn result_of(lookup: SharedLookup) -> io::Result<Resolved> {
    lookup.result.await.map_err(io::Error::other)?
}

fn start(query: NameQuery) {
    #[cfg(feature = "simulation")]
    if let Some(net) = sim::current_net() {
        let (found, delay) = (net.resolve(&query.host, 0), net.name_delay(&query.host));
        if delay.is_zero() {
            return query.finish(found);
        }
        let delayed = async move {
            sleep(delay).await;
            query.finish(found);
        };
        return crate::spawn(delayed).detach();
    }
    start_lookup(move || {
        let found = (query.host.as_str(), 0).to_socket_addrs().map(Vec::from_iter);
        query.finish(found);
    });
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

#[cfg(test)]
mod tests;
