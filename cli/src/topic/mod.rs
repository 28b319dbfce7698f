//! `ringlog topic`: one file per action.

mod add_partitions;
mod create;
mod delete;
mod delete_records;
mod describe;
mod list;
mod offsets;

use clap::{Args, Subcommand};
use client::Cluster;
use serde_json::Value;

use super::CliError;
use crate::invocation::{Answer, needs_terminal};

pub use offsets::parse_time;

/// List, create, describe and change topics.
#[derive(Debug, Args)]
pub struct Topic {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List topics.
    List(list::List),
    /// Create a topic.
    Create(create::Create),
    /// Show partitions, leaders, replicas and changed configs of topics.
    Describe(describe::Describe),
    /// Delete topics and their records.
    Delete(delete::Delete),
    /// Increase the number of partitions of a topic.
    AddPartitions(add_partitions::AddPartitions),
    /// Delete the records before an offset or a time.
    DeleteRecords(delete_records::DeleteRecords),
    /// Show first and last offsets, or the offsets at a time.
    Offsets(offsets::Offsets),
    /// Restore a topic of another cluster from the bucket of tiered storage.
    Restore(crate::restore::RestoreTopic),
}

impl Topic {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Create(action) => action.run(),
            Action::Describe(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::AddPartitions(action) => action.run(),
            Action::DeleteRecords(action) => action.run(),
            Action::Offsets(action) => action.run(),
            Action::Restore(action) => action.run(),
        }
    }
}

impl Answer for Topic {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        match self.action {
            Action::List(action) => action.answer(cluster).await,
            Action::Create(action) => action.answer(cluster).await,
            Action::Describe(action) => action.answer(cluster).await,
            Action::Delete(action) => action.answer(cluster).await,
            Action::AddPartitions(action) => action.answer(cluster).await,
            Action::DeleteRecords(action) => action.answer(cluster).await,
            Action::Offsets(_) | Action::Restore(_) => Err(needs_terminal()),
        }
    }
}
