//! Certificates of X.509 version 1. `openssl x509 -req` wrote them until OpenSSL 3.1, and the common recipes for Kafka use it.
//!
//! rustls reads version 3 only. Version 1 means the same as version 3 without extensions, and lacks only the field with the
//! version. So rustls gets a copy with that field, and checks everything as usual. Only the issuer's signature is checked
//! against the bytes without the field, which the issuer has signed. Such a certificate cannot issue others, unless it is
//! itself trusted: that needs an extension.

use pkcs8::der::asn1::AnyRef;
use pkcs8::der::{Decode, Encode, Reader, SliceReader, Tag, Tagged};
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};

/// `[0] EXPLICIT INTEGER 2`, the first field in version 3.
const VERSION_3: &[u8] = &[0xa0, 3, 2, 1, 2];
/// The tag of the serial number, the first field in version 1.
const INTEGER: u8 = 2;

/// The certificate in the form that rustls reads. All but those of version 1 stay as they are.
pub(super) fn as_version_3<'a>(certificate: &CertificateDer<'a>) -> CertificateDer<'a> {
    with_version(certificate).map_or_else(|| certificate.clone(), CertificateDer::from)
}

fn with_version(certificate: &[u8]) -> Option<Vec<u8>> {
    let parts = content(certificate)?;
    let signed = SliceReader::new(parts).ok()?.tlv_bytes().ok()?;
    let fields = content(signed).filter(|fields| fields.first() == Some(&INTEGER))?;
    let versioned = sequence(&[VERSION_3, fields].concat())?;
    sequence(&[versioned.as_slice(), &parts[signed.len()..]].concat())
}

/// An algorithm for the signatures of issuers that also accepts the results of [`as_version_3`].
#[derive(Debug)]
pub(super) struct AnyVersion(pub &'static dyn SignatureVerificationAlgorithm);

impl SignatureVerificationAlgorithm for AnyVersion {
    fn verify_signature(&self, key: &[u8], signed: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        self.0
            .verify_signature(key, signed, signature)
            .or_else(|invalid| {
                let fields = content(signed).and_then(|fields| fields.strip_prefix(VERSION_3));
                let original = fields.and_then(sequence).ok_or(invalid)?;
                self.0.verify_signature(key, &original, signature)
            })
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}

fn content(sequence: &[u8]) -> Option<&[u8]> {
    let any = AnyRef::from_der(sequence).ok()?;
    (any.tag() == Tag::Sequence).then(|| any.value())
}

fn sequence(content: &[u8]) -> Option<Vec<u8>> {
    AnyRef::new(Tag::Sequence, content).ok()?.to_der().ok()
}

/// Signs a certificate without extensions again, as one of version 1. The issuer has a key of Ed25519.
#[cfg(test)]
pub(super) fn signed_as_version_1(certificate: &[u8], issuer: &rcgen::KeyPair) -> CertificateDer<'static> {
    let mut parts = SliceReader::new(content(certificate).expect("a certificate")).expect("short");
    let (signed, algorithm) = (
        parts.tlv_bytes().expect("fields"),
        parts.tlv_bytes().expect("an algorithm"),
    );
    let fields = content(signed).and_then(|fields| fields.strip_prefix(VERSION_3));
    let signed = fields.and_then(sequence).expect("version 3");
    let signature = rcgen::SigningKey::sign(issuer, &signed).expect("a signature");
    let bit_string: &[u8] = &[3, 65, 0];
    let parts = [signed.as_slice(), algorithm, bit_string, signature.as_slice()];
    sequence(&parts.concat()).expect("short").into()
}
