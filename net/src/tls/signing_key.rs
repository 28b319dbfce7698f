//! The private keys with which a side signs its handshakes. ring has all but the curve P-521.

use std::sync::Arc;

use p521::SecretKey;
use p521::ecdsa::DerSignature;
use p521::ecdsa::signature::Signer as _;
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer, alg_id};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{SignatureAlgorithm, SignatureScheme};
use x509_parser::public_key::PublicKey;

use super::provider::Identity;
use super::store::StoreError;
use super::subject::parse;

/// # Errors
/// If the key is damaged, weak, or of an unknown kind.
pub(super) fn signing_key(identity: &Identity) -> Result<Arc<dyn SigningKey>, StoreError> {
    let key = ring::sign::any_supported_type(&identity.key).ok();
    key.or_else(|| p_521(&identity.key))
        .ok_or_else(|| StoreError::KeyKind {
            rsa_bits: identity.chain.first().and_then(rsa_bits),
        })
}

fn p_521(key: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let key = SecretKey::from_der(key.secret_der()).ok()?;
    Some(Arc::new(P521(key.into())))
}

/// The length of a certificate's key, if it is one of RSA.
fn rsa_bits(certificate: &CertificateDer<'_>) -> Option<usize> {
    let certificate = parse(certificate).ok()?;
    match certificate.public_key().parsed().ok()? {
        PublicKey::RSA(key) => Some(key.modulus.iter().skip_while(|byte| **byte == 0).count() * 8),
        _ => None,
    }
}

/// The library's `Debug` omits the key.
#[derive(Clone, Debug)]
struct P521(p521::ecdsa::SigningKey);

impl SigningKey for P521 {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        if !offered.contains(&self.scheme()) {
            return None;
        }
        Some(Box::new(self.clone()))
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        let point = self.0.verifying_key().to_sec1_point(false);
        Some(public_key_to_spki(&alg_id::ECDSA_P521, point.as_bytes()))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for P521 {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signed: Result<DerSignature, _> = self.0.try_sign(message);
        let signature = signed.map_err(|_| rustls::Error::General("signing failed".to_owned()))?;
        Ok(signature.as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP521_SHA512
    }
}
