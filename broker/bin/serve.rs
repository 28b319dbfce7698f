//! `ringlog serve`: the broker.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use clap::Args;
use config::BrokerConfig;
use logging::{Console, Log, Stream};
use ringlog::serve::Serving;

use crate::error::CommandError;
use crate::setting_sources::SettingSources;

/// Each flag sets a property. Variables override the file, flags override variables, and `--set` overrides flags.
#[derive(Debug, Args)]
pub struct Serve {
    /// A Kafka `server.properties` file, as for kafka-server-start.sh.
    #[arg(value_name = "FILE", conflicts_with = "config")]
    file: Option<PathBuf>,
    /// Another way to name FILE.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Read the KAFKA_* variables and files of the images apache/kafka and bitnami/kafka, with defaults for a container. See docs/start/install.md.
    #[arg(long)]
    kafka_environment: bool,
    /// A property, by Kafka's name; can be repeated. See docs/reference/configuration.md.
    #[arg(long = "set", visible_alias = "override", value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The data directory (log.dirs) [default: ./data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// The address for clients (listeners); :9092 listens on every interface [default: 127.0.0.1:9092].
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// The address that clients connect to (advertised.listeners) [default: that of --listen].
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<String>,
    /// This broker's id (node.id) [default: 1].
    #[arg(long, value_name = "N")]
    node_id: Option<i32>,
    /// The ids of the cores to run on, not their count: 0-3 gives four shards, and 0,2 two (ringlog.cores) [default: all].
    #[arg(long, value_name = "LIST")]
    cores: Option<String>,
    /// The consensus store (ringlog.store) [default: embedded].
    #[arg(long, value_name = "STORE")]
    store: Option<String>,
    /// The address for /metrics and the probes (ringlog.admin.listener) [default: 127.0.0.1:9644].
    #[arg(long, value_name = "HOST:PORT")]
    admin: Option<String>,
    /// Serve a schema registry, on port 8081 of the host of --listen (ringlog.schema.registry).
    #[arg(long)]
    schema_registry: bool,
    /// With --kafka-environment and no other flag: run this command instead of the broker, as a container's entry point does. The -- is
    /// optional.
    #[arg(
        value_name = "COMMAND",
        last = true,
        requires = "kafka_environment",
        conflicts_with_all = [
            "file", "config", "set", "data_dir", "listen", "advertise", "node_id", "cores", "store", "admin", "schema_registry"
        ]
    )]
    command: Vec<OsString>,
}

/// Inserts `--` before a word that directly follows a container's entry point, so that it is a COMMAND and not a FILE.
pub fn mark_command(mut words: Vec<OsString>) -> Vec<OsString> {
    let is_operand = |word: &OsString| !word.as_encoded_bytes().starts_with(b"-");
    if words.get(3).is_some_and(is_operand) && words[1..3] == ["serve", "--kafka-environment"] {
        words.insert(3, "--".into());
    }
    words
}

impl Serve {
    pub fn run(self) -> Result<(), CommandError> {
        if let [program, arguments @ ..] = &self.command[..] {
            let source = std::process::Command::new(program).args(arguments).exec();
            return Err(CommandError::Exec {
                program: program.into(),
                source,
            });
        }
        let log = Log::start().map_err(CommandError::Log)?;
        self.serve().map_err(|error| {
            log.end(&error);
            CommandError::Logged
        })
    }

    fn serve(self) -> Result<(), CommandError> {
        let data_dir = self.data_dir.map(|path| path.display().to_string());
        let node_id = self.node_id.map(|id| id.to_string());
        let flags = [
            ("--data-dir", data_dir),
            ("--listen", self.listen),
            ("--advertise", self.advertise),
            ("--node-id", node_id),
            ("--cores", self.cores),
            ("--store", self.store),
            ("--admin", self.admin),
            (
                "--schema-registry",
                self.schema_registry.then(|| true.to_string()),
            ),
        ];
        let sources = SettingSources {
            file: self.file.or(self.config),
            kafka_environment: self.kafka_environment,
            flags: &flags,
            pairs: &self.set,
        };
        let settings = sources.read()?;
        let (config, warnings) = BrokerConfig::for_directory(settings, &node::log_dirs::use_before_move)?;
        for warning in warnings {
            match warning.is_error() {
                true => tracing::error!("{warning}"),
                false => tracing::warn!("{warning}"),
            }
        }
        config.check_protection()?;
        // The only line on standard output. Scripts wait for it.
        let out = Console::start("ready", Stream(std::io::stdout()), |_| {}).map_err(CommandError::Log)?;
        let version: &str = commit::version!();
        let commit = version.split(['(', ')']).nth(1).unwrap_or_default();
        let announce = |serving: &Serving| {
            out.lines().push(&serving.announcement);
            if self.kafka_environment {
                // Testcontainers and scripts for Kafka's images wait for one of these texts.
                tracing::info!(
                    "in the words of Kafka's log: Transitioning from RECOVERY to RUNNING, [KafkaServer id={}] started, Kafka Server started",
                    serving.node_id.0
                );
            }
        };
        ringlog::serve::serve(config, commit, &announce)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<Serve> {
        match crate::parse(line.split(' ').map(OsString::from).collect())
            .ok()?
            .command
        {
            crate::Command::Serve(serve) => Some(serve),
            _ => None,
        }
    }

    /// Breaks in production: a start script that was written for Kafka fails, or loses its overrides.
    #[test]
    fn serve_takes_the_arguments_of_kafkas_script() {
        for line in [
            "ringlog serve s.properties --override a=1 --set b=2 --override c=3",
            "ringlog serve --override a=1 --override=b=2 s.properties --set c=3 --kafka-environment",
        ] {
            let serve = parse(line).unwrap();
            assert_eq!(serve.file, Some(PathBuf::from("s.properties")), "{line}");
            assert_eq!(serve.set, ["a=1", "b=2", "c=3"], "{line}");
            assert!(serve.command.is_empty(), "{line}");
        }
        for line in [
            "ringlog serve a --config b",
            "ringlog serve a b",
            "ringlog serve -- a",
        ] {
            assert!(parse(line).is_none(), "{line}");
        }
    }

    /// Breaks in production: `docker run IMAGE sh -c ...` reads `sh` as a file of properties.
    #[test]
    fn serve_runs_a_command_behind_the_entry_point() {
        for line in [
            "ringlog serve --kafka-environment sh -c --set",
            "ringlog serve --kafka-environment -- sh -c --set",
        ] {
            let serve = parse(line).unwrap();
            assert_eq!(serve.command, ["sh", "-c", "--set"], "{line}");
            assert_eq!(serve.file, None, "{line}");
        }
        let serve = parse("ringlog serve --kafka-environment --node-id 2").unwrap();
        assert!(serve.command.is_empty() && serve.node_id == Some(2));
    }
}
