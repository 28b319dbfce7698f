//! `ringlog topic`: one file per action.

pub mod add_partitions;
pub mod create;
pub mod delete;
pub mod delete_records;
pub mod deleted;
pub mod describe;
pub mod list;
pub mod offsets;

use clap::{Args, Subcommand};

use super::CliError;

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
    /// Delete topics and their records. The bucket of tiered storage keeps the uploaded ones for some days.
    Delete(delete::Delete),
    /// Increase the number of partitions of a topic.
    AddPartitions(add_partitions::AddPartitions),
    /// Delete the records before an offset or a time.
    DeleteRecords(delete_records::DeleteRecords),
    /// Show first and last offsets, or the offsets at a time.
    Offsets(offsets::Offsets),
    /// List the deleted topics that the bucket of tiered storage still has.
    ListDeleted(deleted::ListDeleted),
    /// Restore a deleted topic, or a topic of another cluster, from the bucket of tiered storage.
    Restore(crate::restore::RestoreTopic),
    /// Erase a deleted topic from the bucket now, so that it cannot be restored.
    Purge(deleted::Purge),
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
            Action::ListDeleted(action) => action.run(),
            Action::Restore(action) => action.run(),
            Action::Purge(action) => action.run(),
        }
    }
}
