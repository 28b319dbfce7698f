//! `ringlog user`: one file per action.

pub mod alter;
mod import;
pub mod list;
mod metadata_dir;
pub mod password;
mod zookeeper_export;

use clap::{Args, Subcommand, ValueEnum};
use types::ScramHash;

use crate::CliError;

/// Create, import, delete and list the users who authenticate with SCRAM.
#[derive(Debug, Args)]
pub struct User {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a user, or replace the password of an existing one.
    Create(alter::Create),
    /// Copy the users of another cluster from its files. They keep their passwords.
    Import(import::Import),
    /// Delete users. They cannot authenticate any more, and their connections are closed.
    Delete(alter::Delete),
    /// List users and their mechanisms.
    List(list::List),
}

impl User {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Create(action) => action.run(),
            Action::Import(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::List(action) => action.run(),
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
    pub fn hash(self) -> ScramHash {
        match self {
            Mechanism::Sha256 => ScramHash::Sha256,
            Mechanism::Sha512 => ScramHash::Sha512,
        }
    }
}
