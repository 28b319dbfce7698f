//! `ringlog user create` and `delete`.

use std::num::NonZeroU32;

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use net::sasl::{ITERATIONS_MIN, new_salt, salted_password};
use serde_json::json;
use types::{ErrorCode, Principal, ScramHash, printable};

use super::list::{User, credentials};
use crate::{Answer, Context, Error, FLATTEN, Input, OPERAND, acl, listed, request};

request! {
    #[derive(Default)]
    pub struct Create: "user create" -> bool {
        user: String => OPERAND,
        /// Empty: all mechanisms. Those that the user has get the new password, too.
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
    /// Returns whether the user existed.
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<bool>, Error> {
        let known = match credentials(cluster, Some(&self.user)).await {
            Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => None,
            known => known?.pop(),
        };
        if known.is_some() {
            let user = listed("user", &[&self.user]);
            (cluster.confirm)(&format!("Replace the password of the existing {user}"))?;
        }
        let mut hashes: Vec<ScramHash> = match self.mechanisms.is_empty() {
            true => ScramHash::ALL.to_vec(),
            false => self.mechanisms.clone(),
        };
        // Otherwise the old password would stay valid with the other mechanism.
        let others = known.iter().flat_map(User::hashes);
        hashes.extend(Vec::from_iter(others.filter(|hash| !hashes.contains(hash))));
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
        let replaced = known.is_some();
        Ok(Answer::new(
            json!({"user": self.user, "replaced": replaced}),
            replaced,
        ))
    }
}

impl Delete {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<()>, Error> {
        let mut known = credentials(cluster, None).await?;
        if let Some(missing) = self
            .users
            .iter()
            .find(|name| known.iter().all(|user| user.name != **name))
        {
            return Err(Error::Ask(AskError::Refused {
                what: listed("user", &[missing]),
                code: ErrorCode::ResourceNotFound,
                message: Some("there is no such user, so nobody was deleted".to_owned()),
            }));
        }
        let deleted = Vec::from_iter(known.extract_if(.., |user| self.users.contains(&user.name)));
        if deleted
            .iter()
            .any(|user| cluster.security().may_act_as(&user.name))
        {
            check_successor(cluster, &known).await?;
        }
        (cluster.confirm)(&format!("Delete {}", listed("user", &self.users)))?;
        let deletions = deleted.iter().flat_map(|user| {
            user.credentials.iter().map(|info| {
                ScramCredentialDeletion::default()
                    .with_name(text(&user.name))
                    .with_mechanism(info.mechanism)
            })
        });
        // One request: a user who deletes itself could send no second one.
        let request = AlterUserScramCredentialsRequest::default().with_deletions(deletions.collect());
        alter_mechanisms(cluster, &request).await?;
        for user in &deleted {
            (cluster.report)(&format!("deleted user {}", printable::name(&user.name)));
        }
        Ok(Answer::new(json!({"deleted": self.users}), ()))
    }
}

/// A user may delete itself only if one of the `remaining` can create users afterwards. Any other caller still can, so it needs no check.
/// A name in `super.users` that is no SCRAM user proves nothing: it may have been deleted before.
async fn check_successor(cluster: &Cluster, remaining: &[User]) -> Result<(), Error> {
    let has_successor = match acl::authorizer(cluster).await {
        Ok(Some(rules)) => {
            let mut principals = remaining.iter().map(|user| Principal::user(&user.name));
            principals.any(|principal| rules.super_users.contains(&principal))
        }
        Ok(None) => !remaining.is_empty(),
        // The brokers do not show this user their super users.
        Err(Error::Ask(AskError::Refused { .. }) | Error::Usage(_)) => false,
        Err(error) => return Err(error),
    };
    match has_successor {
        true => Ok(()),
        false => Err(Error::Usage(
            "you would delete your own user, and no other super user is known to have a password: run this as another administrator"
                .to_owned(),
        )),
    }
}

/// ringlog changes all mechanisms of a user in one step. Kafka rejects a request that names a user twice, so it then gets a request for
/// each mechanism.
async fn alter_mechanisms(
    cluster: &Cluster,
    request: &AlterUserScramCredentialsRequest,
) -> Result<(), AskError> {
    match alter(cluster, request).await {
        Err(error) if error.code() == Some(ErrorCode::DuplicateResource) => {}
        result => return result,
    }
    for upsertion in &request.upsertions {
        alter(
            cluster,
            &AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion.clone()]),
        )
        .await?;
    }
    for deletion in &request.deletions {
        alter(
            cluster,
            &AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion.clone()]),
        )
        .await?;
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
            // An earlier try has deleted it.
            if result.error_code == ErrorCode::ResourceNotFound.code() && request.upsertions.is_empty() {
                continue;
            }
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
