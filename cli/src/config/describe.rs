//! `ringlog config describe`.

use clap::Args;
use client::Cluster;
use serde_json::{Value, json};

use super::resource::ResourceArgs;
use crate::CliError;
use crate::invocation::Answer;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Describe {
    #[command(flatten)]
    resource: ResourceArgs,
    /// Also show defaults.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    target: Target,
}

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let resource = self.resource.resource();
        let table = self.target.run(async |cluster| self.table(&cluster).await)?;
        let text = || match table.is_empty() {
            true => format!("{resource} has only default configs (--all shows them)"),
            false => table.to_string(),
        };
        output::emit(self.target.json, || table.to_json(), text);
        Ok(())
    }

    async fn table(&self, cluster: &Cluster) -> Result<Table, CliError> {
        let configs = cluster.configs(&self.resource.resource()).await?;
        let mut table = Table::new(["NAME", "VALUE", "SOURCE", "READ ONLY"]);
        for config in configs.iter().filter(|config| self.all || config.is_set()) {
            let value = match &config.value {
                Some(value) => json!(value),
                None if config.is_sensitive => json!("(hidden)"),
                None => json!(null),
            };
            table.row([
                json!(config.name),
                value,
                json!(config.source.name()),
                json!(config.is_read_only),
            ]);
        }
        Ok(table)
    }
}

impl Answer for Describe {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.table(cluster).await?.to_json())
    }
}
