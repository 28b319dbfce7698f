//! `ringlog config set` and `unset`: change configs of one resource.

use clap::Args;
use client::{AskError, Cluster, Resource, refused, retry, text};
use config::{Applies, Owner};
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use serde_json::{Value, json};

use super::resource::ResourceArgs;
use crate::arguments::parse_pair;
use crate::invocation::Answer;
use crate::target::Target;
use crate::units::PlainConfigs;
use crate::{CliError, output};

/// Kafka's codes of the operations.
const SET: i8 = 0;
const DELETE: i8 = 1;

#[derive(Debug, Args)]
pub struct Set {
    /// Times and sizes may have a unit: ms, s, m, h, d, w; kB, MB, GB, TB (powers of 1,000); KiB, MiB, GiB, TiB.
    #[arg(value_name = "KEY=VALUE", required = true, value_parser = parse_pair)]
    configs: Vec<(String, String)>,
    #[command(flatten)]
    resource: ResourceArgs,
    /// Only check whether the change would be accepted.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Unset {
    #[arg(value_name = "KEY", required = true)]
    configs: Vec<String>,
    #[command(flatten)]
    resource: ResourceArgs,
    /// Only check whether the change would be accepted.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

/// The config changes that either command sends to the cluster.
struct Alteration {
    resource: Resource,
    changes: Vec<AlterableConfig>,
    dry_run: bool,
}

impl Set {
    pub fn run(self) -> Result<(), CliError> {
        let plain = self.plain()?;
        plain.show();
        self.alteration(&plain).run(&self.target)
    }

    fn plain(&self) -> Result<PlainConfigs, CliError> {
        PlainConfigs::of(owner(&self.resource.resource()), &self.configs)
    }

    fn alteration(&self, plain: &PlainConfigs) -> Alteration {
        let set = |(name, value): &(String, String)| {
            AlterableConfig::default()
                .with_name(text(name))
                .with_config_operation(SET)
                .with_value(Some(text(value)))
        };
        Alteration {
            resource: self.resource.resource(),
            changes: plain.configs.iter().map(set).collect(),
            dry_run: self.dry_run,
        }
    }
}

impl Answer for Set {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        self.alteration(&self.plain()?).apply(cluster).await
    }
}

impl Unset {
    pub fn run(self) -> Result<(), CliError> {
        self.alteration().run(&self.target)
    }

    fn alteration(&self) -> Alteration {
        let unset = |name: &String| {
            AlterableConfig::default()
                .with_name(text(name))
                .with_config_operation(DELETE)
                .with_value(None)
        };
        Alteration {
            resource: self.resource.resource(),
            changes: self.configs.iter().map(unset).collect(),
            dry_run: self.dry_run,
        }
    }
}

impl Answer for Unset {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        self.alteration().apply(cluster).await
    }
}

impl Alteration {
    fn run(&self, target: &Target) -> Result<(), CliError> {
        let (resource, count) = (&self.resource, self.changes.len());
        let json = target.run(async |cluster| self.apply(&cluster).await)?;
        for doubt in self.changes.iter().filter_map(|change| doubt(resource, change)) {
            output::warn(&doubt);
        }
        output::emit(
            target.json,
            || json,
            || match self.dry_run {
                true => format!("{resource}: {count} changes would be accepted"),
                false => format!("{resource}: {count} changed"),
            },
        );
        Ok(())
    }

    async fn apply(&self, cluster: &Cluster) -> Result<Value, CliError> {
        alter(cluster, &self.resource, self.changes.clone(), self.dry_run).await?;
        Ok(
            json!({"resource": self.resource.to_string(), "changed": self.changes.len(), "dry_run": self.dry_run}),
        )
    }
}

/// Loggers have no table of properties. The broker rejects unknown ones.
fn owner(resource: &Resource) -> Option<Owner> {
    match resource {
        Resource::Topic(_) => Some(Owner::Topic),
        Resource::Broker(_) => Some(Owner::Broker),
        Resource::Group(_) => Some(Owner::Group),
        Resource::BrokerLogger(_) => None,
    }
}

/// Like Kafka, brokers store unknown properties of brokers, and accept the removal of any name.
fn doubt(resource: &Resource, change: &AlterableConfig) -> Option<String> {
    let name = change.name.as_str();
    let owner = owner(resource)?;
    let Some(row) = config::find(owner, name) else {
        let meant = config::suggestion(name).filter(|_| owner == Owner::Broker);
        let meant = meant
            .map(|meant| format!("; did you mean {meant}?"))
            .unwrap_or_default();
        return Some(format!("ringlog has no property {name} for {resource}{meant}"));
    };
    match row.applies {
        Applies::AcceptedNoEffect(why) if change.config_operation == SET => {
            Some(format!("{name} has no effect in ringlog: {why}"))
        }
        _ => None,
    }
}

async fn alter(
    cluster: &Cluster,
    resource: &Resource,
    changes: Vec<AlterableConfig>,
    dry_run: bool,
) -> Result<(), AskError> {
    let asked = AlterConfigsResource::default()
        .with_resource_type(resource.type_code())
        .with_resource_name(text(&resource.name()))
        .with_configs(changes);
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![asked])
        .with_validate_only(dry_run);
    retry(cluster.timeout(), async || {
        let answer = match resource.broker() {
            Some(broker) => cluster.ask_broker(broker, &request).await?,
            None => cluster.ask_controller(&request).await?,
        };
        let Some(found) = answer.responses.first() else {
            let lacks = resource.to_string();
            return Err(AskError::Incomplete {
                what: "IncrementalAlterConfigs",
                lacks,
            });
        };
        refused(
            resource.to_string(),
            found.error_code,
            found.error_message.as_ref(),
        )
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the command prints "1 changed" for a misspelt name, and the disks fill up.
    #[test]
    fn names_without_effect_get_a_warning() {
        let set = |resource, name: &str| doubt(&resource, &AlterableConfig::default().with_name(text(name)));
        assert_eq!(
            set(Resource::Broker(None), "retention.ms").as_deref(),
            Some("ringlog has no property retention.ms for all brokers; did you mean log.retention.ms?")
        );
        assert!(
            set(Resource::Broker(None), "num.io.threads")
                .unwrap()
                .contains("no effect")
        );
        assert_eq!(
            set(Resource::Broker(Some(1)), "listener.name.a.max.connections"),
            None
        );
        assert_eq!(set(Resource::Topic("t".to_owned()), "retention.ms"), None);
    }
}
