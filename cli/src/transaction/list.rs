//! `ringlog transaction list`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use client::Cluster;
use serde_json::{Value, json};

use crate::CliError;
use crate::duration::parse_duration;
use crate::group::names;
use crate::invocation::Answer;
use crate::output::{Table, View, Watch};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only transactions in one of these states.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only transactions that began longer ago than this, like 30s or 5m.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    older_than: Option<Duration>,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

/// In Kafka's spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
enum State {
    Empty,
    Ongoing,
    PrepareCommit,
    PrepareAbort,
    PrepareEpochFence,
    CompleteCommit,
    CompleteAbort,
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            let look = async || Ok(View::table(&self.table(&cluster).await?, self.target.json));
            self.watch.run(look).await
        })
    }

    async fn table(&self, cluster: &Cluster) -> Result<Table, CliError> {
        let mut table = Table::new(["TRANSACTIONAL ID", "COORDINATOR", "PRODUCER ID", "STATE"]);
        for found in cluster
            .transactions(&names(&self.states), self.older_than)
            .await?
        {
            table.row([
                json!(found.transactional_id),
                json!(found.coordinator),
                json!(found.producer_id),
                json!(found.state),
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
