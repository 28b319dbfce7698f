//! `ringlog config describe`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use serde_json::json;

use super::resource::{Resource, ResourceArgs};
use crate::CliError;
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

/// One config of a resource.
#[derive(Debug, Clone)]
pub struct ConfigEntry {
    pub name: String,
    /// `None`: a password, or a config without a value.
    pub value: Option<String>,
    pub source: Source,
    pub is_read_only: bool,
    pub is_sensitive: bool,
}

/// The source of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Topic,
    DynamicBroker,
    DynamicDefaultBroker,
    StaticBroker,
    Default,
    DynamicBrokerLogger,
    ClientMetrics,
    Group,
    Unknown,
}

impl Source {
    fn from_code(code: i8) -> Source {
        match code {
            1 => Source::Topic,
            2 => Source::DynamicBroker,
            3 => Source::DynamicDefaultBroker,
            4 => Source::StaticBroker,
            5 => Source::Default,
            6 => Source::DynamicBrokerLogger,
            7 => Source::ClientMetrics,
            8 => Source::Group,
            _ => Source::Unknown,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Source::Topic => "topic",
            Source::DynamicBroker => "dynamic broker",
            Source::DynamicDefaultBroker => "dynamic default broker",
            Source::StaticBroker => "static broker",
            Source::Default => "default",
            Source::DynamicBrokerLogger => "broker logger",
            Source::ClientMetrics => "client metrics",
            Source::Group => "group",
            Source::Unknown => "unknown",
        }
    }
}

impl ConfigEntry {
    fn from_answer(config: DescribeConfigsResourceResult) -> ConfigEntry {
        ConfigEntry {
            name: config.name.to_string(),
            value: config.value.map(|value| value.to_string()),
            source: Source::from_code(config.config_source),
            is_read_only: config.read_only,
            is_sensitive: config.is_sensitive,
        }
    }

    /// Whether the value is set on the resource itself, not by a default or by all brokers.
    pub fn is_of_resource(&self) -> bool {
        matches!(self.source, Source::Topic | Source::Group | Source::DynamicBroker)
    }

    fn is_set(&self) -> bool {
        !matches!(self.source, Source::Default | Source::Unknown)
    }
}

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let resource = self.resource.resource();
        let configs = self
            .target
            .run(async |cluster| Ok(describe_configs(&cluster, &resource).await?))?;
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
        let text = || match table.is_empty() {
            true => format!("{resource} has only default configs (--all shows them)"),
            false => table.to_string(),
        };
        output::emit(self.target.json, || table.to_json(), text);
        Ok(())
    }
}

/// All configs of a resource, by name.
pub async fn describe_configs(cluster: &Cluster, resource: &Resource) -> Result<Vec<ConfigEntry>, AskError> {
    let asked = DescribeConfigsResource::default()
        .with_resource_type(resource.type_code())
        .with_resource_name(text(&resource.name()))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![asked]);
    let result = retry(cluster.timeout(), async || {
        let answer = match resource.broker() {
            Some(broker) => cluster.ask_broker(broker, &request).await?,
            None => cluster.ask_any(&request).await?,
        };
        answer
            .results
            .into_iter()
            .next()
            .ok_or_else(|| AskError::Incomplete {
                what: "DescribeConfigs",
                lacks: resource.to_string(),
            })
    })
    .await?;
    refused(
        resource.to_string(),
        result.error_code,
        result.error_message.as_ref(),
    )?;
    let mut configs: Vec<ConfigEntry> = result.configs.into_iter().map(ConfigEntry::from_answer).collect();
    configs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(configs)
}
