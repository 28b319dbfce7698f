//! `ringlog transaction list`.

use std::time::Duration;

use client::Cluster;
use serde_json::json;

use crate::{Answer, Argument, CommandLine, Error, Parsed, Table, request};

request! {
    pub struct List: "transaction list" -> Table {
        states: States => "state",
        older_than: Option<Parsed<Duration>> => "older-than",
    }
}

/// Names of states, in Kafka's spelling. Empty: all states.
pub struct States(pub Vec<String>);

impl Argument for States {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        line.options(flag, (!self.0.is_empty()).then(|| self.0.join(",")))
    }
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Table>, Error> {
        let mut table = Table::new(["TRANSACTIONAL ID", "COORDINATOR", "PRODUCER ID", "STATE"]);
        let age = self.older_than.as_deref().copied();
        for found in cluster.transactions(&self.states.0, age).await? {
            table.row([
                json!(found.transactional_id),
                json!(found.coordinator),
                json!(found.producer_id),
                json!(found.state),
            ]);
        }
        Ok(table.into())
    }
}
