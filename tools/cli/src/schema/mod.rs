//! `ringlog schema`: one file per action.

pub mod candidate;

pub mod check;
pub mod compatibility;

pub mod delete;
pub mod diff;

pub mod file;
mod imports;

pub mod list;
pub mod register;

pub mod show;
mod verify;

use clap::{Args, Subcommand};

use crate::CliError;

/// List, show, register, check and delete the schemas of the cluster's schema registry.
#[derive(Debug, Args)]
pub struct Schema {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List subjects with their latest versions.
    List(list::List),
    /// Show a version of a subject, or the schema of an id.
    Show(show::Show),
    /// Show the lines in which two versions of a subject differ.
    Diff(diff::Diff),
    /// Register a schema as the next version of a subject, unless the subject has it already.
    Register(register::Register),
    /// Check whether a subject would accept a schema. The exit code is 3 if it would not.
    Check(check::Check),
    /// Delete a subject, or one of its versions.
    Delete(delete::Delete),
    /// Show or change the compatibility level of a subject, or the default of all subjects.
    Compatibility(compatibility::Compatibility),
    /// Check the topic of another registry before ringlog takes it over. The exit code is 3 if there are problems.
    ///
    /// Only reads, from Kafka or ringlog, and needs no running registry. It names each record, version and feature that ringlog could
    /// not serve, decode or evolve. Needs READ on the topic.
    Verify(verify::Verify),
}

impl Schema {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Show(action) => action.run(),
            Action::Diff(action) => action.run(),
            Action::Register(action) => action.run(),
            Action::Check(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::Compatibility(action) => action.run(),
            Action::Verify(action) => action.run(),
        }
    }
}
