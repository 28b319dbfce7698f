//! The flags of commands that work on the data directory of a stopped broker.

use std::path::PathBuf;

use clap::Args;
use config::BrokerConfig;
use node::log_dirs;
use ringlog::serve::ServeError;

use crate::error::CommandError;
use crate::setting_sources::SettingSources;

#[derive(Debug, Args)]
pub struct StoppedBroker {
    /// The broker's server.properties, if it has one.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Read the KAFKA_* variables and the mounted server.properties, as the broker in a container does.
    #[arg(long)]
    pub kafka_environment: bool,
    /// The broker's data directory.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// The broker's --store, such as quorum://ID@HOST:PORT,...
    #[arg(long, value_name = "STORE")]
    pub store: Option<String>,
    /// The broker's id, if its data directory does not have it.
    #[arg(long, value_name = "N")]
    pub node_id: Option<i32>,
    /// A further property of the broker; can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
}

impl StoppedBroker {
    /// Returns the broker's configuration, and its first log directory, which has the metadata.
    pub fn load(&self) -> Result<(BrokerConfig, PathBuf), CommandError> {
        let flags = [
            (
                "--data-dir",
                self.data_dir.as_ref().map(|dir| dir.display().to_string()),
            ),
            ("--node-id", self.node_id.map(|id| id.to_string())),
            ("--store", self.store.clone()),
        ];
        let sources = SettingSources {
            file: self.config.clone(),
            kafka_environment: self.kafka_environment,
            flags: &flags,
            pairs: &self.set,
        };
        let settings = sources.read()?;
        let (config, _) = BrokerConfig::for_directory(settings, &log_dirs::use_before_move)?;
        let config = log_dirs::adopt_node_id(config).map_err(ServeError::from)?;
        let dir = config.log_dirs.first().cloned().unwrap_or_default();
        Ok((config, dir))
    }
}
