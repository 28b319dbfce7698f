//! `ringlog user`: one file per action.

mod alter;
mod list;
pub mod password;

use clap::{Args, Subcommand, ValueEnum};
use client::Cluster;
use serde_json::Value;
use types::ScramHash;

use crate::CliError;
use crate::invocation::{Answer, Input, needs_terminal};

/// Create, delete and list the users who authenticate with SCRAM.
#[derive(Debug, Args)]
pub struct User {
    #[command(subcommand)]
    action: Action,
    #[arg(skip)]
    password: Input,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a user, or change the password.
    Create(alter::Create),
    /// Delete users. They cannot authenticate any more, and their connections are closed.
    Delete(alter::Delete),
    /// List users and their mechanisms.
    List(list::List),
}

impl User {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Create(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::List(action) => action.run(),
        }
    }

    pub(crate) fn given(self, password: &Input) -> User {
        let password = password.clone();
        User { password, ..self }
    }
}

impl Answer for User {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        match self.action {
            Action::Create(action) => {
                let password = password::not_empty(&self.password.0.ok_or_else(needs_terminal)?)?;
                Ok(action.ask(cluster, password).await?)
            }
            Action::Delete(action) => Ok(action.ask(cluster, |_| {}).await?),
            Action::List(_) => Ok(list::table(cluster).await?.to_json()),
        }
    }
}

/// A SCRAM mechanism, on the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Mechanism {
    #[value(name = "SCRAM-SHA-256")]
    Sha256,
    #[value(name = "SCRAM-SHA-512")]
    Sha512,
}

impl Mechanism {
    fn hash(self) -> ScramHash {
        match self {
            Mechanism::Sha256 => ScramHash::Sha256,
            Mechanism::Sha512 => ScramHash::Sha512,
        }
    }
}
