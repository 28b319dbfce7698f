//! `ringlog user create` and `delete`.

use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::AlterUserScramCredentialsRequest;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use net::sasl::{ITERATIONS_MAX, ITERATIONS_MIN, new_salt, salted_password};
use serde_json::{Value, json};
use types::{ErrorCode, ScramHash};

use super::list::credentials;
use super::{Mechanism, password};
use crate::confirm::{Confirm, listed};
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Create {
    #[arg(value_name = "USER")]
    user: String,
    /// The file with the password, in its first line [default: standard input; a terminal asks for it and does not show it].
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// The mechanisms with which the user can authenticate [default: all].
    #[arg(
        long = "mechanism",
        value_name = "NAME",
        value_delimiter = ',',
        ignore_case = true
    )]
    mechanisms: Vec<Mechanism>,
    /// More iterations make it harder to guess the password from a stolen copy of the metadata.
    #[arg(long, default_value_t = ITERATIONS_MIN, value_parser = clap::value_parser!(u32).range(i64::from(ITERATIONS_MIN)..=i64::from(ITERATIONS_MAX)))]
    iterations: u32,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "USER", required = true)]
    users: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let password = password::read(self.password_file.as_deref(), &self.user)?;
        let created = self
            .target
            .run(async |cluster| Ok(self.ask(&cluster, password).await?))?;
        output::emit(
            self.target.json,
            || created,
            || format!("{} can log in", self.user),
        );
        Ok(())
    }

    pub async fn ask(&self, cluster: &Cluster, password: String) -> Result<Value, AskError> {
        let hashes: Vec<ScramHash> = match self.mechanisms.is_empty() {
            true => ScramHash::ALL.to_vec(),
            false => self.mechanisms.iter().map(|mechanism| mechanism.hash()).collect(),
        };
        let iterations = NonZeroU32::new(self.iterations).unwrap_or(NonZeroU32::MIN);
        let mut upsertions = Vec::new();
        for hash in hashes {
            let (password, salt) = (password.clone(), new_salt());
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
        alter(cluster, &request).await?;
        Ok(json!({"user": self.user}))
    }
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        let print = |user: &str| {
            if !self.target.json {
                output::line(&format!("deleted user {user}"));
            }
        };
        let deleted = self.target.run(async |cluster| {
            self.confirm
                .ask(&cluster, &format!("Delete {}", listed("user", &self.users)))?;
            Ok(self.ask(&cluster, print).await?)
        })?;
        output::emit(self.target.json, || deleted, String::new);
        Ok(())
    }

    /// Calls `deleted` after each user, because a later one may fail.
    pub async fn ask(&self, cluster: &Cluster, deleted: impl Fn(&str)) -> Result<Value, AskError> {
        for user in &self.users {
            let known = credentials(cluster, Some(user)).await?;
            let mechanisms = known.into_iter().flat_map(|(_, mechanisms)| mechanisms);
            let deletions = mechanisms.map(|info| {
                ScramCredentialDeletion::default()
                    .with_name(text(user))
                    .with_mechanism(info.mechanism)
            });
            let request = AlterUserScramCredentialsRequest::default().with_deletions(deletions.collect());
            match alter(cluster, &request).await {
                // An earlier try has deleted it, and its answer was lost.
                Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => {}
                result => result?,
            }
            deleted(user);
        }
        Ok(json!({"deleted": self.users}))
    }
}

async fn alter(cluster: &Cluster, request: &AlterUserScramCredentialsRequest) -> Result<(), AskError> {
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
