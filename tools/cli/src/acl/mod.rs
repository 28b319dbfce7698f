//! `ringlog acl`: one file per action.

pub mod change;
pub mod check;

pub mod list;
pub mod resources;
pub mod rights;

use clap::{Args, Subcommand};

use crate::CliError;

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
    /// Say whether a principal may perform an operation on one resource, and which entry decides.
    Check(check::Check),
}

impl Acl {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Add(action) => action.run(),
            Action::Remove(action) => action.run(),
            Action::Check(action) => action.run(),
        }
    }
}
