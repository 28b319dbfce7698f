//! `ringlog cluster brokers`.

use clap::Args;
use client::Broker;
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Brokers {
    #[command(flatten)]
    target: Target,
}

impl Brokers {
    pub fn run(self) -> Result<(), CliError> {
        let (brokers, stale) = self
            .target
            .run(async |cluster| Ok((cluster.describe_brokers().await?, cluster.stale_metadata().await)))?;
        let table = table(&brokers);
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        stale.iter().for_each(|warning| output::warn(warning));
        Ok(())
    }
}

fn table(brokers: &[Broker]) -> Table {
    let mut table = Table::new([
        "BROKER",
        "ADDRESS",
        "RACK",
        "LEADS",
        "REPLICAS",
        "FENCED",
        "CONTROLLER",
    ]);
    for broker in brokers {
        table.row([
            json!(broker.id),
            json!(broker.address),
            json!(broker.rack),
            json!(broker.leader_count),
            json!(broker.replica_count),
            json!(broker.is_fenced),
            json!(broker.is_controller),
        ]);
    }
    table
}
