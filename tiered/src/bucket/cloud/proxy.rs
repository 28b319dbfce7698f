//! The web proxy of a request.

use std::fmt;
use std::net::IpAddr;

use hyper::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::{ClientBuilder, Proxy};

use super::failure::root_cause;

/// The proxies of `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`. A cloud's own variable, such as `AWS_PROXY_URL`, replaces them.
pub(super) struct Proxies {
    own_url: Option<String>,
    matcher: Matcher,
}

impl Proxies {
    pub(super) fn of(options: &ClientOptions) -> Proxies {
        let own_url = options.get_config_value(&ClientConfigKey::ProxyUrl);
        let excluded = options.get_config_value(&ClientConfigKey::ProxyExcludes);
        let matcher = match &own_url {
            Some(url) => Matcher::builder()
                .all(url.clone())
                .no(excluded.unwrap_or_default())
                .build_lossy(),
            None => Matcher::from_env(),
        };
        Proxies { own_url, matcher }
    }

    /// reqwest reads the common variables itself.
    pub(super) fn apply(&self, builder: ClientBuilder) -> reqwest::Result<ClientBuilder> {
        Ok(match &self.own_url {
            Some(url) => builder.proxy(Proxy::all(url)?),
            None => builder,
        })
    }

    pub(super) fn name_for(&self, uri: &Uri) -> Option<ProxyName> {
        let proxy = self.matcher.intercept(uri)?;
        // A password may contain an `@`.
        let address = proxy.uri().authority()?.as_str().rsplit('@').next()?;
        Some(ProxyName(address.to_owned()))
    }
}

/// Omits the URLs, which may contain a password.
impl fmt::Debug for Proxies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Proxies")
    }
}

/// Host and port of a proxy.
pub(super) struct ProxyName(String);

impl ProxyName {
    /// An operator may not know that a variable of the machine names a proxy.
    pub(super) fn explain(&self, error: HttpError) -> HttpError {
        if error.kind() != HttpErrorKind::Connect {
            return error;
        }
        let text = format!("through the proxy {}: {}", self.0, root_cause(&error));
        HttpError::new_boxed(HttpErrorKind::Connect, text.into())
    }
}

/// Whether the host is this machine or its metadata service. A proxy would reach its own, and return the credentials of another machine.
pub(super) fn is_local(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    match address.map(|address| address.to_canonical()) {
        Ok(IpAddr::V4(address)) => address.is_loopback() || address.is_link_local(),
        // EC2 and EKS have their services in fd00:ec2::/32.
        Ok(IpAddr::V6(address)) => address.is_loopback() || address.segments().starts_with(&[0xfd00, 0xec2]),
        Err(_) => ["localhost", "metadata.google.internal"]
            .iter()
            .any(|name| host.trim_end_matches('.').eq_ignore_ascii_case(name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a broker asks the proxy for its credentials, and gets the role of the proxy's machine.
    #[test]
    fn loopback_and_metadata_services_are_local() {
        let loopback = ["127.0.0.2", "[::1]", "LOCALHOST"];
        let services = ["169.254.170.2", "[fd00:ec2::23]", "metadata.google.internal"];
        assert!(loopback.into_iter().chain(services).all(is_local));
        assert!(
            !["10.0.0.1", "[fd00::1]", "localhost.example"]
                .into_iter()
                .any(is_local)
        );
    }
}
