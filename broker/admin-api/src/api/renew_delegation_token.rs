//! RenewDelegationToken: its owner or a renewer prolongs a token (KIP-48).

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use kafka_protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use metadata::controller::RenewDelegationToken;
use metadata::delegation_token::TokenDigest;
use shard::Shard;

use crate::handling::token_requests::{change_token, code_and_expiry};

pub static API: Api = Api::new(39, "RenewDelegationToken", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: RenewDelegationTokenRequest = call.decode()?;
    let change = RenewDelegationToken {
        requester: call.context.principal.to_string(),
        token: TokenDigest::of(&request.hmac),
        period_ms: request.renew_period_ms,
    };
    let (code, expires_ms) = code_and_expiry(change_token(&shard, &call, change).await);
    call.reply(
        &RenewDelegationTokenResponse::default()
            .with_error_code(code)
            .with_expiry_timestamp_ms(expires_ms),
    )
}
