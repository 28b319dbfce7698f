//! `ringlog user create` and `delete`.

use std::num::NonZeroU32;

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use net::sasl::{ITERATIONS_MIN, new_salt, salted_password};
use serde_json::json;
use types::{ErrorCode, ScramHash};

use super::list::credentials;
use crate::{Answer, Context, Error, FLATTEN, Input, OPERAND, listed, request};

request! {
    #[derive(Default)]
    pub struct Create: "user create" -> () {
        user: String => OPERAND,
        /// Empty: all mechanisms.
        mechanisms: Vec<ScramHash> => "mechanism",
        iterations: Option<u32> => "iterations",
        password: Input => FLATTEN,
    }
}

request! {
    pub struct Delete: "user delete" -> () {
        users: Vec<String> => OPERAND,
    }
}

impl Create {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<()>, Error> {
        let hashes: Vec<ScramHash> = match self.mechanisms.is_empty() {
            true => ScramHash::ALL.to_vec(),
            false => self.mechanisms.clone(),
        };
        let iterations =
            NonZeroU32::new(self.iterations.unwrap_or(ITERATIONS_MIN)).unwrap_or(NonZeroU32::MIN);
        let mut upsertions = Vec::new();
        for hash in hashes {
            let (password, salt) = (self.password.0.clone(), new_salt());
            // Deriving a key is slow on purpose, and the console's thread serves other users meanwhile.
            let derived = reactor::background_low_priority(move || {
                (salted_password(hash, &password, &salt, iterations), salt)
            });
            let (salted, salt) = derived.await;
            let upsertion = ScramCredentialUpsertion::default()
                .with_name(text(&self.user))
                .with_mechanism(hash.code())
                .with_iterations(iterations.get() as i32)
                .with_salted_password(salted.into())
                .with_salt(salt);
            upsertions.push(upsertion);
        }
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(upsertions);
        alter_mechanisms(cluster, &request).await?;
        Ok(Answer::new(json!({"user": self.user}), ()))
    }
}

impl Delete {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<()>, Error> {
        (cluster.confirm)(&format!("Delete {}", listed("user", &self.users)))?;
        for user in &self.users {
            let known = credentials(cluster, Some(user)).await?;
            let mechanisms = known.into_iter().flat_map(|user| user.credentials);
            let deletions = mechanisms.map(|info| {
                ScramCredentialDeletion::default()
                    .with_name(text(user))
                    .with_mechanism(info.mechanism)
            });
            let request = AlterUserScramCredentialsRequest::default().with_deletions(deletions.collect());
            alter_mechanisms(cluster, &request).await?;
            (cluster.report)(&format!("deleted user {user}"));
        }
        Ok(Answer::new(json!({"deleted": self.users}), ()))
    }
}

/// Changes the mechanisms of one user. ringlog does that in one step. Kafka rejects a request that names a user twice, so it then gets
/// a request for each mechanism.
async fn alter_mechanisms(
    cluster: &Cluster,
    request: &AlterUserScramCredentialsRequest,
) -> Result<(), AskError> {
    let send = async |request: &AlterUserScramCredentialsRequest| match alter(cluster, request).await {
        // An earlier try has deleted it, and its answer was lost.
        Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) && request.upsertions.is_empty() => {
            Ok(())
        }
        result => result,
    };
    match send(request).await {
        Err(error) if error.code() == Some(ErrorCode::DuplicateResource) => {}
        result => return result,
    }
    for upsertion in &request.upsertions {
        send(&AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion.clone()])).await?;
    }
    for deletion in &request.deletions {
        send(&AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion.clone()])).await?;
    }
    Ok(())
}

pub(super) async fn alter(
    cluster: &Cluster,
    request: &AlterUserScramCredentialsRequest,
) -> Result<(), AskError> {
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_controller(request).await?;
        for result in &answer.results {
            refused(
                format!("user {}", &*result.user),
                result.error_code,
                result.error_message.as_ref(),
            )?;
        }
        Ok(())
    })
    .await
}
