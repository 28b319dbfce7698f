//! Flags that all client commands share: the cluster, the timeout and the output format.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use client::{AskError, ClientConfig, Cluster};
use operations::addresses::Addresses;
use operations::{Answer, Context, Operation, Quoted};
use reactor::BackendChoice;

use super::confirm::Confirm;
use super::profile::{self, ProfileFile};
use super::{CliError, output};

const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";

#[derive(Debug, Clone, Args)]
pub struct Target {
    /// Addresses of one or more brokers, separated by commas. The default port is 9092, and SSL:// before a host switches TLS on
    /// [default: RINGLOG_BOOTSTRAP, the profile's, or 127.0.0.1:9092].
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT"
    )]
    bootstrap: Option<String>,
    /// A profile, or a file with bootstrap.servers and credentials such as kcat's [default: RINGLOG_PROFILE, or the profile in use].
    #[arg(
        long,
        short = 'F',
        value_name = "NAME|FILE",
        conflicts_with = "command_config"
    )]
    profile: Option<String>,
    /// Properties of the connection, as for Kafka's tools: bootstrap.servers, security.protocol, ssl.*, sasl.mechanism and
    /// sasl.jaas.config.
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

    /// Where the cluster is, and how to authenticate.
    pub fn config(&self) -> Result<ClientConfig, CliError> {
        Ok(self.config_and_file()?.0)
    }

    /// Like [`Target::config`]. Also returns the text of the file, for a command that takes further properties from it.
    pub fn config_and_text(&self) -> Result<(ClientConfig, String), CliError> {
        let (config, file) = self.config_and_file()?;
        Ok((config, file.into_text()))
    }

    /// Whether a flag or `RINGLOG_PROFILE` names a file of properties.
    pub fn names_file(&self) -> bool {
        self.command_config.is_some() || self.profile.is_some() || self.variable("RINGLOG_PROFILE").is_some()
    }

    /// Like [`Target::config`], as if `--command-config` named `path`, and that file had this text.
    pub fn config_of_text(&self, path: &Path, text: &str) -> Result<ClientConfig, CliError> {
        let target = Target {
            command_config: Some(path.to_owned()),
            ..self.clone()
        };
        Ok(target.config_of(ProfileFile::parse(path, text.as_bytes())?)?.0)
    }

    /// The file is read only once, because it may be a pipe.
    pub(crate) fn config_and_file(&self) -> Result<(ClientConfig, ProfileFile), CliError> {
        let file = match &self.command_config {
            Some(path) => ProfileFile::of_command_config(path)?,
            None => self.profile()?.unwrap_or_default(),
        };
        self.config_of(file)
    }

    fn config_of(&self, file: ProfileFile) -> Result<(ClientConfig, ProfileFile), CliError> {
        let addresses = self.addresses(file.bootstrap(), self.variable("RINGLOG_BOOTSTRAP"))?;
        let file = file.for_addresses(&addresses)?;
        let timeout = Duration::from_millis(self.timeout_ms);
        let config = ClientConfig {
            bootstrap: addresses.to_string(),
            timeout,
            retry_timeout: timeout,
            security: file.security()?,
        };
        Ok((config, file))
    }

    /// Flags beat variables, and variables beat the profile in use.
    fn addresses(&self, of_file: Option<Addresses>, variable: Option<String>) -> Result<Addresses, CliError> {
        if let Some(typed) = &self.bootstrap {
            return Ok(Addresses::of_brokers(typed));
        }
        let of_variable = variable.as_deref().map(Addresses::of_brokers);
        // Scripts for earlier releases rely on the variable, but a person who names a file may have forgotten it.
        if let (Some(path), Some(of_file), Some(of_variable)) = (&self.command_config, &of_file, &of_variable)
            && !of_file.overlaps(of_variable)
        {
            output::warn(&format!(
                "RINGLOG_BOOTSTRAP takes precedence: the command goes to {of_variable}, although {} names {of_file}",
                path.display()
            ));
        }
        let named = match self.profile {
            Some(_) => of_file.or(of_variable),
            None => of_variable.or(of_file),
        };
        match named {
            // Records and credentials must not go to whichever broker runs on this machine.
            None if self.is_other => Err(CliError::Usage(
                "the destination's cluster has no address: add --to-bootstrap".to_owned(),
            )),
            named => Ok(named.unwrap_or_else(|| Addresses::of_brokers(DEFAULT_BOOTSTRAP))),
        }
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

    /// A command for the user to run next, with the flags that have named this cluster.
    pub(crate) fn suggest(&self, command: impl std::fmt::Display) -> String {
        let path = self
            .command_config
            .as_ref()
            .map(|path| path.display().to_string());
        let flags = [
            ("-b", &self.bootstrap),
            ("--profile", &self.profile),
            ("--command-config", &path),
        ];
        let given = flags
            .into_iter()
            .filter_map(|(flag, value)| Some((flag, value.as_deref()?)));
        given.fold(command.to_string(), |line, (flag, value)| {
            format!("{line} {flag} {}", Quoted(value))
        })
    }

    pub fn topic_names(&self) -> Result<Vec<String>, CliError> {
        let topics = self.glance(async |cluster| cluster.topics(None).await)?;
        Ok(topics.into_iter().map(|topic| topic.name).collect())
    }

    pub fn link_names(&self) -> Result<Vec<String>, CliError> {
        let request = operations::mirror::Status::default();
        let links = self.glance(async |cluster| request.links(&cluster).await)?;
        Ok(links.into_iter().map(|status| status.link.name).collect())
    }

    /// For the completion in a shell: there is one attempt to connect, and the timeout covers all of it.
    fn glance<T>(
        &self,
        ask: impl AsyncFnOnce(Cluster) -> Result<Vec<T>, AskError>,
    ) -> Result<Vec<T>, CliError> {
        let config = ClientConfig {
            retry_timeout: Duration::ZERO,
            ..self.config()?
        };
        let timeout = config.timeout;
        let asking = async { ask(Cluster::connect(config).await?).await };
        let found = on_reactor(async { reactor::timeout(timeout, asking).await })?;
        Ok(found.unwrap_or(Ok(Vec::new()))?)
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
        self.run(async |cluster| self.change_on(&cluster, operation, confirm).await)
    }

    /// Like [`Target::change`], for a command that goes on asking the same cluster.
    pub(crate) async fn change_on<O: Operation>(
        &self,
        cluster: &Cluster,
        operation: &O,
        confirm: &Confirm,
    ) -> Result<Answer<O::Output>, CliError> {
        let context = Context {
            cluster,
            confirm: &|change| confirm.ask(cluster, change),
            report: &|step| {
                if !self.json {
                    output::line(step)
                }
            },
        };
        Ok(operation.run(context).await?)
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

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    /// Breaks in production: a command deletes a topic of another cluster than the one that its file names.
    #[test]
    fn the_address_in_a_file_counts_unless_a_flag_or_the_variable_has_one() {
        let chosen = |flags: &str, variable: Option<&str>| {
            let parser = Target::augment_args(Command::new("t").no_binary_name(true));
            let target = Target::from_arg_matches(&parser.get_matches_from(flags.split(' '))).unwrap();
            let addresses =
                target.addresses(Some(Addresses::of_brokers("file")), variable.map(str::to_owned));
            addresses.unwrap().to_string()
        };
        assert_eq!(chosen("--command-config f", None), "file:9092");
        assert_eq!(chosen("--command-config f", Some("other")), "other:9092");
        assert_eq!(
            chosen("--command-config f", Some("b,file:9092")),
            "b:9092,file:9092"
        );
        assert_eq!(
            chosen("--command-config f --bootstrap-server flag", Some("other")),
            "flag:9092"
        );
        assert_eq!(chosen("--profile f", Some("other")), "file:9092");
    }
}
