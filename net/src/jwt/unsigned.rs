//! Tokens without a signature, with the rules of Kafka's `OAuthBearerUnsecuredValidatorCallbackHandler`.

use std::time::Duration;

use config::java_trim;
use serde::Deserialize;
use types::base64;

use super::claims::{Claims, in_ms, lifetime};
use super::error::{TokenError, shortened};
use crate::sasl::Bearer;

/// Requirements for the claims of an unsigned token. Everybody can write such a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsignedTokens {
    pub clock_skew: Duration,
    pub scope_claim: String,
    /// The token must have all of these.
    pub required_scope: Vec<String>,
    /// The claim with the name of the user.
    pub subject_claim: String,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
}

impl UnsignedTokens {
    /// `now_ms`: since 1970.
    pub fn check(&self, token: &str, now_ms: i64) -> Result<Bearer, TokenError> {
        let parts: Vec<&str> = token.split('.').collect();
        let [header, claims, signature] = parts[..] else {
            return Err(TokenError::Parts);
        };
        let header: Header = decode(header).ok_or(TokenError::Header)?;
        if header.alg != "none" || !signature.is_empty() {
            return Err(TokenError::Algorithm(shortened(&header.alg)));
        }
        let claims = Claims::new(decode(claims).ok_or(TokenError::Claims)?);
        let subject = claims.text(&self.subject_claim)?;
        let subject = subject.ok_or_else(|| TokenError::Missing(self.subject_claim.clone()))?;
        if java_trim(subject).is_empty() {
            return Err(TokenError::Invalid(self.subject_claim.clone()));
        }
        let expires_ms = claims.expiry_ms(now_ms, self.clock_skew)?;
        if let Some(issued_ms) = claims.time_ms("iat")? {
            let early_ms = issued_ms.saturating_sub(now_ms);
            if early_ms > in_ms(self.clock_skew) {
                return Err(TokenError::Early {
                    seconds: early_ms / 1000,
                });
            }
            if expires_ms <= issued_ms {
                return Err(TokenError::Times("iat"));
            }
        }
        let scope = claims.texts(&self.scope_claim)?.unwrap_or_default();
        let has = |required: &&String| scope.iter().any(|element| java_trim(element) == **required);
        match self.required_scope.iter().find(|required| !has(required)) {
            Some(missing) => Err(TokenError::Scope {
                missing: missing.clone(),
                required: self.required_scope.clone(),
            }),
            None => Ok(Bearer {
                user: subject.to_owned(),
                lifetime: lifetime(expires_ms, now_ms, self.clock_skew),
            }),
        }
    }
}

fn decode<T: for<'a> Deserialize<'a>>(part: &str) -> Option<T> {
    serde_json::from_slice(&base64::decode_url(part)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW_MS: i64 = 1_000_000;

    fn encode(part: &Value) -> String {
        base64::encode_url(part.to_string().as_bytes())
    }

    fn token(claims: &Value) -> String {
        format!("{}.{}.", encode(&json!({"alg": "none"})), encode(claims))
    }

    fn check(token: &str) -> Result<Bearer, TokenError> {
        let rules = UnsignedTokens {
            clock_skew: Duration::ZERO,
            scope_claim: "scope".to_owned(),
            required_scope: vec!["a".to_owned()],
            subject_claim: "sub".to_owned(),
        };
        rules.check(token, NOW_MS)
    }

    #[test]
    fn unsigned_tokens_are_believed() {
        let bearer = check(&token(
            &json!({"sub": "alice", "exp": 1060.5, "iat": 1000, "scope": ["b", "a"]}),
        ));
        let expected = Bearer {
            user: "alice".to_owned(),
            lifetime: Duration::from_millis(60_500),
        };
        assert_eq!(bearer, Ok(expected));
    }

    #[test]
    fn their_claims_are_checked() {
        let scope = TokenError::Scope {
            missing: "a".to_owned(),
            required: vec!["a".to_owned()],
        };
        for (claims, error) in [
            (json!({"exp": 2000}), TokenError::Missing("sub".to_owned())),
            (json!({"sub": "x"}), TokenError::Missing("exp".to_owned())),
            (
                json!({"sub": "x", "exp": 1000}),
                TokenError::Expired { seconds: 0 },
            ),
            (
                json!({"sub": "x", "exp": 2000, "iat": 1001}),
                TokenError::Early { seconds: 1 },
            ),
            (json!({"sub": "x", "exp": 2000, "scope": "b"}), scope),
        ] {
            assert_eq!(check(&token(&claims)), Err(error), "{claims}");
        }
        let claims = encode(&json!({"sub": "x", "exp": 2000, "scope": "a"}));
        let header = |alg: &str| encode(&json!({"alg": alg}));
        assert!(check(&format!("{}.{claims}.", header("none"))).is_ok());
        for wrong in [
            format!("{}.{claims}.", header("HS256")),
            format!("{}.{claims}.AAAA", header("none")),
            format!("{}.{claims}", header("none")),
            format!("{}.{claims}..", header("none")),
            format!("x.{claims}."),
            format!("{}.x.", header("none")),
            String::new(),
        ] {
            assert!(check(&wrong).is_err(), "{wrong}");
        }
    }
}
