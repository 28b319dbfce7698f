//! Stores the credentials that `ringlog user import` has read.

use client::{Cluster, text};
use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use metadata::record::UserScramCredentialRecord;
use metadata::scram_import::{self, OnConflict};
use net::sasl::{ITERATIONS_MAX, ITERATIONS_MIN};
use types::ErrorCode;

use super::alter::alter;
use crate::Error;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportOutcome {
    Imported,
    Unchanged,
    Replaced,
    /// The user has other credentials here, and keeps them.
    Conflict,
    Invalid,
}

/// Stores all credentials of one user, or none.
pub async fn import(
    cluster: &Cluster,
    user: &str,
    credentials: &[UserScramCredentialRecord],
    on_conflict: OnConflict,
) -> Result<ImportOutcome, Error> {
    if user.is_empty() || !credentials.iter().all(is_valid) {
        return Ok(ImportOutcome::Invalid);
    }
    let known = match cluster.scram_users(Some(user)).await {
        Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => Vec::new(),
        known => known?,
    };
    let known = Vec::from_iter(
        known
            .iter()
            .flat_map(|(_, infos)| infos)
            .map(|info| info.mechanism),
    );
    // With such a mechanism beside the imported ones, two passwords would authenticate the same principal.
    let mut surplus = known.clone();
    surplus.retain(|mechanism| credentials.iter().all(|new| new.mechanism != *mechanism));
    if surplus.is_empty() && store(cluster, &request(credentials, OnConflict::Keep)).await? {
        return Ok(match known.len() == credentials.len() {
            true => ImportOutcome::Unchanged,
            false => ImportOutcome::Imported,
        });
    }
    let deletions = surplus.into_iter().map(|mechanism| {
        ScramCredentialDeletion::default()
            .with_name(text(user))
            .with_mechanism(mechanism)
    });
    let replacement = request(credentials, OnConflict::Replace).with_deletions(deletions.collect());
    Ok(
        match on_conflict == OnConflict::Replace && store(cluster, &replacement).await? {
            true => ImportOutcome::Replaced,
            false => ImportOutcome::Conflict,
        },
    )
}

fn is_valid(credential: &UserScramCredentialRecord) -> bool {
    let key_bytes = scram_import::key_bytes(credential.mechanism);
    (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&credential.iterations.cast_unsigned())
        && (1..=scram_import::SALT_BYTES_MAX).contains(&credential.salt.len())
        && key_bytes == Some(credential.stored_key.len())
        && key_bytes == Some(credential.server_key.len())
}

fn request(
    credentials: &[UserScramCredentialRecord],
    on_conflict: OnConflict,
) -> AlterUserScramCredentialsRequest {
    let upsertions = credentials.iter().map(|credential| {
        ScramCredentialUpsertion::default()
            .with_name(text(&credential.name))
            .with_mechanism(credential.mechanism)
            .with_iterations(0)
            .with_salt(credential.salt.clone())
            .with_unknown_tagged_field(
                scram_import::TAG,
                scram_import::encode(credential, on_conflict).into(),
            )
    });
    AlterUserScramCredentialsRequest::default().with_upsertions(upsertions.collect())
}

/// Returns false if the user has another credential.
async fn store(cluster: &Cluster, request: &AlterUserScramCredentialsRequest) -> Result<bool, Error> {
    let Err(error) = alter(cluster, request).await else {
        return Ok(true);
    };
    match error.code() {
        Some(ErrorCode::DuplicateResource) => Ok(false),
        // The credentials are valid, so the broker has skipped the tagged field, or its controller does not know the change.
        Some(ErrorCode::UnacceptableCredential | ErrorCode::UnsupportedVersion) => Err(Error::Usage(
            "this cluster cannot import users: all its brokers must run a version of ringlog after 0.4.0"
                .to_owned(),
        )),
        _ => Err(error.into()),
    }
}
