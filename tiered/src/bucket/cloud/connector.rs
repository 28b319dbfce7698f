//! The HTTP clients below `object_store`. Its own cannot trust a self-signed certificate, and limit the whole time of a request.

use std::error::Error as StdError;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use net::tls::{CertificateDer, HostNameCheck, Offer, TlsClient, pem_certificates, system_trust};
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::ClientBuilder;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use rustls::RootCertStore;
use rustls::client::Resumption;

use super::proxy::{Proxies, is_local};
use super::write;
use crate::bucket::OpenError;

/// A download continues as long as bytes arrive. A consumer waits for it, so this is shorter than the timeout of a write.
const READ_STALL_TIMEOUT: Duration = Duration::from_secs(15);
/// The default of `object_store`.
const CONNECT_TIMEOUT_SECONDS: u64 = 5;

type AnyError = Box<dyn StdError + Send + Sync>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Read,
    Write,
}

#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub(super) direction: Direction,
    /// Empty if no request needs TLS.
    pub(super) trusted: Arc<[CertificateDer<'static>]>,
}

/// The system's certificate authorities, and the certificates that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
pub(super) fn trusted_certificates() -> Result<Vec<CertificateDer<'static>>, OpenError> {
    let mut trusted = rustls_native_certs::load_native_certs().certs;
    if trusted.is_empty() {
        return Err(OpenError::Https("found no certificate to trust".to_owned()));
    }
    // With one of the variables, the library omits the system's. But a variable may be meant for an issuer of tokens, not for the cloud.
    trusted.extend(system_trust().unwrap_or_default());
    trusted.sort_unstable_by(|left, right| left[..].cmp(&right[..]));
    trusted.dedup();
    trusted.retain(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
    Ok(trusted)
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let failed = |source| object_store::Error::Generic {
            store: "HTTP",
            source,
        };
        self.transport(options).map(HttpClient::new).map_err(failed)
    }
}

impl Connector {
    fn transport(&self, options: &ClientOptions) -> Result<Transport, AnyError> {
        let proxies = Proxies::of(options);
        Ok(Transport {
            direction: self.direction,
            direct: self.builder(options)?.no_proxy().build()?,
            proxied: proxies.apply(self.builder(options)?)?.build()?,
            proxies,
        })
    }

    /// The options come from `object_store`, and from variables such as `AWS_ALLOW_HTTP`.
    fn builder(&self, options: &ClientOptions) -> Result<ClientBuilder, AnyError> {
        let value = |key| options.get_config_value(&key);
        let is_on = |key| {
            value(key).is_some_and(|text| matches!(&*text.to_lowercase(), "1" | "true" | "on" | "yes" | "y"))
        };
        let connect_seconds = value(ClientConfigKey::ConnectTimeout)
            .and_then(|text| text.strip_suffix('s')?.parse().ok())
            .unwrap_or(CONNECT_TIMEOUT_SECONDS);
        let mut builder = ClientBuilder::new()
            .user_agent(concat!("ringlog/", env!("CARGO_PKG_VERSION")))
            .http1_only()
            .https_only(!is_on(ClientConfigKey::AllowHttp))
            .connect_timeout(Duration::from_secs(connect_seconds))
            .dns_resolver(Arc::new(RotatingResolver));
        if self.direction == Direction::Read {
            builder = builder.read_timeout(READ_STALL_TIMEOUT);
        }
        if is_on(ClientConfigKey::AllowInvalidCertificates) {
            return Ok(builder.tls_danger_accept_invalid_certs(true));
        }
        let mut trusted = self.trusted.to_vec();
        if let Some(pem) = value(ClientConfigKey::ProxyCaCertificate) {
            trusted.extend(pem_certificates(&pem)?);
        }
        if trusted.is_empty() {
            return Ok(builder.tls_certs_only([]));
        }
        let mut tls = TlsClient::new(&trusted, None, HostNameCheck::Https, &Offer::default())?.into_config();
        tls.resumption = Resumption::default();
        Ok(builder.tls_backend_preconfigured(tls))
    }
}

#[derive(Debug)]
struct Transport {
    direction: Direction,
    direct: reqwest::Client,
    proxied: reqwest::Client,
    proxies: Proxies,
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let proxy = match request.uri().host().is_some_and(is_local) {
            true => None,
            false => self.proxies.name_for(request.uri()),
        };
        let client = if proxy.is_some() {
            &self.proxied
        } else {
            &self.direct
        };
        let answer = match self.direction {
            Direction::Read => HttpService::call(client, request).await,
            Direction::Write => write::exchange(client, request).await,
        };
        answer.map_err(|error| match proxy {
            Some(proxy) => proxy.explain(error),
            None => error,
        })
    }
}

/// A store's name has many addresses, and each server limits its throughput. So each connection begins with a random one.
struct RotatingResolver;

impl Resolve for RotatingResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let mut addresses: Vec<SocketAddr> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            // The resolver has put the family first that this machine can reach.
            let is_first_ipv4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
            let count = addresses
                .iter()
                .take_while(|address| address.is_ipv4() == is_first_ipv4)
                .count();
            addresses[..count].rotate_left(reactor::random_u64() as usize % count.max(1));
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
