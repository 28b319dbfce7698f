//! The tokens that a listener accepts.

use std::time::Duration;

use config::{SignedTokenSettings, TokenSettings, UnsignedTokenSettings};
use net::jwt::{SignedTokens, TokenError, UnsignedTokens};
use net::sasl::{Bearer, InvalidToken};
use node::metrics::Snapshot;

use super::issuer_keys::{IssuerKeys, NoKeys, Unverified};

/// The tokens that a listener accepts.
#[derive(Debug)]
pub enum AcceptedTokens {
    Signed { rules: SignedTokens, keys: IssuerKeys },
    Unsigned(UnsignedTokens),
}

impl AcceptedTokens {
    /// Begins to read the keys of the issuer, and does not wait for them.
    pub fn new(listener: &str, settings: &TokenSettings) -> AcceptedTokens {
        match settings {
            TokenSettings::Signed(settings) => AcceptedTokens::Signed {
                rules: signed(settings),
                keys: IssuerKeys::follow(listener, settings),
            },
            TokenSettings::Unsigned(settings) => AcceptedTokens::Unsigned(unsigned(settings)),
        }
    }

    /// Waits for the issuer's keys if the token needs them and they are being read. Call it before [`check`](Self::check).
    ///
    /// # Errors
    /// If the broker has none of the issuer's keys.
    pub async fn prepare(&self, token: &str) -> Result<(), NoKeys> {
        match self {
            AcceptedTokens::Signed { keys, .. } => keys.prepare(token).await,
            AcceptedTokens::Unsigned(_) => Ok(()),
        }
    }

    pub fn check(&self, token: &str) -> Result<Bearer, InvalidToken> {
        let now_ms = reactor::wall_ms();
        let checked = match self {
            AcceptedTokens::Signed { rules, keys } => keys
                .verify(token)
                .and_then(|claims| Ok(rules.check(&claims, now_ms)?)),
            AcceptedTokens::Unsigned(rules) => rules.check(token, now_ms).map_err(Unverified::from),
        };
        checked.map_err(|refused| InvalidToken {
            reason: refused.to_string(),
            required_scope: match refused {
                Unverified::Token(TokenError::Scope { required, .. }) => Some(required),
                Unverified::Token(_) | Unverified::NoKeys(_) => None,
            },
        })
    }

    pub fn collect(&self, listener: &str, out: &mut Snapshot) {
        let AcceptedTokens::Signed { keys, .. } = self else {
            return;
        };
        let (known, failed) = keys.counts();
        out.gauge(
            "token_issuer_keys",
            "Public keys with which a listener verifies tokens. Without any, no client can authenticate with a token.",
            &[("listener", listener)],
            known as f64,
        );
        out.counter(
            "token_issuer_reads_failed",
            "Failed attempts to read the keys of a token issuer.",
            &[("listener", listener)],
            failed,
        );
    }
}

fn signed(settings: &SignedTokenSettings) -> SignedTokens {
    SignedTokens {
        audiences: settings.audiences.clone(),
        issuer: settings.issuer.clone(),
        clock_skew: Duration::from_secs(settings.clock_skew_seconds.into()),
        scope_claim: settings.scope_claim.clone(),
        subject_claim: settings.subject_claim.clone(),
    }
}

fn unsigned(settings: &UnsignedTokenSettings) -> UnsignedTokens {
    UnsignedTokens {
        clock_skew: Duration::from_millis(settings.clock_skew_ms.into()),
        scope_claim: settings.scope_claim.clone(),
        required_scope: settings.required_scope.clone(),
        subject_claim: settings.subject_claim.clone(),
    }
}
