//! DescribeDelegationToken: lists the tokens that the client may see, with their HMACs (KIP-48, KIP-373).

use std::collections::BTreeSet;
use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use kafka_protocol::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};
use kafka_protocol::protocol::StrBytes;
use metadata::delegation_token::TokenKey;
use metadata::record::DelegationTokenRecord;
use node::access::RequestContext;
use shard::Shard;
use types::{AclOperation, ErrorCode, LeanCollect, ResourceType};

use crate::handling::token_requests::{REQUESTER_SINCE, check_authentication, token_key};

pub static API: Api = Api::new(41, "DescribeDelegationToken", (1, 3), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeDelegationTokenRequest = call.decode()?;
    let response = match describe(&shard, &call, &request) {
        Ok(tokens) => DescribeDelegationTokenResponse::default().with_tokens(tokens),
        Err(code) => DescribeDelegationTokenResponse::default().with_error_code(code.code()),
    };
    call.reply(&response)
}

fn describe(
    shard: &Shard,
    call: &Call,
    request: &DescribeDelegationTokenRequest,
) -> Result<Vec<DescribedDelegationToken>, ErrorCode> {
    check_authentication(call)?;
    let key = token_key(shard)?;
    // Like Kafka, the filter also finds tokens that these principals have requested or may renew.
    let wanted: Option<BTreeSet<String>> = request.owners.as_ref().map(|owners| {
        let owners = owners.iter();
        owners
            .map(|owner| format!("{}:{}", &*owner.principal_type, &*owner.principal_name))
            .lean_collect()
    });
    let is_wanted = |token: &DelegationTokenRecord| {
        let wanted = wanted.as_ref();
        wanted.is_none_or(|wanted| token.principals().any(|principal| wanted.contains(principal)))
    };
    let client = call.context.principal.to_string();
    let image = shard.image();
    let tokens = image.delegation_tokens().iter().filter(|token| {
        is_wanted(token)
            && (token.principals().any(|principal| principal == client) || may_see(&call.context, token))
    });
    let names_requester = call.context.api_version >= REQUESTER_SINCE;
    Ok(tokens
        .map(|token| described(token, &key, names_requester))
        .collect())
}

fn may_see(client: &RequestContext, token: &DelegationTokenRecord) -> bool {
    client.allows(
        AclOperation::Describe,
        ResourceType::DelegationToken,
        &token.token_id,
    ) || client.allows(AclOperation::DescribeTokens, ResourceType::User, &token.owner)
}

fn described(
    token: &DelegationTokenRecord,
    key: &TokenKey,
    names_requester: bool,
) -> DescribedDelegationToken {
    let (owner_type, owner_name) = parts(&token.owner);
    let (requester_type, requester_name) = match names_requester {
        true => parts(&token.requester),
        false => Default::default(),
    };
    let renewers = token.renewers.iter().map(|renewer| {
        let (kind, name) = parts(renewer);
        DescribedDelegationTokenRenewer::default()
            .with_principal_type(kind)
            .with_principal_name(name)
    });
    DescribedDelegationToken::default()
        .with_principal_type(owner_type)
        .with_principal_name(owner_name)
        .with_token_requester_principal_type(requester_type)
        .with_token_requester_principal_name(requester_name)
        .with_issue_timestamp(token.issue_timestamp.0)
        .with_expiry_timestamp(token.expiration_timestamp.0)
        .with_max_timestamp(token.max_timestamp.0)
        .with_token_id(text(&*token.token_id))
        .with_hmac(key.hmac(&token.token_id).into())
        .with_renewers(renewers.collect())
}

/// Type and name of a principal.
fn parts(principal: &str) -> (StrBytes, StrBytes) {
    let (kind, name) = principal.split_once(':').unwrap_or(("", principal));
    (text(kind), text(name))
}
