//! `ringlog group list`.

use clap::{Args, ValueEnum};
use client::Cluster;
use serde_json::{Value, json};

use crate::CliError;
use crate::invocation::Answer;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only groups in one of these states.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only groups of these types.
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',', ignore_case = true)]
    types: Vec<Type>,
    #[command(flatten)]
    target: Target,
}

/// States of classic groups and of Kafka's newer types, in Kafka's spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum State {
    Empty,
    PreparingRebalance,
    CompletingRebalance,
    Stable,
    Dead,
    Assigning,
    Reconciling,
    NotReady,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Type {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// The values in the spelling of the command line, which is Kafka's.
pub fn names(values: &[impl ValueEnum]) -> Vec<String> {
    let values = values.iter().filter_map(ValueEnum::to_possible_value);
    values.map(|value| value.get_name().to_owned()).collect()
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| self.table(&cluster).await)?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    async fn table(&self, cluster: &Cluster) -> Result<Table, CliError> {
        let groups = cluster.groups(&names(&self.states), &names(&self.types)).await?;
        let mut table = Table::new(["GROUP", "TYPE", "PROTOCOL TYPE", "STATE", "COORDINATOR"]);
        for group in groups {
            table.row([
                json!(group.id),
                json!(group.kind),
                json!(group.protocol_type),
                json!(group.state),
                json!(group.coordinator),
            ]);
        }
        Ok(table)
    }
}

impl Answer for List {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.table(cluster).await?.to_json())
    }
}
