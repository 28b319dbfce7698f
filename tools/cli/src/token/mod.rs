//! `ringlog token`: delegation tokens. Their HMACs are neither printed nor taken as arguments.

mod create;
mod expiry;
mod list;

use clap::{Args, Subcommand};

use super::CliError;

/// Create, list, renew and expire delegation tokens, with which programs authenticate as their user.
#[derive(Debug, Args)]
pub struct Token {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a token, and write its credentials to a file.
    Create(create::Create),
    /// List the tokens that this user may see.
    List(list::List),
    /// Prolong a token.
    Renew(expiry::Renew),
    /// End a token, now or later.
    Expire(expiry::Expire),
}

impl Token {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Create(action) => action.run(),
            Action::List(action) => action.run(),
            Action::Renew(action) => action.run(),
            Action::Expire(action) => action.run(),
        }
    }
}
