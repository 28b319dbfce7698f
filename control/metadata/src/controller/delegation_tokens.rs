//! CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken (KIP-48), and the removal of tokens that have ended.

use std::collections::BTreeSet;

use types::{ErrorCode, Principal, ScramHash, Timestamp, UuidText};

use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::features::METADATA_VERSION_FEATURE;
use super::request::{CreateDelegationToken, ExpireDelegationToken, RenewDelegationToken};
use super::response::{DelegationTokenState, Response};
use crate::delegation_token::{TokenDigest, TokenKey};
use crate::image::ClusterImage;
use crate::record::{DelegationTokenRecord, Record, RemoveDelegationTokenRecord};

/// Level of `metadata.version` (3.6-IV2) since which Kafka reads the records of tokens.
const METADATA_VERSION_MIN: i16 = 14;

/// Tokens that a user may have created, expired ones included. Creation needs no permission, and every broker keeps all
/// tokens in memory. A guess.
const TOKENS_PER_REQUESTER_MAX: usize = 10_000;

/// Limits on one token, because every broker keeps all tokens in memory. Kafka could not read names above 32
/// KiB.
const RENEWERS_MAX: usize = 100;
const NAMES_BYTES_MAX: usize = 16 << 10;

/// Tokens that are removed with one change, as in Kafka.
const TOKENS_REMOVED_MAX: usize = 1000;

impl Controller {
    pub(super) fn create_delegation_token(
        &self,
        context: &mut Context<'_>,
        request: CreateDelegationToken,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        self.key_of_tokens(image)?;
        // The requester's broker may not know of the deletion yet, and this token would outlive it.
        if request.is_from_scram_user && !is_scram_user(&request.requester, image) {
            return Err(ApiError::of(ErrorCode::DelegationTokenRequestNotAllowed));
        }
        let names = [&request.owner, &request.requester]
            .into_iter()
            .chain(&request.renewers);
        if request.renewers.len() > RENEWERS_MAX || names.map(String::len).sum::<usize>() > NAMES_BYTES_MAX {
            let message = "The token has too many or too long principals.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        let (now, settings) = (context.wall_clock, self.settings(image));
        let settings = &settings.config.delegation_tokens;
        let tokens = image.delegation_tokens().iter();
        let own = tokens.filter(|token| token.requester == request.requester);
        if own.count() >= TOKENS_PER_REQUESTER_MAX {
            context.liveness.token_check_mut().hurry(context.now);
            let message = format!("{} has too many delegation tokens.", request.requester);
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        let lifetime_ms = at_most(settings.lifetime_max_ms, request.lifetime_max_ms);
        let max_timestamp = after(now, lifetime_ms);
        let token = DelegationTokenRecord {
            owner: request.owner,
            requester: request.requester,
            renewers: request.renewers,
            issue_timestamp: now,
            max_timestamp,
            expiration_timestamp: after(now, settings.expiry_ms).min(max_timestamp),
            token_id: UuidText(context.new_id()).to_string(),
            ..DelegationTokenRecord::default()
        };
        context.liveness.token_check_mut().start(context.now);
        Ok(Decision {
            response: Response::CreateDelegationToken(state(&token)),
            records: vec![token.into()],
        })
    }

    pub(super) fn renew_delegation_token(
        &self,
        context: &mut Context<'_>,
        request: &RenewDelegationToken,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let token = self.find_token(context, request.token, image)?;
        if token.has_expired(context.wall_clock) {
            return Err(ApiError::of(ErrorCode::DelegationTokenExpired));
        }
        check_renewer(token, &request.requester)?;
        let period_ms = at_most(
            self.settings(image).config.delegation_tokens.expiry_ms,
            request.period_ms,
        );
        let token = expiring(token, after(context.wall_clock, period_ms));
        Ok(Decision {
            response: Response::RenewDelegationToken(state(&token)),
            records: vec![token.into()],
        })
    }

    pub(super) fn expire_delegation_token(
        &self,
        context: &mut Context<'_>,
        request: &ExpireDelegationToken,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let now = context.wall_clock;
        let token = self.find_token(context, request.token, image)?;
        check_renewer(token, &request.requester)?;
        let (token, record) = if request.period_ms < 0 {
            (expiring(token, now), removal(token))
        } else if token.has_expired(now) {
            return Err(ApiError::of(ErrorCode::DelegationTokenExpired));
        } else {
            let token = expiring(token, after(now, request.period_ms));
            (token.clone(), token.into())
        };
        Ok(Decision {
            response: Response::ExpireDelegationToken(state(&token)),
            records: vec![record],
        })
    }

    /// The records that remove expired tokens, if it is time for it.
    pub fn remove_expired_tokens(&self, context: &mut Context<'_>, image: &ClusterImage) -> Vec<Record> {
        let timer = context.liveness.token_check_mut();
        if !timer.is_due(context.now) {
            return Vec::new();
        }
        let tokens = image.delegation_tokens();
        let expired = tokens
            .iter()
            .filter(|token| token.has_expired(context.wall_clock));
        let records: Vec<Record> = expired.take(TOKENS_REMOVED_MAX).map(removal).collect();
        if records.len() == TOKENS_REMOVED_MAX {
            timer.done_in_part(context.now);
        } else if records.len() == tokens.len() {
            timer.stop();
        } else {
            timer.done(context.now);
        }
        if !records.is_empty() {
            tracing::info!(count = records.len(), "expired delegation tokens are removed");
        }
        records
    }

    fn key_of_tokens(&self, image: &ClusterImage) -> Result<&TokenKey, ApiError> {
        let key = self.token_key.as_ref();
        let key = key.ok_or_else(|| ApiError::of(ErrorCode::DelegationTokenAuthDisabled))?;
        let level = image.features().get(METADATA_VERSION_FEATURE);
        match level.is_some_and(|level| *level >= METADATA_VERSION_MIN) {
            true => Ok(key),
            false => Err(ApiError::of(ErrorCode::UnsupportedVersion)),
        }
    }

    fn find_token<'a>(
        &self,
        context: &mut Context<'_>,
        digest: TokenDigest,
        image: &'a ClusterImage,
    ) -> Result<&'a DelegationTokenRecord, ApiError> {
        let key = self.key_of_tokens(image)?;
        let found = context.token_index.find(key, image.delegation_tokens(), digest);
        found.ok_or_else(|| ApiError::of(ErrorCode::DelegationTokenNotFound))
    }
}

/// The records that remove the tokens of deleted users. A user who has created a token for somebody else knows its secret, too.
pub(super) fn remove_tokens_of(principals: &BTreeSet<String>, image: &ClusterImage) -> Vec<Record> {
    if principals.is_empty() {
        return Vec::new();
    }
    let tokens = image.delegation_tokens().iter();
    let ended =
        tokens.filter(|token| principals.contains(&token.owner) || principals.contains(&token.requester));
    ended.map(removal).collect()
}

fn is_scram_user(principal: &str, image: &ClusterImage) -> bool {
    Principal::parse(principal).is_ok_and(|user| {
        let mut hashes = ScramHash::ALL.into_iter();
        hashes.any(|hash| image.scram_credential(user.name(), hash).is_some())
    })
}

fn check_renewer(token: &DelegationTokenRecord, principal: &str) -> Result<(), ApiError> {
    match token.can_be_renewed_by(principal) {
        true => Ok(()),
        false => Err(ApiError::of(ErrorCode::DelegationTokenOwnerMismatch)),
    }
}

/// The requested duration, if there is one and the cluster allows it.
fn at_most(allowed_ms: i64, requested_ms: i64) -> i64 {
    match requested_ms {
        ..=0 => allowed_ms,
        requested_ms => requested_ms.min(allowed_ms),
    }
}

fn after(now: Timestamp, ms: i64) -> Timestamp {
    Timestamp(now.0.saturating_add(ms))
}

/// The token with another expiry, which is never after its maximum.
fn expiring(token: &DelegationTokenRecord, at: Timestamp) -> DelegationTokenRecord {
    DelegationTokenRecord {
        expiration_timestamp: at.min(token.max_timestamp),
        ..token.clone()
    }
}

fn removal(token: &DelegationTokenRecord) -> Record {
    Record::from(RemoveDelegationTokenRecord {
        token_id: token.token_id.clone(),
        ..RemoveDelegationTokenRecord::default()
    })
}

fn state(token: &DelegationTokenRecord) -> DelegationTokenState {
    DelegationTokenState {
        token_id: token.token_id.clone(),
        owner: token.owner.clone(),
        issued_ms: token.issue_timestamp.0,
        expires_ms: token.expiration_timestamp.0,
        max_ms: token.max_timestamp.0,
    }
}
