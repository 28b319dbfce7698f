//! CreateDelegationToken: a user makes credentials for programs, its own or that of another user (KIP-48, KIP-373).

use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use metadata::controller::{CreateDelegationToken, DelegationTokenState};
use shard::Shard;
use types::{AclOperation, ErrorCode, Principal, ResourceType, SaslMechanism};

use crate::handling::token_requests::{
    NO_TIME, REQUESTER_SINCE, change_token, check_authentication, token_key,
};

pub static API: Api = Api::new(38, "CreateDelegationToken", (1, 3), |shard, call| {
    Box::pin(answer(shard, call))
});

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: CreateDelegationTokenRequest = call.decode()?;
    let requester = call.context.principal.clone();
    let owner = owner(&request, &requester);
    let shown = owner.as_ref().unwrap_or(&requester);
    let mut response = CreateDelegationTokenResponse::default()
        .with_principal_type(text(shown.kind()))
        .with_principal_name(text(shown.name()));
    if call.context.api_version >= REQUESTER_SINCE {
        response.token_requester_principal_type = text(requester.kind());
        response.token_requester_principal_name = text(requester.name());
    }
    let created = match check(&call, owner.as_ref(), &request) {
        Ok(create) => create_token(&shard, &call, create).await,
        Err(code) => Err(code),
    };
    let response = match created {
        Ok((token, hmac)) => response
            .with_issue_timestamp_ms(token.issued_ms)
            .with_expiry_timestamp_ms(token.expires_ms)
            .with_max_timestamp_ms(token.max_ms)
            .with_token_id(text(token.token_id))
            .with_hmac(hmac.into()),
        Err(code) => response
            .with_error_code(code.code())
            .with_issue_timestamp_ms(NO_TIME)
            .with_expiry_timestamp_ms(NO_TIME)
            .with_max_timestamp_ms(NO_TIME),
    };
    call.reply(&response)
}

/// The owner of the new token. `None`: no client can authenticate as this principal.
fn owner(request: &CreateDelegationTokenRequest, requester: &Principal) -> Option<Principal> {
    match request.owner_principal_name.as_deref() {
        None | Some("") => Some(requester.clone()),
        Some(name) => user(request.owner_principal_type.as_deref().unwrap_or_default(), name),
    }
}

fn user(kind: &str, name: &str) -> Option<Principal> {
    Some(Principal::user(name)).filter(|user| user.kind() == kind)
}

fn check(
    call: &Call,
    owner: Option<&Principal>,
    request: &CreateDelegationTokenRequest,
) -> Result<CreateDelegationToken, ErrorCode> {
    check_authentication(call)?;
    let requester = &call.context.principal;
    let owner = owner.ok_or(ErrorCode::InvalidPrincipalType)?;
    if owner != requester {
        let name = owner.to_string();
        call.context
            .require(AclOperation::CreateTokens, ResourceType::User, &name)?;
    }
    let renewers = request.renewers.iter().map(|renewer| {
        let renewer = user(&renewer.principal_type, &renewer.principal_name);
        Ok(renewer.ok_or(ErrorCode::InvalidPrincipalType)?.to_string())
    });
    let session = call.request.connection.session.borrow();
    let mechanism = session.as_ref().map(|session| session.mechanism());
    Ok(CreateDelegationToken {
        owner: owner.to_string(),
        requester: requester.to_string(),
        renewers: renewers.collect::<Result<_, ErrorCode>>()?,
        lifetime_max_ms: request.max_lifetime_ms,
        is_from_scram_user: matches!(mechanism, Some(SaslMechanism::Scram(_))),
    })
}

/// Returns the token and its HMAC.
async fn create_token(
    shard: &Shard,
    call: &Call,
    create: CreateDelegationToken,
) -> Result<(DelegationTokenState, Vec<u8>), ErrorCode> {
    let key = token_key(shard)?;
    let token = change_token(shard, call, create).await?;
    let hmac = key.hmac(&token.token_id);
    Ok((token, hmac))
}
