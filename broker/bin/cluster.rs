//! `ringlog cluster`: the actions of the crate `cli`, and those that open a broker's directories.

use clap::{Args, Subcommand};

use crate::error::CommandError;
use crate::rebuild_quorum::RebuildQuorum;
use crate::restore_store::RestoreStore;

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
    /// Write a broker's copy of the metadata to an empty etcd or ZooKeeper, after that store has lost its data.
    RestoreStore(RestoreStore),
}

impl Cluster {
    pub fn run(self) -> Result<(), CommandError> {
        match self.action {
            Action::Running(action) => Ok(action.run()?),
            Action::RebuildQuorum(action) => action.run(),
            Action::RestoreStore(action) => action.run(),
        }
    }
}
