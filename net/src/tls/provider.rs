//! The parts of the TLS configuration that clients and servers share.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::{CryptoProvider, GetRandomFailed, SecureRandom, ring};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::time_provider::TimeProvider;

use super::offer::Offer;
use super::signatures::ALGORITHMS;
use super::signing_key::signing_key;
use super::version_1::as_version_3;

/// A private key and its certificate, followed by those of its issuers.
#[derive(Debug)]
pub struct Identity {
    pub chain: Vec<CertificateDer<'static>>,
    pub key: PrivateKeyDer<'static>,
}

impl Identity {
    /// The certificate chain and key that this side presents in its handshakes.
    pub(super) fn presented(self) -> Result<Arc<SingleCertAndKey>, TlsConfigError> {
        let key = signing_key(&self).map_err(|error| TlsConfigError::Invalid(error.to_string()))?;
        CertifiedKey::new(self.chain.iter().map(as_version_3).collect(), key.clone()).keys_match()?;
        Ok(Arc::new(CertifiedKey::new(self.chain, key).into()))
    }
}

impl Clone for Identity {
    fn clone(&self) -> Identity {
        Identity {
            chain: self.chain.clone(),
            key: self.key.clone_key(),
        }
    }
}

/// Certificates, keys and settings that do not fit together.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsConfigError {
    #[error("the private key does not belong to the certificate")]
    KeyMismatch,
    #[error("there is no trusted certificate")]
    NoTrust,
    #[error("{0}")]
    Invalid(String),
}

impl From<rustls::Error> for TlsConfigError {
    fn from(error: rustls::Error) -> TlsConfigError {
        match error {
            rustls::Error::InconsistentKeys(_) => TlsConfigError::KeyMismatch,
            error => TlsConfigError::Invalid(error.to_string()),
        }
    }
}

/// The algorithms of ring, the one provider of cryptography in the program (`deny.toml`).
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, so clients negotiate a classical one"
)]
pub fn ring_provider() -> CryptoProvider {
    ring::default_provider()
}

pub(super) fn provider(offer: &Offer) -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        cipher_suites: offer.cipher_suites.clone(),
        secure_random: &ReactorRandom,
        signature_verification_algorithms: *ALGORITHMS,
        ..ring_provider()
    })
}

#[derive(Debug)]
struct ReactorRandom;

impl SecureRandom for ReactorRandom {
    fn fill(&self, buffer: &mut [u8]) -> Result<(), GetRandomFailed> {
        reactor::fill_with_random(buffer);
        Ok(())
    }
}

#[derive(Debug)]
pub(super) struct ReactorClock;

impl TimeProvider for ReactorClock {
    fn current_time(&self) -> Option<UnixTime> {
        let ms = u64::try_from(reactor::wall_ms()).ok()?;
        Some(UnixTime::since_unix_epoch(Duration::from_millis(ms)))
    }
}
