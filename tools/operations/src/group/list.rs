//! `ringlog group list`.

use client::Cluster;
use serde_json::json;

use crate::{Answer, Error, Table, request};

request! {
    #[derive(Default)]
    pub struct List: "group list" -> Table {
        states: Vec<String> => "state",
        types: Vec<String> => "type",
    }
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Table>, Error> {
        let groups = cluster.groups(&self.states, &self.types).await?;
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
        Ok(table.into())
    }
}
