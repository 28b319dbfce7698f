//! The flags with which a command reaches a bucket: the same properties as those of a broker.

use std::path::PathBuf;

use clap::Args;
use config::{Environment, RemoteStore, Settings};
use tiered::bucket::Bucket;

use crate::CliError;

/// The command has the bucket's URL as an argument of its own.
#[derive(Debug, Default, Args)]
pub struct BucketFlags {
    /// A broker's properties file, for the bucket's endpoint, region and credentials (ringlog.remote.*).
    #[arg(long, value_name = "FILE")]
    broker_config: Option<PathBuf>,
    /// A property of the bucket, such as ringlog.remote.credentials=environment; can be repeated. It overrides the file.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
}

impl BucketFlags {
    pub fn is_empty(&self) -> bool {
        self.broker_config.is_none() && self.set.is_empty()
    }

    /// Makes no request.
    pub fn open(&self, url: &str) -> Result<Bucket, CliError> {
        let store = RemoteStore::from_properties(url, self.settings()?.values()).map_err(usage)?;
        Bucket::open(&store).map_err(|error| CliError::Bucket(format!("cannot use {}: {error}", store.url)))
    }

    fn settings(&self) -> Result<Settings, CliError> {
        let mut settings = Settings::default();
        if let Some(path) = &self.broker_config {
            let content = reactor::disk::read(path).map_err(|source| CliError::File {
                path: path.clone(),
                source,
            })?;
            let added = settings.add_file(&content);
            added.map_err(|error| usage(format!("{}: {error}", path.display())))?;
        }
        for pair in &self.set {
            settings.add_pair(pair).map_err(usage)?;
        }
        // The file may have its keys as references to other files or to variables.
        let environment = Environment::of_process(reactor::disk::read);
        settings.resolve(&environment).map_err(usage)?;
        Ok(settings)
    }
}

fn usage(error: impl ToString) -> CliError {
    CliError::Usage(error.to_string())
}
