//! Reads one page of a broker's admin port.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use net::http::{self, HttpError, Request, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::cluster::resolve;
use super::error::AskError;
use super::security::Security;

/// A page is an addition to a command's result, which should not wait long for it.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Longest response. A page about ten thousand members has two megabytes.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'~')
    .remove(b'.');

/// The admin port of a broker.
#[derive(Debug)]
pub struct AdminPort {
    /// `HOST:PORT`
    pub address: String,
    pub has_tls: bool,
}

/// Why an admin port gave no response.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    #[error("{0}")]
    Address(#[from] AskError),
    #[error("TLS needs ssl.truststore.location in the properties")]
    NoTrust,
    #[error("{0}")]
    Connect(io::Error),
    #[error("{0}; is this the admin port, and does it have TLS?")]
    Http(#[from] HttpError),
    #[error("no response within {} ms", .0.as_millis())]
    Timeout(Duration),
}

impl AdminPort {
    /// The body of a page with status 200. `None` for any other response, and if nobody answers.
    #[reactor::boxed(?Send)]
    pub async fn get_page(&self, security: &Security, path: &str) -> Option<Bytes> {
        let response = self.get(security, path, TIMEOUT).await.ok()?;
        (response.status == 200).then_some(response.body)
    }

    /// The response, whatever its status is.
    #[reactor::boxed(?Send)]
    pub async fn get(
        &self,
        security: &Security,
        path: &str,
        timeout: Duration,
    ) -> Result<Response, PageError> {
        let response = reactor::timeout(timeout, self.response(security, path)).await;
        response.map_err(|_| PageError::Timeout(timeout))?
    }

    async fn response(&self, security: &Security, target: &str) -> Result<Response, PageError> {
        let addresses = resolve(&self.address).await?;
        let host = self.address.rsplit_once(':').map_or("", |(host, _)| host);
        let connect = |address| security.connect_to_admin_port(address, host, self.has_tls);
        let connected = reactor::connect_to_any(&addresses, connect).await;
        let (transport, authorization) = connected.map_err(|error| match error.kind() {
            io::ErrorKind::Unsupported if self.has_tls => PageError::NoTrust,
            _ => PageError::Connect(error),
        })?;
        let page = Request {
            target,
            host: &self.address,
            authorization,
        };
        Ok(http::ask(&transport, page, RESPONSE_BYTES_MAX).await?)
    }
}

/// A name as a segment of a path, or as a value in a form.
pub fn encode_segment(name: &str) -> String {
    utf8_percent_encode(name, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::encode_segment;

    /// Breaks in production: a group with a slash in its name has no page.
    #[test]
    fn names_are_encoded() {
        assert_eq!(encode_segment("orders-1.v2_~"), "orders-1.v2_~");
        assert_eq!(encode_segment("a/b é?%"), "a%2Fb%20%C3%A9%3F%25");
    }
}
