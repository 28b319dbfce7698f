//! Flags that all client commands share: the cluster, the timeout and the output format.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::{ClientConfig, Cluster, Security};
use operations::{Answer, Context, Operation};
use reactor::BackendChoice;

use super::confirm::Confirm;
use super::profile::{self, ProfileFile};
use super::{CliError, output};

const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";

#[derive(Debug, Clone, Args)]
pub struct Target {
    /// Addresses of one or more brokers, separated by commas [default: RINGLOG_BOOTSTRAP, the profile's, or 127.0.0.1:9092].
    #[arg(long, short = 'b', value_name = "HOST:PORT")]
    bootstrap: Option<String>,
    /// A profile, or a file with bootstrap.servers and credentials such as kcat's [default: RINGLOG_PROFILE, or the profile in use].
    #[arg(
        long,
        short = 'F',
        value_name = "NAME|FILE",
        conflicts_with = "command_config"
    )]
    profile: Option<String>,
    /// Properties of the connection, as for Kafka's tools: security.protocol, ssl.*, sasl.mechanism and sasl.jaas.config.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// How long to wait for a response, and how long to retry while the cluster is starting.
    #[arg(long, value_name = "MS", default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    pub timeout_ms: u64,
    /// The variables and the profile in use belong to a command's first cluster.
    #[arg(skip)]
    is_other: bool,
}

impl Target {
    /// A second cluster of the same command. It gets no credentials of the first.
    pub fn other(
        &self,
        bootstrap: Option<String>,
        profile: Option<String>,
        command_config: Option<PathBuf>,
    ) -> Target {
        Target {
            bootstrap,
            profile,
            command_config,
            is_other: true,
            ..*self
        }
    }

    /// Where the cluster is, and how to authenticate. Flags beat variables, and variables beat the profile in use.
    pub fn config(&self) -> Result<ClientConfig, CliError> {
        let profile = self.profile()?;
        let of_profile = profile.as_ref().and_then(ProfileFile::bootstrap);
        let of_variable = self.variable("RINGLOG_BOOTSTRAP");
        let named = match self.profile {
            Some(_) => of_profile.or(of_variable),
            None => of_variable.or(of_profile),
        };
        let address = self.bootstrap.clone().or(named);
        // Records and credentials must not go to whichever broker runs on this machine.
        if self.is_other && address.is_none() {
            return Err(CliError::Usage(
                "the destination's cluster has no address: add --to-bootstrap".to_owned(),
            ));
        }
        let security = match (&self.command_config, &profile) {
            (Some(path), _) => Security::read(path)?,
            (None, Some(profile)) => profile.security()?,
            (None, None) => Security::default(),
        };
        let timeout = Duration::from_millis(self.timeout_ms);
        Ok(ClientConfig {
            bootstrap: address.unwrap_or_else(|| DEFAULT_BOOTSTRAP.to_owned()),
            timeout,
            retry_timeout: timeout,
            security,
        })
    }

    fn profile(&self) -> Result<Option<ProfileFile>, CliError> {
        if self.command_config.is_some() {
            return Ok(None);
        }
        let has_address = self.bootstrap.is_some() || self.variable("RINGLOG_BOOTSTRAP").is_some();
        let name = match self.profile.clone().or_else(|| self.variable("RINGLOG_PROFILE")) {
            // The password of the profile in use must not go to whichever address a script names.
            None if !has_address && !self.is_other => profile::in_use()?,
            named => named,
        };
        name.map(|name| ProfileFile::open(&name)).transpose()
    }

    fn variable(&self, name: &str) -> Option<String> {
        let value = std::env::var(name).ok();
        value.filter(|value| !value.is_empty() && !self.is_other)
    }

    /// Connects from inside a reactor.
    pub async fn connect(&self) -> Result<Cluster, CliError> {
        Ok(Cluster::connect(self.config()?).await?)
    }

    /// Runs an operation that needs no confirmation.
    pub(crate) fn ask<O: Operation>(&self, operation: &O) -> Result<Answer<O::Output>, CliError> {
        self.change(operation, &Confirm::GIVEN)
    }

    /// Runs an operation, and prints its steps unless the output is JSON.
    pub(crate) fn change<O: Operation>(
        &self,
        operation: &O,
        confirm: &Confirm,
    ) -> Result<Answer<O::Output>, CliError> {
        self.run(async |cluster| {
            let context = Context {
                cluster: &cluster,
                confirm: &|change| confirm.ask(&cluster, change),
                report: &|step| {
                    if !self.json {
                        output::line(step)
                    }
                },
            };
            Ok(operation.run(context).await?)
        })
    }

    /// Prints the warnings of an answer, and its JSON or its text.
    pub(crate) fn print<T>(&self, answer: Answer<T>, text: impl FnOnce(&T) -> String) -> T {
        answer.warnings.iter().for_each(|warning| output::warn(warning));
        output::emit(self.json, || answer.json, || text(&answer.value));
        answer.value
    }

    /// Runs an operation that needs no confirmation, and prints its answer.
    pub(crate) fn show<O: Operation>(
        &self,
        operation: &O,
        text: impl FnOnce(&O::Output) -> String,
    ) -> Result<(), CliError> {
        self.print(self.ask(operation)?, text);
        Ok(())
    }

    /// Connects to the cluster and runs the command.
    pub fn run<T>(&self, talk: impl AsyncFnOnce(Cluster) -> Result<T, CliError>) -> Result<T, CliError> {
        let config = self.config()?;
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
