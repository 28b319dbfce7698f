//! One token of a SASL exchange, in the first authentication of a connection or in a renewal.

use std::time::Duration;

use api::handling::reply::text;
use bytes::Bytes;
use config::SaslSettings;
use kafka_protocol::messages::SaslAuthenticateResponse;
use net::sasl::{Denied, bearer_token};
use security::listeners::ListenerAuthentication;
use types::{ErrorCode, SaslMechanism};

/// How long a session with this mechanism is valid, unless its credential ends earlier. `None`: as long as its
/// connection.
pub fn lifetime(sasl: &SaslSettings, mechanism: SaslMechanism) -> Option<Duration> {
    sasl.session_ms
        .get(&mechanism)
        .copied()
        .map(Duration::from_millis)
}

/// Lets the broker read the key that a token of OAUTHBEARER needs. Call it before the token is checked.
pub async fn prepare(
    authentication: &ListenerAuthentication,
    mechanism: Option<SaslMechanism>,
    token: &[u8],
) -> Result<(), Denied> {
    if mechanism == Some(SaslMechanism::OAuthBearer)
        && let (Some(tokens), Some(token)) = (&authentication.tokens, bearer_token(token))
    {
        let prepared = tokens.prepare(token).await;
        // Java's client gives up after a refusal, and its token may be valid.
        return prepared.map_err(|why| Denied::Transient(why.to_string()));
    }
    Ok(())
}

/// The answer to a token. The client learns how long its session is valid.
pub fn accepted(token: Bytes, lifetime: Option<Duration>) -> SaslAuthenticateResponse {
    let lifetime_ms = lifetime.map_or(0, |lifetime| {
        i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX)
    });
    SaslAuthenticateResponse::default()
        .with_auth_bytes(token)
        .with_session_lifetime_ms(lifetime_ms)
}

pub fn failed(message: Option<String>) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
        .with_error_message(message.map(text))
}
