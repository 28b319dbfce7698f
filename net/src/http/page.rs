//! Reads one page of a broker. The request may carry a password, so it uses no proxy and follows no redirection.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use ureq::Agent;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{Connector, NextTimeout, TcpConnector};

use super::tls_connector::TlsConnector;
use crate::tls::TlsClient;

/// ureq's list of addresses has room for this many.
const ADDRESSES_MAX: usize = 16;

pub struct PageRequest {
    /// `HOST:PORT`
    pub authority: String,
    /// The addresses of that host. The request goes to no other.
    pub addresses: Vec<SocketAddr>,
    /// Path and query of the URL.
    pub target: String,
    pub tls: Option<TlsClient>,
    /// The header `Authorization`.
    pub authorization: Option<String>,
    pub body_bytes_max: u64,
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub body: Bytes,
}

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("{0}")]
    Connect(io::Error),
    #[error("no response in time")]
    Timeout,
    #[error("{0}")]
    Exchange(ureq::Error),
}

impl From<ureq::Error> for HttpError {
    fn from(error: ureq::Error) -> HttpError {
        use io::ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable};
        match error {
            ureq::Error::Io(error)
                if matches!(
                    error.kind(),
                    ConnectionRefused | HostUnreachable | NetworkUnreachable
                ) =>
            {
                HttpError::Connect(error)
            }
            ureq::Error::Timeout(_) => HttpError::Timeout,
            error => HttpError::Exchange(error),
        }
    }
}

/// Returns the response, whatever its status is.
#[reactor::boxed(?Send)]
pub async fn get_page(request: PageRequest) -> Result<Response, HttpError> {
    reactor::background_foreign(move || get(request)).await
}

/// Blocks the thread.
fn get(page: PageRequest) -> Result<Response, HttpError> {
    let config = Agent::config_builder()
        .proxy(None)
        .max_redirects(0)
        .http_status_as_error(false)
        .timeout_global(Some(page.timeout))
        .user_agent("ringlog")
        .build();
    let scheme = if page.tls.is_some() { "https" } else { "http" };
    let connector = ().chain(TcpConnector::default()).chain(TlsConnector::Client(page.tls));
    let agent = Agent::with_parts(config, connector, Resolved(page.addresses));
    let mut request = agent.get(format!("{scheme}://{}{}", page.authority, page.target));
    if let Some(authorization) = &page.authorization {
        request = request.header("Authorization", authorization);
    }
    let response = request.call()?;
    let status = response.status().as_u16();
    let body = response.into_body().into_with_config().limit(page.body_bytes_max);
    Ok(Response {
        status,
        body: body.read_to_vec()?.into(),
    })
}

#[derive(Debug)]
struct Resolved(Vec<SocketAddr>);

impl Resolver for Resolved {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let mut addresses = self.empty();
        for address in self.0.iter().take(ADDRESSES_MAX) {
            addresses.push(*address);
        }
        Ok(addresses)
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use reactor::{Listener, SendChunk};

    use super::*;

    /// Returns the request that a server has got, and the result of its `answer`.
    fn exchange(answer: &'static str) -> (String, Result<Response, HttpError>) {
        let both = async {
            let listener = Listener::bind(([127, 0, 0, 1], 0).into()).unwrap();
            let client = reactor::spawn(get_page(PageRequest {
                authority: "broker:1".to_owned(),
                addresses: vec![listener.local_addr()],
                target: "/groups/a%2Fb".to_owned(),
                tls: None,
                authorization: Some("Basic eA==".to_owned()),
                body_bytes_max: 10,
                timeout: Duration::from_secs(600),
            }));
            let (socket, mut request) = (
                listener.accept().await.unwrap().0.attach().unwrap(),
                BytesMut::new(),
            );
            while !request.ends_with(b"\r\n\r\n") {
                assert_ne!(socket.recv(&mut request).await.unwrap(), 0);
            }
            socket.send(vec![SendChunk::Bytes(answer.into())]).await.unwrap();
            drop(socket);
            (String::from_utf8_lossy(&request).to_lowercase(), client.await)
        };
        reactor::run(reactor::Config::default(), both).unwrap()
    }

    /// Breaks in production: a probe cannot tell why a broker is not ready, or a redirection takes its password elsewhere.
    #[test]
    fn any_status_is_returned_with_its_body() {
        let (request, response) = exchange("HTTP/1.1 503 No\r\nContent-Length: 4\r\n\r\nbusy");
        for line in [
            "get /groups/a%2fb http/1.1",
            "host: broker:1",
            "authorization: basic ea==",
        ] {
            assert!(request.lines().any(|sent| sent == line), "{request}");
        }
        let response = response.unwrap();
        assert_eq!((response.status, &response.body[..]), (503, &b"busy"[..]));
        let (_, moved) = exchange("HTTP/1.1 302 Found\r\nLocation: /there\r\nContent-Length: 0\r\n\r\n");
        assert_eq!(moved.unwrap().status, 302);
    }

    /// Breaks in production: a server takes the command's memory, or half of a response is taken for all of it.
    #[test]
    fn bad_responses_are_errors() {
        for answer in [
            "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell",
            "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n12345678901",
            "SSH-2.0-OpenSSH\r\n",
        ] {
            assert!(
                matches!(exchange(answer).1, Err(HttpError::Exchange(_))),
                "{answer}"
            );
        }
    }
}
