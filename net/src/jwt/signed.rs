//! Which signed tokens a broker accepts.

use std::time::Duration;

use config::java_trim;

use super::claims::{Claims, in_ms, lifetime};
use super::error::{TokenError, shortened};
use crate::sasl::Bearer;

/// Requirements for the claims of a signed token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedTokens {
    /// The token must be for one of these. Empty: for anybody.
    pub audiences: Vec<String>,
    /// `None`: any.
    pub issuer: Option<String>,
    /// How much the issuer's clock may differ.
    pub clock_skew: Duration,
    pub scope_claim: String,
    /// The claim with the name of the user.
    pub subject_claim: String,
}

impl SignedTokens {
    /// `now_ms`: since 1970.
    pub fn check(&self, claims: &Claims, now_ms: i64) -> Result<Bearer, TokenError> {
        // Kafka checks the types of these claims even if it does not use them.
        for name in ["sub", "iss", "jti"] {
            claims.text(name)?;
        }
        let expires_ms = self.check_times(claims, now_ms)?;
        self.check_audience(claims)?;
        self.check_issuer(claims)?;
        self.check_scope(claims)?;
        let subject = claims.text(&self.subject_claim)?.map(java_trim);
        let subject = subject.ok_or_else(|| TokenError::Missing(self.subject_claim.clone()))?;
        if subject.is_empty() {
            return Err(TokenError::Invalid(self.subject_claim.clone()));
        }
        Ok(Bearer {
            user: subject.to_owned(),
            lifetime: lifetime(expires_ms, now_ms, self.clock_skew),
        })
    }

    /// Returns the time `exp`.
    fn check_times(&self, claims: &Claims, now_ms: i64) -> Result<i64, TokenError> {
        let expires_ms = claims.expiry_ms(now_ms, self.clock_skew)?;
        let issued_ms = claims.time_ms("iat")?;
        let issued_ms = issued_ms.ok_or_else(|| TokenError::Missing("iat".to_owned()))?;
        if expires_ms < issued_ms {
            return Err(TokenError::Times("iat"));
        }
        if let Some(begins_ms) = claims.time_ms("nbf")? {
            if expires_ms < begins_ms {
                return Err(TokenError::Times("nbf"));
            }
            let early_ms = begins_ms.saturating_sub(now_ms);
            if early_ms > in_ms(self.clock_skew) {
                return Err(TokenError::Early {
                    seconds: early_ms / 1000,
                });
            }
        }
        Ok(expires_ms)
    }

    fn check_audience(&self, claims: &Claims) -> Result<(), TokenError> {
        if self.audiences.is_empty() {
            return Ok(());
        }
        let audiences = claims.texts("aud")?;
        let audiences = audiences.ok_or_else(|| TokenError::Missing("aud".to_owned()))?;
        let is_ours = |one: &&str| self.audiences.iter().any(|ours| ours == one);
        match audiences.iter().any(is_ours) {
            true => Ok(()),
            false => Err(TokenError::Audience(shortened(&audiences.join(", ")))),
        }
    }

    fn check_issuer(&self, claims: &Claims) -> Result<(), TokenError> {
        let Some(expected) = &self.issuer else {
            return Ok(());
        };
        match claims.text("iss")? {
            Some(issuer) if issuer == expected => Ok(()),
            Some(issuer) => Err(TokenError::Issuer(shortened(issuer))),
            None => Err(TokenError::Missing("iss".to_owned())),
        }
    }

    /// Nothing uses the scope. Kafka refuses one with empty or repeated elements.
    fn check_scope(&self, claims: &Claims) -> Result<(), TokenError> {
        let mut scope = claims.texts(&self.scope_claim)?.unwrap_or_default();
        scope.iter_mut().for_each(|element| *element = java_trim(element));
        scope.sort_unstable();
        let is_repeated = scope.windows(2).any(|pair| pair[0] == pair[1]);
        match is_repeated || scope.contains(&"") {
            true => Err(TokenError::Invalid(self.scope_claim.clone())),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW_MS: i64 = 1_000_000_000;
    const NOW: i64 = NOW_MS / 1000;

    fn rules() -> SignedTokens {
        SignedTokens {
            audiences: vec!["kafka".to_owned(), "other".to_owned()],
            issuer: Some("https://issuer".to_owned()),
            clock_skew: Duration::from_secs(30),
            scope_claim: "scope".to_owned(),
            subject_claim: "sub".to_owned(),
        }
    }

    /// The claims of a valid token, with these changes. `null` removes a claim.
    fn claims(changes: Value) -> Claims {
        let mut claims = json!({
            "exp": NOW + 60, "iat": NOW - 1, "aud": "kafka", "iss": "https://issuer", "sub": " alice ", "scope": "a b",
        });
        let members = claims.as_object_mut().unwrap();
        members.extend(changes.as_object().unwrap().clone());
        Claims::new(members.clone())
    }

    fn check(changes: Value) -> Result<Bearer, TokenError> {
        rules().check(&claims(changes), NOW_MS)
    }

    /// Breaks in production: a token is accepted that its issuer made for somebody else, or that has expired.
    #[test]
    fn each_claim_is_checked() {
        let invalid = |name: &str| TokenError::Invalid(name.to_owned());
        let missing = |name: &str| TokenError::Missing(name.to_owned());
        for (changes, error) in [
            (json!({"exp": NOW - 30}), TokenError::Expired { seconds: 30 }),
            (json!({"exp": null}), missing("exp")),
            (json!({"exp": "soon"}), invalid("exp")),
            (json!({"exp": -1}), invalid("exp")),
            (json!({"iat": null}), missing("iat")),
            (json!({"iat": NOW + 61}), TokenError::Times("iat")),
            (json!({"nbf": NOW + 61}), TokenError::Times("nbf")),
            (json!({"nbf": NOW + 31}), TokenError::Early { seconds: 31 }),
            (json!({"aud": null}), missing("aud")),
            (json!({"aud": []}), TokenError::Audience(String::new())),
            (
                json!({"aud": ["x", "y"]}),
                TokenError::Audience("x, y".to_owned()),
            ),
            (json!({"aud": 7}), invalid("aud")),
            (json!({"iss": null}), missing("iss")),
            (
                json!({"iss": "https://issuer/"}),
                TokenError::Issuer("https://issuer/".to_owned()),
            ),
            (json!({"iss": ["https://issuer"]}), invalid("iss")),
            (json!({"scope": " "}), invalid("scope")),
            (json!({"scope": ["a", "a "]}), invalid("scope")),
            (json!({"scope": ["a", 1]}), invalid("scope")),
            (json!({"sub": null}), missing("sub")),
            (json!({"sub": " "}), invalid("sub")),
            (json!({"sub": 7}), invalid("sub")),
            (json!({"jti": 7}), invalid("jti")),
            (json!({"exp": 1e30}), invalid("exp")),
        ] {
            assert_eq!(check(changes.clone()), Err(error), "{changes}");
        }
    }

    /// Breaks in production: a user whose name only looks like that of the super user becomes the super user.
    #[test]
    fn unicode_spaces_belong_to_the_name() {
        for name in ["admin\u{a0}", "\u{2003}admin", "admin\u{85}"] {
            assert_eq!(check(json!({"sub": name})).unwrap().user, name);
        }
    }

    #[test]
    fn valid_tokens_name_the_user_and_end_the_session() {
        let accepted = |changes: Value, seconds: u64| {
            let bearer = Bearer {
                user: "alice".to_owned(),
                lifetime: Duration::from_secs(seconds),
            };
            assert_eq!(check(changes.clone()), Ok(bearer), "{changes}");
        };
        accepted(json!({}), 60);
        accepted(json!({"aud": ["x", "other"], "scope": null, "nbf": NOW + 30}), 60);
        accepted(json!({"scope": [], "iat": NOW + 59}), 60);
        // accepted because clocks differ, for as long as that
        accepted(json!({"exp": NOW - 29, "iat": 0}), 1);
        let open = SignedTokens {
            audiences: Vec::new(),
            issuer: None,
            subject_claim: "email".to_owned(),
            ..rules()
        };
        let bearer = open.check(&claims(json!({"aud": null, "iss": null, "email": "a@b"})), NOW_MS);
        assert_eq!(bearer.unwrap().user, "a@b");
    }
}
