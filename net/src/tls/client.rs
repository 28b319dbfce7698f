//! TLS settings of a client: its requirements for the server, and its own certificate.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::pki_types::CertificateDer;

use super::offer::Offer;
use super::provider::{Identity, ReactorClock, TlsConfigError, provider};
use super::server::roots;
use super::verifier::ServerVerifier;

/// `ssl.endpoint.identification.algorithm`: whether the server's certificate must name the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostNameCheck {
    Https,
    None,
}

/// The TLS of connections to servers. Clones are the same, also on other threads.
#[derive(Clone, Debug)]
pub struct TlsClient(pub(crate) Arc<ClientConfig>);

impl TlsClient {
    /// # Errors
    /// If key and certificate do not belong together, or are of a kind that rustls does not know.
    pub fn new(
        trusted: &[CertificateDer<'static>],
        identity: Option<Identity>,
        check: HostNameCheck,
        offer: &Offer,
    ) -> Result<TlsClient, TlsConfigError> {
        let provider = provider(offer);
        let issued = WebPkiServerVerifier::builder_with_provider(roots(trusted)?, provider.clone())
            .build()
            .map_err(|error| TlsConfigError::Invalid(error.to_string()))?;
        let builder = ClientConfig::builder_with_details(provider, Arc::new(ReactorClock))
            .with_protocol_versions(&offer.versions)?;
        let verifier = ServerVerifier {
            issued,
            trusted: trusted.to_vec(),
            check,
        };
        let builder = builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match identity {
            Some(identity) => builder.with_client_cert_resolver(identity.presented()?),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled(); // listeners of this project offer none
        Ok(TlsClient(Arc::new(config)))
    }

    /// The configuration for a library that opens its own connections.
    pub fn into_config(self) -> ClientConfig {
        Arc::unwrap_or_clone(self.0)
    }
}
