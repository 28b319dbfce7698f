//! `ringlog quota`: one file per action.

pub mod alter;
pub mod entity;
pub mod list;

use clap::{Args, Subcommand};

use crate::CliError;

/// Show and change the quotas of users, client ids and addresses.
#[derive(Debug, Args)]
pub struct Quota {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List quotas: all, or those of one entity.
    List(list::List),
    /// Set quotas of one entity; its others stay as they are.
    Set(alter::Set),
    /// Remove quotas of one entity.
    Remove(alter::Remove),
}

impl Quota {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Set(action) => action.run(),
            Action::Remove(action) => action.run(),
        }
    }
}
