//! `ringlog acl`: one file per action.

mod change;
mod check;
mod doubts;
mod list;
mod resources;
mod rights;

use clap::{Args, Subcommand};
use client::Cluster;
use serde_json::Value;

use crate::CliError;
use crate::invocation::Answer;

pub use change::add as add_entries;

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

    pub(crate) fn doubts(&self) -> Vec<String> {
        match &self.action {
            Action::Add(action) => action.doubts(),
            Action::List(_) | Action::Remove(_) | Action::Check(_) => Vec::new(),
        }
    }
}

impl Answer for Acl {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(match self.action {
            Action::List(action) => action.ask(cluster).await?.to_json(),
            Action::Add(action) => change::add(cluster, action.entries()?).await?.to_json(),
            Action::Remove(action) => change::remove(cluster, action.filters()?).await?.to_json(),
            Action::Check(action) => action.ask(cluster).await?.json(),
        })
    }
}
