//! TLS. rustls has the protocol, and does no input or output. This module moves its bytes, and limits time and memory.
//!
//! | file | content |
//! |---|---|
//! | `stream.rs` | the bytes of a connection: encrypts, decrypts, says goodbye |
//! | `handshake.rs` | the first messages, until both sides know each other |
//! | `server.rs`, `client.rs` | what each side presents and demands |
//! | `verifier.rs`, `usage.rs`, `common_name.rs`, `version_1.rs` | which certificates are trusted, and for which hosts |
//! | `signatures.rs`, `signing_key.rs` | the algorithms that verify signatures, and the keys that make them |
//! | `offer.rs`, `provider.rs` | versions and cipher suites; cryptography, with time and chance of the reactor |
//! | `store.rs`, `pem.rs`, `jks.rs` | keys and certificates from PEM and from Java's keystores |
//! | `encrypted_key.rs` | private keys under a password |
//! | `load.rs`, `client_settings.rs` | keys, trust and a client from the `ssl.*` properties |
//! | `subject.rs`, `principal_rules.rs` | from a client's certificate to its principal |

mod client;
mod client_settings;
mod common_name;
mod encrypted_key;
mod handshake;
mod jks;
mod load;
mod offer;
mod pem;
mod principal_rules;
mod provider;
mod server;
mod signatures;
mod signing_key;
mod store;
mod stream;
mod subject;
#[cfg(test)]
mod tests;
mod usage;
mod verifier;
mod version_1;

pub use client::{HostNameCheck, TlsClient};
pub use client_settings::{ClientTlsError, client_tls, client_with, system_trust};
pub use handshake::HandshakeError;
pub use load::{Files, LoadError, Loaded, load};
pub use offer::{Offer, OfferError};
pub use principal_rules::{PrincipalRules, PrincipalRulesError};
pub use provider::{Identity, TlsConfigError, ring_provider};
pub use rustls::pki_types::CertificateDer;
pub(crate) use server::{Accepted, Acceptor};
pub use server::{ClientAuth, TlsServer};
pub use store::{StoreError, keystore_identity, pem_certificates, pem_identity, truststore_certificates};
pub(crate) use stream::TlsStream;
pub use subject::{expires_ms, subject};
