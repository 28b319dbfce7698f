//! The algorithms with which the signatures of certificates and handshakes are verified. ring has all but the curve P-521,
//! and ECDSA with SHA-512.

use std::sync::LazyLock;

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use ring::digest;
use rustls::SignatureScheme;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};

use super::provider::ring_provider;
use super::version_1::AnyVersion;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// rustls wants lists that live for ever. They are made once.
pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let of_ring = ring_provider().signature_verification_algorithms;
    let of_issuers = of_ring
        .all
        .iter()
        .chain(&SHA_512)
        .chain(&P_521_WITH_SHORTER_HASHES)
        .copied();
    let of_issuers = of_issuers.map(|algorithm| -> Algorithm { Box::leak(Box::new(AnyVersion(algorithm))) });
    // The last in the list, so that peers with a choice take one of ring, which is faster.
    let mut of_handshakes = of_ring.mapping.to_vec();
    of_handshakes.push((SignatureScheme::ECDSA_NISTP521_SHA512, &SHA_512));
    // In TLS 1.2, the name of a scheme fixes only the hash.
    let shorter = [
        SignatureScheme::ECDSA_NISTP256_SHA256,
        SignatureScheme::ECDSA_NISTP384_SHA384,
    ];
    for (scheme, algorithms) in &mut of_handshakes {
        if let Some(at) = shorter.iter().position(|short| short == scheme) {
            *algorithms = [*algorithms, &P_521_WITH_SHORTER_HASHES[at..=at]].concat().leak();
        }
    }
    WebPkiSupportedAlgorithms {
        all: of_issuers.collect::<Vec<_>>().leak(),
        mapping: of_handshakes.leak(),
    }
});

/// TLS 1.3 uses only the first.
static SHA_512: [Algorithm; 3] = [
    &Ecdsa(Curve::P521, Hash::Sha512),
    &Ecdsa(Curve::P384, Hash::Sha512),
    &Ecdsa(Curve::P256, Hash::Sha512),
];

static P_521_WITH_SHORTER_HASHES: [Algorithm; 2] = [
    &Ecdsa(Curve::P521, Hash::Sha256),
    &Ecdsa(Curve::P521, Hash::Sha384),
];

#[derive(Debug)]
struct Ecdsa(Curve, Hash);

#[derive(Debug)]
enum Curve {
    P256,
    P384,
    P521,
}

#[derive(Debug)]
enum Hash {
    Sha256,
    Sha384,
    Sha512,
}

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(&self, key: &[u8], signed: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let algorithm = match self.1 {
            Hash::Sha256 => &digest::SHA256,
            Hash::Sha384 => &digest::SHA384,
            Hash::Sha512 => &digest::SHA512,
        };
        let hash = digest::digest(algorithm, signed);
        macro_rules! verify {
            ($curve:ident) => {
                $curve::ecdsa::VerifyingKey::from_sec1_bytes(key).and_then(|key| {
                    key.verify_prehash(
                        hash.as_ref(),
                        &$curve::ecdsa::Signature::from_der(signature)?,
                    )
                })
            };
        }
        let verified = match self.0 {
            Curve::P256 => verify!(p256),
            Curve::P384 => verify!(p384),
            Curve::P521 => verify!(p521),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.0 {
            Curve::P256 => alg_id::ECDSA_P256,
            Curve::P384 => alg_id::ECDSA_P384,
            Curve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        match self.1 {
            Hash::Sha256 => alg_id::ECDSA_SHA256,
            Hash::Sha384 => alg_id::ECDSA_SHA384,
            Hash::Sha512 => alg_id::ECDSA_SHA512,
        }
    }
}
