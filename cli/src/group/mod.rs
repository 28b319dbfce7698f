//! `ringlog group`: one file per action.

mod delete;
mod delete_offsets;
mod describe;
mod destination;
mod explanation;
mod lag;
mod list;
mod members;
mod new_offset;
mod obsolete;
mod offsets_file;
mod remove_members;
mod reset_offsets;
mod selection;

use clap::{Args, Subcommand};
use client::Cluster;
use serde_json::Value;

use super::CliError;
use crate::invocation::{Answer, needs_terminal};

pub use explanation::rebalance_step;
pub use list::names;

/// List, describe and change groups: of consumers, share groups and applications of Kafka Streams.
#[derive(Debug, Args)]
pub struct Group {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List groups.
    List(list::List),
    /// Show offsets, lag, members and the last rebalances of groups.
    Describe(describe::Describe),
    /// Show how many records groups have yet to read, with totals.
    Lag(lag::Lag),
    /// Delete groups without members.
    Delete(delete::Delete),
    /// Change the offsets of groups without members.
    ResetOffsets(reset_offsets::ResetOffsets),
    /// Delete the offsets of topics.
    DeleteOffsets(delete_offsets::DeleteOffsets),
    /// Remove members from a group. A client that still runs joins again.
    RemoveMembers(remove_members::RemoveMembers),
}

impl Group {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Describe(action) => action.run(),
            Action::Lag(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::ResetOffsets(action) => action.run(),
            Action::DeleteOffsets(action) => action.run(),
            Action::RemoveMembers(action) => action.run(),
        }
    }
}

impl Answer for Group {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        match self.action {
            Action::List(action) => action.answer(cluster).await,
            Action::Describe(action) => action.answer(cluster).await,
            Action::Lag(action) => action.answer(cluster).await,
            Action::Delete(action) => action.answer(cluster).await,
            Action::ResetOffsets(action) => action.answer(cluster).await,
            Action::RemoveMembers(action) => action.answer(cluster).await,
            Action::DeleteOffsets(_) => Err(needs_terminal()),
        }
    }
}
