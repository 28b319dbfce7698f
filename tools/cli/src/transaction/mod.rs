//! `ringlog transaction`: one file per action.

pub mod abort;
pub mod describe;
pub mod find_hanging;
pub mod list;
pub mod producers;

use clap::{Args, Subcommand};

use super::CliError;

/// List, describe and abort transactions, and find those that hang.
#[derive(Debug, Args)]
pub struct Transaction {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List transactional ids, with the state of their last transaction.
    List(list::List),
    /// Show the producer, the age and the partitions of transactions.
    Describe(describe::Describe),
    /// Show the producers of partitions, and where their open transactions start.
    Producers(producers::Producers),
    /// Find open transactions that no coordinator will end. Consumers of committed records stop at them.
    FindHanging(find_hanging::FindHanging),
    /// Abort the open transaction of a transactional id, or a hanging one in a partition.
    Abort(abort::Abort),
}

impl Transaction {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Describe(action) => action.run(),
            Action::Producers(action) => action.run(),
            Action::FindHanging(action) => action.run(),
            Action::Abort(action) => action.run(),
        }
    }
}
