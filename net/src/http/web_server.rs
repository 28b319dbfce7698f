//! Asks the web server at a URL, such as an issuer of tokens.

use std::io;
use std::time::Duration;

use config::{HttpUrl, TlsSettings};

use super::{HttpError, Request, Response};
use crate::tls::{ClientTlsError, HostNameCheck, TlsClient, client_tls};
use crate::transport::Transport;

/// For the whole answer. A guess: an issuer answers in much less than a second.
const PATIENCE: Duration = Duration::from_secs(10);
/// As in Kafka. A set of keys has some kilobytes.
const BODY_BYTES_MAX: usize = 512 * 1024;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error("cannot resolve {host}: {source}")]
    Resolve { host: String, source: io::Error },
    #[error("cannot connect to {host}: {source}")]
    Connect { host: String, source: io::Error },
    #[error("{0}")]
    Tls(#[from] ClientTlsError),
    #[error("{0}")]
    Http(#[from] HttpError),
    #[error("the server answers with status {0}")]
    Status(u16),
    #[error("the server answers that the URL is now {0}")]
    Moved(String),
    #[error("no answer within {} s", PATIENCE.as_secs())]
    Late,
}

/// Sends `request` to the server of `url`, with the URL's target and host. Returns the body.
pub async fn ask_url(
    url: &HttpUrl,
    tls: &TlsSettings,
    request: Request<'_>,
) -> Result<bytes::Bytes, WebError> {
    let request = Request {
        target: &url.target,
        host: &url.authority,
        ..request
    };
    let answered = reactor::timeout(PATIENCE, async {
        let transport = connect(url, tls).await?;
        Ok::<_, WebError>(super::ask(&transport, request, BODY_BYTES_MAX).await?)
    });
    match answered.await.map_err(|_| WebError::Late)?? {
        Response {
            status: 200, body, ..
        } => Ok(body),
        Response {
            status: 300..400,
            location: Some(location),
            ..
        } => Err(WebError::Moved(location)),
        Response { status, .. } => Err(WebError::Status(status)),
    }
}

async fn connect(url: &HttpUrl, tls: &TlsSettings) -> Result<Transport, WebError> {
    let tls = match url.has_tls {
        // Reads files, and so finds changed certificates.
        true => Some(
            reactor::background({
                let tls = tls.clone();
                move || client_tls(&tls, HostNameCheck::Https)
            })
            .await?,
        ),
        false => None,
    };
    let host = &url.endpoint.host;
    let addresses = reactor::resolve(host, url.endpoint.port).await;
    let addresses = addresses.map_err(|source| WebError::Resolve {
        host: host.clone(),
        source,
    })?;
    let mut failure = io::ErrorKind::AddrNotAvailable.into();
    for address in addresses {
        match connect_to(address, host, tls.as_ref()).await {
            Ok(transport) => return Ok(transport),
            Err(error) => failure = error,
        }
    }
    Err(WebError::Connect {
        host: url.endpoint.to_string(),
        source: failure,
    })
}

async fn connect_to(
    address: std::net::SocketAddr,
    host: &str,
    tls: Option<&TlsClient>,
) -> io::Result<Transport> {
    match tls {
        Some(tls) => Transport::connect_tls(address, host, tls).await,
        None => Transport::connect(address).await,
    }
}
