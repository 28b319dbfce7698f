//! Reads one page of a broker's admin port.

use std::time::Duration;

use bytes::Bytes;
use net::http::{self, Request, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::cluster::resolve;
use super::security::Security;

/// A page is an addition to a command's result, which should not wait long for it.
const PATIENCE: Duration = Duration::from_secs(3);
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

impl AdminPort {
    /// The body of a page with status 200. `None` for any other response, and if nobody answers.
    pub async fn get_page(&self, security: &Security, path: &str) -> Option<Bytes> {
        let response = self.response(security, path);
        let response = reactor::timeout(PATIENCE, response).await.ok()??;
        (response.status == 200).then_some(response.body)
    }

    async fn response(&self, security: &Security, target: &str) -> Option<Response> {
        let addresses = resolve(&self.address).await.ok()?;
        let (host, _) = self.address.rsplit_once(':')?;
        let connect = |address| security.connect_to_admin_port(address, host, self.has_tls);
        let connected = reactor::connect_to_any(&addresses, connect);
        let (transport, authorization) = connected.await.ok()?;
        let page = Request {
            target,
            host: &self.address,
            authorization,
        };
        http::ask(&transport, page, RESPONSE_BYTES_MAX).await.ok()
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
