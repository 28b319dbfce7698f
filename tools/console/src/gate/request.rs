//! A request, as the broker passes it to the console's thread.

use std::io;
use std::net::SocketAddr;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use http::header::{self, AsHeaderName};
use http::request::Parts;
use net::tls::CertificateDer;

use crate::fields::Fields;

pub struct Request {
    /// Below the console's address.
    pub path: String,
    pub head: Parts,
    /// The body arrives only while the gate reads it, so a stranger's body takes no memory.
    pub body: BoxStream<'static, io::Result<Bytes>>,
    pub browser: Browser,
}

/// The client's end of the connection.
#[derive(Clone)]
pub struct Browser {
    pub address: SocketAddr,
    pub is_encrypted: bool,
    /// The network can read the connection.
    pub is_overheard: bool,
    /// The browser's certificate, followed by the issuers. The browser has proved that it has the key.
    pub certificates: Vec<CertificateDer<'static>>,
    /// The browser has passed the admin port's own check of a user or a certificate.
    pub has_passed_guard: bool,
}

impl Request {
    /// The first value. One that is not ASCII counts as empty, which no check accepts.
    pub(super) fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        let value = self.head.headers.get(name)?;
        Some(value.to_str().unwrap_or_default())
    }

    pub(super) fn query(&self) -> Fields {
        Fields::decode(self.head.uri.query().unwrap_or_default().as_bytes())
    }

    pub(super) fn wants_json(&self) -> bool {
        let accept = self.header(header::ACCEPT).unwrap_or_default();
        accept.contains("application/json") || self.query().has("json")
    }

    /// An open page has sent it by itself, so it is no sign that the user is still there.
    pub(super) fn is_automatic(&self) -> bool {
        self.header("ringlog-automatic").is_some()
    }

    /// All cookies of this name. Other programs on the same host may have set some, in any encoding.
    pub(super) fn cookies(&self, name: &str) -> Vec<&[u8]> {
        let lines = self.head.headers.get_all(header::COOKIE).into_iter();
        let cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        cookies
            .filter_map(|cookie| {
                cookie
                    .trim_ascii()
                    .strip_prefix(name.as_bytes())?
                    .strip_prefix(b"=")
            })
            .collect()
    }

    /// User and password of HTTP's basic authentication.
    pub(super) fn basic(&self) -> Option<(String, String)> {
        let (scheme, encoded) = self.header(header::AUTHORIZATION)?.trim().split_once(' ')?;
        let text = String::from_utf8(types::base64::decode(encoded.trim())?).ok()?;
        let (user, password) = text.split_once(':')?;
        scheme
            .eq_ignore_ascii_case("basic")
            .then(|| (user.to_owned(), password.to_owned()))
    }
}
