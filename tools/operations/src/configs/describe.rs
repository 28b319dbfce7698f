//! `ringlog config describe`.

use client::{Cluster, ConfigEntry, Resource};
use serde_json::json;

use crate::{Answer, Argument, CommandLine, Error, FLATTEN, Table, request};

request! {
    pub struct Describe: "config describe" -> Vec<ConfigEntry> {
        resource: Resource => FLATTEN,
        all: bool => "all",
    }
}

impl Describe {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<ConfigEntry>>, Error> {
        let mut configs = cluster.configs(&self.resource).await?;
        configs.retain(|config| self.all || config.is_set());
        for config in configs.iter_mut().filter(|config| config.is_sensitive) {
            config.value.get_or_insert_with(|| "(hidden)".to_owned());
        }
        Ok(Answer::new(table(&configs).to_json(), configs))
    }
}

pub fn table(configs: &[ConfigEntry]) -> Table {
    let mut table = Table::new(["NAME", "VALUE", "SOURCE", "READ ONLY"]);
    for config in configs {
        table.row([
            json!(config.name),
            json!(config.value),
            json!(config.source.name()),
            json!(config.is_read_only),
        ]);
    }
    table
}

impl Argument for Resource {
    fn add_to(&self, line: CommandLine, _: &'static str) -> CommandLine {
        match self {
            Resource::Topic(name) => line.option("topic", name),
            Resource::Broker(Some(id)) => line.option("broker", id),
            Resource::Broker(None) => line.option("broker", "default"),
            Resource::BrokerLogger(id) => line.option("broker-logger", id),
            Resource::Group(name) => line.option("group", name),
        }
    }
}
