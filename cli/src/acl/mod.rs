//! `ringlog acl`: one file per action.

mod change;
mod doubts;
mod list;
mod resources;
mod rights;

use clap::{Args, Subcommand};

use super::CliError;

/// Show and change who may do what.
#[derive(Debug, Args)]
pub struct Acl {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show access control entries.
    List(list::List),
    /// Allow or deny operations.
    Add(change::Add),
    /// Remove entries.
    Remove(change::Remove),
}

impl Acl {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Add(action) => action.run(),
            Action::Remove(action) => action.run(),
        }
    }
}

impl crate::invocation::Answer for Acl {}
