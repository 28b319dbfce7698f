//! `ringlog config set` and `unset`: change configs of one resource.

use client::{AskError, ConfigEntry, ConfigSource, Resource, refused, retry, text};
use config::{Applies, Owner};
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use serde_json::json;
use types::ErrorCode;

use super::deletion;
use crate::units::{PlainConfigs, with_forgotten_unit};
use crate::{Answer, CommandLine, Context, Error, FLATTEN, OPERAND, if_shown, request};

/// Kafka's codes of the operations.
const SET: i8 = 0;
const DELETE: i8 = 1;

request! {
    pub struct Set: "config set" -> usize {
        configs: Vec<(String, String)> => OPERAND,
        resource: Resource => FLATTEN,
        dry_run: bool => "dry-run",
    }
}

request! {
    pub struct Unset: "config unset" -> usize {
        configs: Vec<String> => OPERAND,
        resource: Resource => FLATTEN,
        dry_run: bool => "dry-run",
    }
}

impl Set {
    /// Takes a tiny bare retention as Kafka does. For a caller whose confirmation shows a person the old and the new value.
    pub fn spell_out_units(&mut self) {
        for (name, value) in &mut self.configs {
            if let Some(literal) = with_forgotten_unit(name, value) {
                *value = literal;
            }
        }
    }

    pub fn plain(&self) -> Result<PlainConfigs, Error> {
        PlainConfigs::of(owner(&self.resource), &self.configs)
    }

    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<usize>, Error> {
        if let Resource::Topic(topic) = &self.resource
            && let Some((_, factor)) = self.configs.iter().find(|(name, _)| name == "replication.factor")
        {
            let command = CommandLine::new("reassign")
                .option("topic", topic)
                .option("replication-factor", factor);
            return Err(Error::Usage(format!(
                "replication.factor is not a config: run `{command}`"
            )));
        }
        let set = |(name, value): &(String, String)| {
            AlterableConfig::default()
                .with_name(text(name))
                .with_config_operation(SET)
                .with_value(Some(text(value)))
        };
        let changes = self.plain()?.configs.iter().map(set).collect();
        alter(cluster, &self.resource, changes, self.dry_run).await
    }
}

impl Unset {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<usize>, Error> {
        let unset = |name: &String| {
            AlterableConfig::default()
                .with_name(text(name))
                .with_config_operation(DELETE)
                .with_value(None)
        };
        let changes = self.configs.iter().map(unset).collect();
        alter(cluster, &self.resource, changes, self.dry_run).await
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

/// Whether the resource has this value of its own already, or has none to remove. A password is never known.
fn is_in_place(resource: &Resource, change: &AlterableConfig, configs: &[ConfigEntry]) -> bool {
    let own = match resource {
        Resource::Topic(_) => ConfigSource::Topic,
        Resource::Broker(Some(_)) => ConfigSource::DynamicBroker,
        Resource::Broker(None) => ConfigSource::DynamicDefaultBroker,
        Resource::BrokerLogger(_) => ConfigSource::DynamicBrokerLogger,
        Resource::Group(_) => ConfigSource::Group,
    };
    match configs
        .iter()
        .find(|config| config.name == *change.name && config.source == own)
    {
        Some(own) => change.config_operation == SET && own.value.as_deref() == change.value.as_deref(),
        None => change.config_operation == DELETE,
    }
}

/// Returns the number of configs that have changed.
async fn alter(
    cluster: &Context<'_>,
    resource: &Resource,
    changes: Vec<AlterableConfig>,
    dry_run: bool,
) -> Result<Answer<usize>, Error> {
    if !dry_run && let Some(question) = deletion::question(cluster, resource, &changes).await {
        (cluster.confirm)(&question)?;
    }
    let before = if_shown(cluster.configs(resource).await)?;
    let differs = |change: &&AlterableConfig| {
        !before
            .as_ref()
            .is_some_and(|before| is_in_place(resource, change, before))
    };
    let count = changes.iter().filter(differs).count();
    let doubts = Vec::from_iter(changes.iter().filter_map(|change| doubt(resource, change)));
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
        // The controller knows every topic, so a retry would only hide a misspelled name.
        if let Resource::Topic(topic) = resource
            && found.error_code == ErrorCode::UnknownTopicOrPartition.code()
        {
            return Err(AskError::NoTopic { topic: topic.clone() });
        }
        refused(
            resource.to_string(),
            found.error_code,
            found.error_message.as_ref(),
        )
    })
    .await?;
    let json = json!({"resource": resource.to_string(), "changed": count, "dry_run": dry_run});
    Ok(Answer::new(json, count).warning(doubts))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: `config unset` says "1 changed" for an inherited value, which goes on applying.
    #[test]
    fn only_a_differing_value_of_the_resource_counts_as_a_change() {
        let topic = Resource::Topic("t".to_owned());
        for (source, value, expected) in [
            (ConfigSource::Topic, Some("5"), true),
            (ConfigSource::Topic, Some("6"), false),
            (ConfigSource::Topic, None, false),
            (ConfigSource::DynamicBroker, Some("5"), false),
            (ConfigSource::DynamicBroker, None, true),
        ] {
            let config = ConfigEntry {
                name: "a".to_owned(),
                value: Some("5".to_owned()),
                source,
                is_read_only: false,
                is_sensitive: false,
            };
            let change = AlterableConfig::default()
                .with_name(text("a"))
                .with_config_operation(if value.is_some() { SET } else { DELETE })
                .with_value(value.map(text));
            assert_eq!(
                is_in_place(&topic, &change, &[config]),
                expected,
                "{source:?} {value:?}"
            );
        }
    }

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
