//! `ringlog quota`: one file per action.

mod alter;
mod entity;
mod list;

use clap::{Args, Subcommand};
use client::Cluster;
use serde_json::Value;

use crate::CliError;
use crate::invocation::Answer;

pub use alter::alter as alter_entity;
pub use entity::Entity;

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

    pub(crate) fn doubts(&self) -> Vec<String> {
        match &self.action {
            Action::Set(action) => action.change().entity.doubts(),
            Action::List(_) | Action::Remove(_) => Vec::new(),
        }
    }
}

impl Answer for Quota {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(match self.action {
            Action::List(action) => list::json(&action.ask(cluster).await?),
            Action::Set(action) => action.change().make(cluster).await?,
            Action::Remove(action) => action.change().make(cluster).await?,
        })
    }
}
