//! `ringlog config`: one file per action.

pub mod alter;
pub mod describe;
mod diff;
pub mod resource;

use clap::{Args, Subcommand};

use super::CliError;

/// Show and change the configs of topics, brokers and groups.
#[derive(Debug, Args)]
pub struct Config {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show configs and where their values come from.
    Describe(describe::Describe),
    /// List the settings in which live brokers differ although they must agree, such as the authorizer or the retention.
    Diff(diff::Diff),
    /// Set configs; others stay as they are.
    Set(alter::Set),
    /// Return configs to their defaults.
    Unset(alter::Unset),
}

impl Config {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Describe(action) => action.run(),
            Action::Diff(action) => action.run(),
            Action::Set(action) => action.run(),
            Action::Unset(action) => action.run(),
        }
    }
}
