//! The algorithms with which the signatures of certificates and handshakes are verified.

use std::sync::LazyLock;

use rustls::crypto::{WebPkiSupportedAlgorithms, ring};
use rustls::pki_types::SignatureVerificationAlgorithm;

use super::version_1::AnyVersion;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// rustls wants lists that live for ever. They are made once.
pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let of_ring = ring::default_provider().signature_verification_algorithms;
    let of_issuers = of_ring.all.iter().copied();
    let of_issuers = of_issuers.map(|algorithm| -> Algorithm { Box::leak(Box::new(AnyVersion(algorithm))) });
    WebPkiSupportedAlgorithms {
        all: of_issuers.collect::<Vec<_>>().leak(),
        mapping: of_ring.mapping,
    }
});
