//! `ringlog group`: one file per action.

pub mod delete;
pub mod delete_offsets;
pub mod describe;
pub mod destination;
pub mod explanation;
pub mod lag;
pub mod list;

pub mod remove_members;
pub mod reset_offsets;
pub mod selection;

use clap::{Args, Subcommand};

use super::CliError;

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
