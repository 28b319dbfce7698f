//! ExpireDelegationToken: its owner or a renewer shortens the life of a token, or ends it (KIP-48).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use kafka_protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use metadata::controller::ExpireDelegationToken;
use metadata::delegation_token::TokenDigest;
use shard::Shard;

use crate::handling::token_requests::{change_token, code_and_expiry};

pub static API: Api = Api::new(40, "ExpireDelegationToken", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ExpireDelegationTokenRequest = call.decode()?;
    let change = ExpireDelegationToken {
        requester: call.context.principal.to_string(),
        token: TokenDigest::of(&request.hmac),
        period_ms: request.expiry_time_period_ms,
    };
    let (code, expires_ms) = code_and_expiry(change_token(&shard, &call, change).await);
    call.reply(
        &ExpireDelegationTokenResponse::default()
            .with_error_code(code)
            .with_expiry_timestamp_ms(expires_ms),
    )
}
