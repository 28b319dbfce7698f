//! Reads a broker's settings in the same way for `serve` and for the commands that work on its directory.

use std::path::PathBuf;

use cli::CliError;
use config::{Environment, Settings, mounted_properties};

use crate::error::CommandError;

/// A later source overrides an earlier one.
pub struct SettingSources<'a> {
    pub file: Option<PathBuf>,
    /// The variables and the mounted file of Kafka's images.
    pub kafka_environment: bool,
    pub flags: &'a [(&'static str, Option<String>)],
    /// Each is `KEY=VALUE`.
    pub pairs: &'a [String],
}

impl SettingSources<'_> {
    pub fn read(self) -> Result<Settings, CommandError> {
        let mut settings = Settings::default();
        let environment = Environment::of_process(reactor::disk::read);
        let mounted = || self.kafka_environment.then(|| mounted_properties(&environment))?;
        if let Some(path) = &self.file.or_else(mounted) {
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
        for (flag, value) in self.flags {
            if let Some(value) = value {
                settings.add_flag(flag, value)?;
            }
        }
        for pair in self.pairs {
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
        Ok(settings)
    }
}
