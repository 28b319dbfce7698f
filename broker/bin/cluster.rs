//! `ringlog cluster`: the actions of the crate `cli`, and the one that opens a broker's directories.

use clap::{Args, Subcommand};

use crate::error::CommandError;
use crate::rebuild_quorum::RebuildQuorum;

/// Show and administer the cluster: brokers, leaders, disks, features.
#[derive(Debug, Args)]
pub struct Cluster {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    #[command(flatten)]
    Running(cli::ClusterAction),
    /// Rebuild a metadata quorum from one remaining voter, after most voters have lost their disks.
    RebuildQuorum(RebuildQuorum),
}

impl Cluster {
    pub fn run(self) -> Result<(), CommandError> {
        match self.action {
            Action::Running(action) => Ok(action.run()?),
            Action::RebuildQuorum(action) => action.run(),
        }
    }
}
