//! URLs of web servers and files.

use std::fmt;
use std::path::PathBuf;

use thiserror::Error;

use super::listener::Endpoint;

/// A page or a file to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Url {
    File(PathBuf),
    Http(HttpUrl),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpUrl {
    /// `https`.
    pub has_tls: bool,
    pub endpoint: Endpoint,
    /// Host and port as they are written in the URL.
    pub authority: String,
    /// Path and query.
    pub target: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum UrlError {
    #[error("only http, https and file URLs are supported")]
    Scheme,
    #[error("the URL has no valid host and port")]
    Host,
    #[error("the URL must not have a user or a password")]
    User,
    #[error("a file URL must be file:///PATH")]
    File,
    #[error("the URL has characters that must be escaped")]
    Characters,
}

impl Url {
    pub fn parse(text: &str) -> Result<Url, UrlError> {
        let (scheme, rest) = text.split_once(':').ok_or(UrlError::Scheme)?;
        let (has_tls, port) = match scheme.to_ascii_lowercase().as_str() {
            "http" => (false, 80),
            "https" => (true, 443),
            "file" => {
                // Kafka takes the path as it is, without decoding escapes.
                let path = rest
                    .strip_prefix("//localhost")
                    .or_else(|| rest.strip_prefix("//"));
                let path = path.unwrap_or(rest);
                return match path.starts_with('/') {
                    true => Ok(Url::File(path.into())),
                    false => Err(UrlError::File),
                };
            }
            _ => return Err(UrlError::Scheme),
        };
        if !rest.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(UrlError::Characters);
        }
        let rest = rest.strip_prefix("//").ok_or(UrlError::Host)?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err(UrlError::User);
        }
        let has_port = authority.rsplit(']').next().is_some_and(|end| end.contains(':'));
        let endpoint = match has_port {
            true => Endpoint::parse(authority),
            false => Endpoint::parse(&format!("{authority}:{port}")),
        };
        Ok(Url::Http(HttpUrl {
            has_tls,
            endpoint: endpoint
                .ok()
                .filter(|endpoint| !endpoint.host.is_empty() && endpoint.port != 0)
                .ok_or(UrlError::Host)?,
            authority: authority.to_owned(),
            target: match target.starts_with('/') {
                true => target.to_owned(),
                false => format!("/{target}"),
            },
        }))
    }
}

/// The text of an invalid URL, for a message. It is hidden if it may have a user and a password.
pub(super) fn shown(url: &str) -> &str {
    if url.contains('@') { "[hidden]" } else { url }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Url::File(path) => write!(f, "file://{}", path.display()),
            Url::Http(url) => {
                let scheme = if url.has_tls { "https" } else { "http" };
                write!(f, "{scheme}://{}{}", url.authority, url.target)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_and_printed() {
        let http = |text: &str| match Url::parse(text) {
            Ok(Url::Http(url)) => (url.has_tls, url.endpoint.to_string(), url.target),
            other => panic!("{text}: {other:?}"),
        };
        for (text, has_tls, endpoint, target) in [
            ("https://a.b/c/d?e=f", true, "a.b:443", "/c/d?e=f"),
            ("HTTP://a:8080", false, "a:8080", "/"),
            ("http://[::1]:81?x#y", false, "[::1]:81", "/?x"),
            ("http://[::1]/", false, "[::1]:80", "/"),
        ] {
            assert_eq!(
                http(text),
                (has_tls, endpoint.to_owned(), target.to_owned()),
                "{text}"
            );
        }
        for text in ["https://a.b:1/c?d", "file:///etc/keys.json"] {
            assert_eq!(Url::parse(text).unwrap().to_string(), text);
        }
        for text in ["file:/k", "file:///k", "file://localhost/k"] {
            assert_eq!(Url::parse(text), Ok(Url::File("/k".into())), "{text}");
        }
    }

    #[test]
    fn invalid_urls_are_rejected() {
        for (text, error) in [
            ("", UrlError::Scheme),
            ("/etc/keys.json", UrlError::Scheme),
            ("ftp://a/", UrlError::Scheme),
            ("http:a", UrlError::Host),
            ("http://", UrlError::Host),
            ("http://a:b/", UrlError::Host),
            ("http://:80/", UrlError::Host),
            ("http://u:p@a/", UrlError::User),
            ("http://a/b c", UrlError::Characters),
            ("http://a/\r\nx:y", UrlError::Characters),
            ("file://host/k", UrlError::File),
            ("file:k", UrlError::File),
        ] {
            assert_eq!(Url::parse(text), Err(error), "{text}");
        }
    }
}
