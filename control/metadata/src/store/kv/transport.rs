//! Connections to a member of etcd or ZooKeeper: its name, TCP and TLS. They are made on the thread of tokio.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use config::Endpoint;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
pub use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use super::CALL_MAX;

/// The TLS of connections to the store. Its files may change while the broker runs. The client uses changed ones only after the store
/// has accepted them: they may be incomplete, or be replaced before the store's own.
pub trait StoreCertificates: Send + Sync {
    /// The configuration that was read at the start, or accepted last.
    fn used(&self) -> Arc<ClientConfig>;
    /// Reads the files. Returns their configuration if it is valid, and not the one in use.
    fn changed(&self) -> Option<Arc<ClientConfig>>;
    /// A connection was made with the last result of [`StoreCertificates::changed`].
    fn accept(&self);
    /// A member was reached, but no connection can be made with that result.
    fn reject(&self, why: &str);
}

pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    #[error("cannot connect to {0}: {1}")]
    Unreachable(Endpoint, io::Error),
    #[error("TLS with {0} failed: {1}")]
    Tls(Endpoint, io::Error),
}

/// Each `round` begins with the name's next address, so that a stopped server does not hide the others behind its name.
pub(super) async fn connect(
    member: &Endpoint,
    round: usize,
    tls: Option<Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, ConnectError> {
    let stream = connect_tcp(member, round).await;
    let stream = stream.map_err(|error| ConnectError::Unreachable(member.clone(), error))?;
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    let failed = |error| ConnectError::Tls(member.clone(), error);
    let name = ServerName::try_from(member.host.clone()).map_err(|error| failed(io::Error::other(error)))?;
    let stream = TlsConnector::from(tls).connect(name, stream).await;
    Ok(Box::new(stream.map_err(failed)?))
}

async fn connect_tcp(member: &Endpoint, round: usize) -> io::Result<TcpStream> {
    let addresses = addresses(member).await?;
    let count = addresses.len().max(1);
    let mut failure = io::Error::from(io::ErrorKind::TimedOut);
    for address in addresses.iter().cycle().skip(round % count).take(count) {
        match timeout(CALL_MAX / count as u32, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Ok(Err(error)) => failure = error,
            Err(_) => {}
        }
    }
    Err(failure)
}

/// The last good addresses replace those of a name server that is slow or fails.
async fn addresses(member: &Endpoint) -> io::Result<Vec<SocketAddr>> {
    let lookup = reactor::resolve(&member.host, member.port);
    let known = reactor::last_good_addresses(&member.host, member.port);
    if known.is_empty() {
        return lookup.await;
    }
    Ok(match timeout(LOOKUP_TIMEOUT, lookup).await {
        Ok(Ok(current)) => current,
        Ok(Err(_)) | Err(_) => known,
    })
}

/// Time that a request of this size may spend on the wire, in addition to a timeout.
pub(super) fn transfer_time(bytes: usize) -> Duration {
    Duration::from_millis(bytes as u64 * 1000 / BYTES_PER_SECOND_MIN)
}

/// How often the files of certificates are read while a connection lives. A new connection always reads them.
pub(super) const RELOAD_INTERVAL: Duration = Duration::from_secs(5);
/// A slower name server would take much of a call's timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(250);
/// The slowest link to a store: about 1 Mbit/s.
const BYTES_PER_SECOND_MIN: u64 = 128 << 10;
