//! The public keys of an issuer (JWKS, RFC 7517).

use std::str::FromStr;

use config::decode_text_lossy;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde::Deserialize;
use serde_json::{Map, Value};
use types::base64;

use super::claims::Claims;
use super::error::{TokenError, shortened};
use super::signature;

/// The keys with which an issuer's tokens are verified.
#[derive(Clone, Debug, Default)]
pub struct VerificationKeys(Vec<VerificationKey>);

#[derive(Clone, Debug)]
struct VerificationKey {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is no JWKS: {0}")]
pub struct KeysError(String);

/// A header has the names of an algorithm and a key, and perhaps certificates. It is decoded before anybody knows whether
/// the token is genuine.
const HEADER_BYTES_MAX: usize = 16 * 1024;

/// How many keys are tried for a token that does not name its key.
const ATTEMPTS_MAX: usize = 4;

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

    /// Whether there is a key for the token.
    ///
    /// # Errors
    /// [`TokenError::UnknownKey`], unless the token cannot be accepted with any key.
    pub fn find(&self, token: &str) -> Result<(), TokenError> {
        self.fitting(token).map(drop)
    }

    /// Verifies the signature. The claims still have to be checked.
    pub fn verify(&self, token: &str) -> Result<Claims, TokenError> {
        let (algorithm, keys) = self.fitting(token)?;
        let mut only_signature = Validation::new(algorithm);
        only_signature.required_spec_claims.clear();
        only_signature.validate_exp = false;
        only_signature.validate_aud = false;
        let decode = |key: &VerificationKey| {
            jsonwebtoken::decode::<Map<String, Value>>(token, &key.key, &only_signature).ok()
        };
        let decoded = keys.into_iter().find_map(decode);
        decoded
            .map(|decoded| Claims::new(decoded.claims))
            .ok_or(TokenError::Signature)
    }

    /// The keys that may have signed the token, at least one.
    fn fitting(&self, token: &str) -> Result<(Algorithm, Vec<&VerificationKey>), TokenError> {
        #[derive(Deserialize)]
        struct Header {
            alg: String,
            kid: Option<String>,
        }
        let parts: Vec<&str> = token.splitn(4, '.').collect();
        let [header, _, _] = parts[..] else {
            return Err(TokenError::Parts);
        };
        if header.len() > HEADER_BYTES_MAX {
            return Err(TokenError::Header);
        }
        let header = base64::decode_url(header).ok_or(TokenError::Header)?;
        let header: Header = serde_json::from_slice(&header).map_err(|_| TokenError::Header)?;
        let refused = || TokenError::Algorithm(shortened(&header.alg));
        let algorithm = Algorithm::from_str(&header.alg).map_err(|_| refused())?;
        let name = name(algorithm).ok_or_else(refused)?;
        let fits = |key: &&VerificationKey| {
            key.algorithms.contains(&algorithm) && (header.kid.is_none() || key.id == header.kid)
        };
        let keys: Vec<_> = self.0.iter().filter(fits).take(ATTEMPTS_MAX).collect();
        match keys.is_empty() {
            true => Err(TokenError::UnknownKey {
                id: header.kid,
                algorithm: name,
            }),
            false => Ok((algorithm, keys)),
        }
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
            algorithms,
            key: DecodingKey::from_jwk(&jwk).ok()?,
        })
    }
}

#[cfg(test)]
#[path = "keys_tests.rs"]
mod tests;
