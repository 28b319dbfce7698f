//! The public keys of an issuer (JWKS, RFC 7517).

use std::str::FromStr;

use config::decode_text_lossy;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::Value;

use super::claims::Claims;
use super::error::{TokenError, shortened};
use super::members::members;
use super::signature;

/// The keys with which an issuer's tokens are verified.
#[derive(Clone, Debug, Default)]
pub struct VerificationKeys(Vec<VerificationKey>);

#[derive(Clone, Debug)]
struct VerificationKey {
    id: Option<String>,
    /// The hashes of the key's certificate, with SHA-1 and SHA-256.
    thumbprints: [Option<String>; 2],
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is no JWKS: {0}")]
pub struct KeysError(String);

/// A header has the names of an algorithm and a key, and perhaps certificates. It is decoded before anybody knows whether
/// the token is genuine.
const HEADER_BYTES_MAX: usize = 16 * 1024;

impl VerificationKeys {
    /// Reads a JWKS. Keys that verify no signature are left out, and so are secret ones (`oct`): who verifies with them
    /// could also sign.
    pub fn parse(text: &[u8]) -> Result<VerificationKeys, KeysError> {
        #[derive(Deserialize)]
        struct Set {
            keys: Vec<Value>,
        }
        signature::install();
        let set: Set =
            serde_json::from_str(&decode_text_lossy(text)).map_err(|error| KeysError(error.to_string()))?;
        let keys = set.keys.into_iter().filter_map(VerificationKey::new);
        Ok(VerificationKeys(keys.collect()))
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Verifies the signature. The claims still have to be checked.
    pub fn verify(&self, token: &str) -> Result<Claims, TokenError> {
        let parts: Vec<&str> = token.splitn(4, '.').collect();
        let [header, claims, signature] = parts[..] else {
            return Err(TokenError::Parts);
        };
        let (algorithm, key) = self.key_for(Header::parse(header).ok_or(TokenError::Header)?)?;
        let signed = &token.as_bytes()[..header.len() + 1 + claims.len()];
        if !jsonwebtoken::crypto::verify(signature, signed, key, algorithm).unwrap_or(false) {
            return Err(TokenError::Signature);
        }
        members(claims).map(Claims::new).ok_or(TokenError::Claims)
    }

    /// As in Kafka, only the first key that fits the header is tried.
    fn key_for(&self, header: Header) -> Result<(Algorithm, &DecodingKey), TokenError> {
        let refused = || TokenError::Algorithm(shortened(&header.alg));
        let algorithm = Algorithm::from_str(&header.alg).map_err(|_| refused())?;
        let name = name(algorithm).ok_or_else(refused)?;
        let fits = |key: &&VerificationKey| {
            let mut thumbprints = key.thumbprints.iter().zip([&header.x5t, &header.x5t_s256]);
            key.algorithms.contains(&algorithm)
                && (header.kid.is_none() || key.id == header.kid)
                && thumbprints.all(|(own, named)| own.is_none() || named.is_none() || own == named)
        };
        match self.0.iter().find(fits) {
            Some(key) => Ok((algorithm, &key.key)),
            None => Err(TokenError::UnknownKey {
                id: header.kid,
                algorithm: name,
            }),
        }
    }
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    x5t: Option<String>,
    #[serde(rename = "x5t#S256")]
    x5t_s256: Option<String>,
    cty: Option<String>,
}

impl Header {
    /// `None` also if the header gives the token another meaning: through an extension, or with a further token in place of the claims.
    fn parse(part: &str) -> Option<Header> {
        if part.len() > HEADER_BYTES_MAX {
            return None;
        }
        let fields = members(part)?;
        let has_extension = fields.contains_key("crit") || fields.contains_key("b64");
        let header: Header = serde_json::from_value(Value::Object(fields)).ok()?;
        let content = header.cty.as_deref().unwrap_or_default().to_ascii_lowercase();
        let is_nested = matches!(content.as_str(), "jwt" | "application/jwt");
        (!has_extension && !is_nested).then_some(header)
    }
}

/// `None`: secrets, which cannot prove who has signed.
fn name(algorithm: Algorithm) -> Option<&'static str> {
    Some(match algorithm {
        Algorithm::RS256 => "RS256",
        Algorithm::RS384 => "RS384",
        Algorithm::RS512 => "RS512",
        Algorithm::PS256 => "PS256",
        Algorithm::PS384 => "PS384",
        Algorithm::PS512 => "PS512",
        Algorithm::ES256 => "ES256",
        Algorithm::ES384 => "ES384",
        Algorithm::EdDSA => "EdDSA",
        _ => return None,
    })
}

impl VerificationKey {
    /// `None`: the key verifies no signatures that are accepted here.
    fn new(mut key: Value) -> Option<VerificationKey> {
        // Some issuers write their numbers with padding, or in the alphabet of ordinary base64. Kafka reads them.
        for name in ["n", "e", "x", "y"] {
            if let Some(Value::String(number)) = key.get_mut(name) {
                let digits: String = number.split_whitespace().collect();
                *number = digits.trim_end_matches('=').replace('+', "-").replace('/', "_");
            }
        }
        let jwk: Jwk = serde_json::from_value(key).ok()?;
        let common = &jwk.common;
        let is_for_signatures = matches!(common.public_key_use, None | Some(PublicKeyUse::Signature));
        let operations = common.key_operations.as_ref();
        if !is_for_signatures || operations.is_some_and(|all| !all.contains(&KeyOperations::Verify)) {
            return None;
        }
        let mut algorithms = match &jwk.algorithm {
            AlgorithmParameters::RSA(_) => vec![
                Algorithm::RS256,
                Algorithm::RS384,
                Algorithm::RS512,
                Algorithm::PS256,
                Algorithm::PS384,
                Algorithm::PS512,
            ],
            AlgorithmParameters::EllipticCurve(key) => match key.curve {
                EllipticCurve::P256 => vec![Algorithm::ES256],
                EllipticCurve::P384 => vec![Algorithm::ES384],
                _ => return None,
            },
            AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => {
                vec![Algorithm::EdDSA]
            }
            _ => return None,
        };
        if let Some(only) = common.key_algorithm {
            algorithms.retain(|algorithm| KeyAlgorithm::from(*algorithm) == only);
        }
        Some(VerificationKey {
            id: common.key_id.clone(),
            thumbprints: [
                common.x509_sha1_fingerprint.clone(),
                common.x509_sha256_fingerprint.clone(),
            ],
            algorithms,
            key: DecodingKey::from_jwk(&jwk).ok()?,
        })
    }
}

#[cfg(test)]
#[path = "keys_tests.rs"]
mod tests;
