//! Code that the delegation token APIs have in common.

use api::request::Call;
use metadata::controller::{DelegationTokenState, Request, Response};
use metadata::delegation_token::TokenKey;
use net::connection::ConnectionContext;
use shard::Shard;
use types::{ErrorCode, Principal, RequestOf};

/// The time in responses without a token, as in Kafka.
pub const NO_TIME: i64 = -1;

/// The version of CreateDelegationToken and DescribeDelegationToken since which responses name the requester.
pub const REQUESTER_SINCE: i16 = 3;

/// The result of a change.
pub type Changed = Result<DelegationTokenState, ErrorCode>;

/// Checks that the client may ask about tokens. It must have proved who it is, and not with a token: a stolen token could
/// make itself others.
pub fn check_authentication(call: &Call) -> Result<(), ErrorCode> {
    match is_authenticated_without_token(&call.request.connection) {
        true => Ok(()),
        false => Err(ErrorCode::DelegationTokenRequestNotAllowed),
    }
}

fn is_authenticated_without_token(connection: &ConnectionContext) -> bool {
    if let Some(session) = &*connection.session.borrow() {
        return session.identity().token_id.is_none();
    }
    // On a listener without SASL, a client can have a certificate.
    let principal = connection.principal.borrow();
    principal.is_user() && *principal != Principal::anonymous()
}

/// The key of the cluster's tokens.
pub fn token_key(shard: &Shard) -> Result<TokenKey, ErrorCode> {
    TokenKey::of(&shard.node.config).ok_or(ErrorCode::DelegationTokenAuthDisabled)
}

/// Asks the controller to change tokens. Returns the changed one, or Kafka's error.
pub async fn change_token(
    shard: &Shard,
    call: &Call,
    change: impl RequestOf<Request, Any = Response, Response = DelegationTokenState>,
) -> Changed {
    check_authentication(call)?;
    call.control(shard, change).await.map_err(|error| error.code)
}

/// The error code and the time at which the token expires, for responses.
pub fn code_and_expiry(changed: Changed) -> (i16, i64) {
    match changed {
        Ok(token) => (ErrorCode::None.code(), token.expires_ms),
        // Kafka's broker sets NO_TIME, and its controller leaves the field's default.
        Err(code @ ErrorCode::DelegationTokenRequestNotAllowed) => (code.code(), NO_TIME),
        Err(code) => (code.code(), 0),
    }
}

#[cfg(test)]
mod tests {
    use net::sasl::{Identity, Session};
    use node::access::fixtures::connection;
    use types::SaslMechanism;

    use super::*;

    #[test]
    fn errors_have_kafkas_expiry() {
        assert_eq!(code_and_expiry(Err(ErrorCode::DelegationTokenNotFound)).1, 0);
        assert_eq!(
            code_and_expiry(Err(ErrorCode::DelegationTokenRequestNotAllowed)).1,
            -1
        );
    }

    /// Breaks in production: who steals a token has access for ever, because each token can make the next one.
    #[test]
    fn tokens_need_authentication_without_a_token() {
        let connection = connection();
        let authenticate = |has_token: bool| {
            let identity = Identity {
                token_id: has_token.then(|| "id".to_owned()),
                ..Identity::of_user("alice")
            };
            let session = Session::begin(SaslMechanism::Plain, identity, reactor::now(), None);
            connection.session.replace(Some(session));
            is_authenticated_without_token(&connection)
        };
        assert!(authenticate(false) && !authenticate(true));
        connection.session.replace(None);
        let with_certificate = |principal| {
            connection.principal.replace(principal);
            is_authenticated_without_token(&connection)
        };
        assert!(with_certificate(Principal::user("CN=alice")));
        assert!(!with_certificate(Principal::anonymous()) && !with_certificate(Principal::member()));
    }
}
