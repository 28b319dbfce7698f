//! Reads one page of a broker's admin port.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use net::http::{self, HttpError, PageRequest, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::cluster::resolve;
use super::error::AskError;
use super::security::Security;

/// A page is an addition to a command's result, which should not wait long for it.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Longest response. A page about ten thousand members has two megabytes.
const RESPONSE_BYTES_MAX: u64 = 16 << 20;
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
    Http(HttpError),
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
        let response = reactor::timeout(timeout, self.response(security, path, timeout)).await;
        response.map_err(|_| PageError::Timeout(timeout))?
    }

    async fn response(
        &self,
        security: &Security,
        target: &str,
        timeout: Duration,
    ) -> Result<Response, PageError> {
        // The port would not apply the permissions of a dialer's user.
        if security.dialer().is_some() {
            return Err(PageError::Connect(io::ErrorKind::Unsupported.into()));
        }
        let addresses = resolve(&self.address).await?;
        let tls = self
            .has_tls
            .then(|| security.admin_tls().ok_or(PageError::NoTrust));
        // A password does not cross the network without TLS.
        let is_private = self.has_tls || addresses.iter().all(|address| address.ip().is_loopback());
        let page = PageRequest {
            authority: self.address.clone(),
            addresses,
            target: target.to_owned(),
            tls: tls.transpose()?.cloned(),
            authorization: security
                .admin_authorization()
                .filter(|_| is_private)
                .map(str::to_owned),
            body_bytes_max: RESPONSE_BYTES_MAX,
            timeout,
        };
        http::get_page(page).await.map_err(|error| match error {
            HttpError::Connect(error) => PageError::Connect(error),
            HttpError::Timeout => PageError::Timeout(timeout),
            HttpError::Exchange(_) => PageError::Http(error),
        })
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
