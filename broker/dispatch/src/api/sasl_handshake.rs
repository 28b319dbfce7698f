//! SaslHandshake on an open connection: the client re-authenticates (KIP-368). During the first authentication,
//! the module `authentication` answers it.

use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse};
use net::sasl::{Handshake, IllegalState, new_nonce};
use shard::Shard;
use types::ErrorCode;

pub static API: Api = Api::new(17, "SaslHandshake", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(_: Rc<Shard>, mut call: Call) -> Outcome {
    let request: SaslHandshakeRequest = call.decode()?;
    let now = reactor::now();
    let mut session = call.request.connection.session.borrow_mut();
    let begun = match &mut *session {
        Some(session) => session.handle_handshake(now, call.version(), &request.mechanism, new_nonce()),
        None => Err(IllegalState), // the listener has no SASL
    };
    let code = match begun {
        Ok(Handshake::Accepted) => ErrorCode::None,
        Ok(Handshake::UnsupportedMechanism) => ErrorCode::UnsupportedSaslMechanism,
        Err(IllegalState) => ErrorCode::IllegalSaslState,
    };
    let mechanisms = session.iter().map(|session| text(session.mechanism().name()));
    let response = SaslHandshakeResponse::default()
        .with_error_code(code.code())
        .with_mechanisms(mechanisms.collect());
    drop(session);
    call.reply(&response)
}
