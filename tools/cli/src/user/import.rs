//! `ringlog user import`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use metadata::record::UserScramCredentialRecord;
use metadata::scram_import::OnConflict;
use operations::user::{ImportOutcome, import};
use serde_json::json;
use types::{SaslMechanism, ScramHash};

use super::{metadata_dir, zookeeper_export};
use crate::CliError;
use crate::output::{self, Table, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Import {
    /// A directory of Kafka or ringlog with __cluster_metadata-0, or a file with the output of `kafka-configs.sh --zookeeper HOST:PORT
    /// --describe --entity-type users`.
    #[arg(value_name = "PATH")]
    path: PathBuf,
    /// Import only this user. Can be repeated [default: all].
    #[arg(long = "user", value_name = "USER")]
    users: Vec<String>,
    /// Replace the credentials of users who have other ones here.
    #[arg(long)]
    replace: bool,
    /// Only list the users in PATH.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

/// By user and mechanism.
pub(super) type Credentials = BTreeMap<(String, i8), UserScramCredentialRecord>;

impl Import {
    pub fn run(self) -> Result<(), CliError> {
        let credentials = self.read()?;
        let users = Vec::from_iter(credentials.chunk_by(|a, b| a.name == b.name));
        let mut table = Table::new(["USER", "MECHANISMS", "RESULT"]);
        let mut add = |user: &[UserScramCredentialRecord], result: &str| {
            let hashes = user.iter().filter_map(|one| ScramHash::from_code(one.mechanism));
            let mechanisms = Vec::from_iter(hashes.map(|hash| SaslMechanism::Scram(hash).name()));
            table.row([json!(user[0].name), json!(mechanisms), json!(result)]);
        };
        let on_conflict = if self.replace {
            OnConflict::Replace
        } else {
            OnConflict::Keep
        };
        let mut failed = 0;
        let ended = if self.dry_run {
            users.iter().for_each(|user| add(user, "found"));
            Ok(())
        } else {
            self.target.run(async |cluster| {
                for user in &users {
                    let name = &user[0].name;
                    let (result, remedy) = described(import(&cluster, name, user, on_conflict).await?);
                    add(user, result);
                    if let Some(remedy) = remedy {
                        output::warn(&format!("user {name:?} {remedy}"));
                        failed += 1;
                    }
                }
                Ok(())
            })
        };
        // The users before a failure have been stored.
        if !table.is_empty() {
            View::table(&table, self.target.json).print();
        }
        ended?;
        match failed {
            0 => Ok(()),
            _ => Err(CliError::Some {
                failed,
                total: users.len(),
                what: "users",
            }),
        }
    }

    /// The credentials of the selected users, in the order of their names.
    fn read(&self) -> Result<Vec<UserScramCredentialRecord>, CliError> {
        let mut found = match self.path.is_dir() {
            true => metadata_dir::read(&self.path)?,
            false => zookeeper_export::read(&self.path)?,
        };
        found.retain(|(name, _), _| self.users.is_empty() || self.users.contains(name));
        let path = self.path.display();
        match self
            .users
            .iter()
            .find(|user| found.keys().all(|(name, _)| name != *user))
        {
            Some(user) => Err(CliError::Usage(format!("{path} has no SCRAM user {user:?}"))),
            None if found.is_empty() => Err(CliError::Usage(format!("{path} has no SCRAM users"))),
            None => Ok(found.into_values().collect()),
        }
    }
}

/// The word in the table, and the remedy for a failure.
fn described(outcome: ImportOutcome) -> (&'static str, Option<&'static str>) {
    match outcome {
        ImportOutcome::Imported => ("imported", None),
        ImportOutcome::Unchanged => ("unchanged", None),
        ImportOutcome::Replaced => ("replaced", None),
        ImportOutcome::Conflict => (
            "conflict",
            Some("has other credentials here; --replace overwrites them"),
        ),
        ImportOutcome::Invalid => (
            "invalid",
            Some(
                "has a malformed credential, or one outside of 4096 to 16384 iterations; use `ringlog user create`",
            ),
        ),
    }
}
