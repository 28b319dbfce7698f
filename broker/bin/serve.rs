//! `ringlog serve`: the broker.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use clap::Args;
use cli::CliError;
use config::{BrokerConfig, Environment, Settings, mounted_properties};
use node::logging::{Console, Log, Stream};
use ringlog::serve::Serving;

use crate::error::CommandError;

/// Each flag sets a property. Variables override `--config`, flags override variables, and `--set` overrides flags.
#[derive(Debug, Args)]
pub struct Serve {
    /// A Kafka `server.properties` file.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Read the KAFKA_* variables and files of the images apache/kafka and bitnami/kafka, with defaults for a container. See docs/start/install.md.
    #[arg(long)]
    kafka_environment: bool,
    /// A property, by Kafka's name; can be repeated. See docs/reference/configuration.md.
    #[arg(long = "set", value_name = "KEY=VALUE")]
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
    /// The cores to run on, e.g. 0-3,6 (ringlog.cores) [default: all].
    #[arg(long, value_name = "LIST")]
    cores: Option<String>,
    /// The consensus store (ringlog.store) [default: embedded].
    #[arg(long, value_name = "STORE")]
    store: Option<String>,
    /// The address for /metrics and the probes (ringlog.admin.listener) [default: 127.0.0.1:9644].
    #[arg(long, value_name = "HOST:PORT")]
    admin: Option<String>,
    /// Serve a schema registry, on port 8081 of the host of --admin (ringlog.schema.registry).
    #[arg(long)]
    schema_registry: bool,
    /// With --kafka-environment and no other flag: run this command instead of the broker, as a container's entry point does.
    #[arg(
        value_name = "COMMAND",
        trailing_var_arg = true,
        requires = "kafka_environment",
        conflicts_with_all = ["config", "set", "data_dir", "listen", "advertise", "node_id", "cores", "store", "admin", "schema_registry"]
    )]
    command: Vec<OsString>,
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
        let mut settings = Settings::default();
        let environment = Environment::of_process(reactor::disk::read);
        let mounted = || self.kafka_environment.then(|| mounted_properties(&environment))?;
        if let Some(path) = &self.config.or_else(mounted) {
            let content = std::fs::read(path).map_err(|source| CliError::File {
                path: path.clone(),
                source,
            })?;
            settings
                .add_file(&content)
                .map_err(|error| CliError::Usage(format!("{}: {error}", path.display())))?;
        }
        if self.kafka_environment {
            let names = settings.add_variables(std::env::vars_os(), &environment)?;
            tracing::info!(
                used = names.used.join(","),
                ignored = names.ignored.join(","),
                "variables read"
            );
        }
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
        for (flag, value) in flags {
            if let Some(value) = value {
                settings.add_flag(flag, &value)?;
            }
        }
        for pair in &self.set {
            settings.add_pair(pair)?;
        }
        settings.resolve(&environment)?;
        if self.kafka_environment {
            settings.add_image_defaults();
            for warning in settings.add_bitnami_security(&environment)? {
                tracing::warn!("{warning}");
            }
        }
        node::log_dirs::excuse_earlier_release(&mut settings);
        let (config, warnings) = BrokerConfig::for_directory(settings, &node::log_dirs::directory_use)?;
        for warning in warnings {
            match warning.is_error() {
                true => tracing::error!("{warning}"),
                false => tracing::warn!("{warning}"),
            }
        }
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
