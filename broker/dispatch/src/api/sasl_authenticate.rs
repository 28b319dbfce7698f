//! SaslAuthenticate on an open connection: the client re-authenticates (KIP-368). During the first authentication,
//! the module `authentication` answers it.

use std::rc::Rc;
use std::time::Duration;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use config::SaslSettings;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use net::connection::{CloseReason, Reply};
use net::sasl::{Denied, Progress, ServerAuthenticator, Session};
use security::listeners::AuthenticationTable;
use shard::Shard;
use types::ErrorCode;

use crate::known_users::KnownUsers;
use crate::sasl_token::{accepted, failed, lifetime, prepare};

pub static API: Api = Api::new(36, "SaslAuthenticate", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: SaslAuthenticateRequest = call.decode()?;
    let connection = call.request.connection.clone();
    let authentication = AuthenticationTable::of(&shard.node).authentication(&connection.listener);
    let renewal = connection
        .session
        .borrow_mut()
        .as_mut()
        .and_then(Session::take_renewal);
    let (Ok(Some(authentication)), Some(mut authenticator)) = (authentication, renewal) else {
        return call.reply(&not_expected());
    };
    let sasl = &authentication.sasl;
    let mechanism = authenticator.mechanism();
    if let Err(denied) = prepare(&authentication, mechanism, &request.auth_bytes).await {
        return Ok(Reply::Close(CloseReason::Authentication(denied.to_string())));
    }
    let users = KnownUsers {
        shard: &shard,
        authentication: &authentication,
    };
    let progress = authenticator.answer_token(&request.auth_bytes, &users).await;
    if let Err(denied @ Denied::Transient(_)) = &progress {
        return Ok(Reply::Close(CloseReason::Authentication(denied.to_string())));
    }
    let response = match &mut *connection.session.borrow_mut() {
        Some(session) => renew(sasl, session, authenticator, progress),
        None => not_expected(),
    };
    if response.error_code == ErrorCode::SaslAuthenticationFailed.code() {
        let client_id = &call.request.header.client_id;
        let peer = call.request.connection.peer.get();
        let audit = &shard.authorization.audit;
        audit.authentication_failed(peer, client_id, call.listener(), "re-authentication failed");
        // The delay limits how many passwords a client can try.
        reactor::sleep(Duration::from_millis(sasl.failure_delay_ms.into())).await;
    }
    call.reply(&response)
}

fn renew(
    sasl: &SaslSettings,
    session: &mut Session,
    authenticator: ServerAuthenticator,
    progress: Result<Progress, Denied>,
) -> SaslAuthenticateResponse {
    let (now, mechanism) = (reactor::now(), session.mechanism());
    match progress {
        Ok(Progress::Challenge(token)) => {
            session.continue_renewal(authenticator);
            accepted(token, None)
        }
        Ok(Progress::Done { identity, token }) => {
            match session.renew(identity, now, lifetime(sasl, mechanism)) {
                true => accepted(token, session.lifetime()),
                false => failed(Some(Denied::general_message(mechanism))),
            }
        }
        Err(denied) => {
            session.end(now);
            failed(Some(denied.message(mechanism)))
        }
    }
}

fn not_expected() -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::IllegalSaslState.code())
        .with_error_message(Some(text(
            "SaslAuthenticate request received after successful authentication",
        )))
}
