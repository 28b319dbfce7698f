//! Flags that all client commands share: the cluster, the timeout and the output format.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::{ClientConfig, Cluster, Security};
use reactor::BackendChoice;

use super::CliError;

#[derive(Debug, Clone, Args)]
pub struct Target {
    /// Addresses of one or more brokers, separated by commas.
    #[arg(long, short = 'b', value_name = "HOST:PORT", default_value = "127.0.0.1:9092")]
    pub bootstrap: String,
    /// Properties of the connection, as for Kafka's tools: security.protocol, ssl.*, sasl.mechanism and sasl.jaas.config.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// How long to wait for a response, and how long to retry while the cluster is starting.
    #[arg(long, value_name = "MS", default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    pub timeout_ms: u64,
}

impl Target {
    pub fn security(&self) -> Result<Security, CliError> {
        match &self.command_config {
            Some(path) => Ok(Security::read(path)?),
            None => Ok(Security::default()),
        }
    }

    /// Connects to the cluster and runs the command.
    pub fn run<T>(&self, talk: impl AsyncFnOnce(Cluster) -> Result<T, CliError>) -> Result<T, CliError> {
        let timeout = Duration::from_millis(self.timeout_ms);
        let config = ClientConfig {
            bootstrap: self.bootstrap.clone(),
            timeout,
            patience: timeout,
            security: self.security()?,
        };
        on_reactor(async { talk(Cluster::connect(config).await?).await })?
    }
}

/// Runs a command on a new reactor.
pub fn on_reactor<F: Future>(main: F) -> Result<F::Output, CliError> {
    let config = reactor::Config {
        backend: BackendChoice::Auto,
        name: "ringlog-cli".to_owned(),
        ..reactor::Config::default()
    };
    reactor::run(config, main).map_err(CliError::Reactor)
}
