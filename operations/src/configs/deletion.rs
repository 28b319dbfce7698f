//! Changes of configs after which the brokers delete records that they would have kept.

use client::{Cluster, Resource, text};
use config::{Owner, Property};
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{DescribeConfigsResult, DescribeConfigsSynonym};
use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use types::ErrorCode;

use crate::units;

/// The direction in which a property deletes records.
#[derive(Clone, Copy)]
enum Danger {
    /// A lower number. A negative one is no limit.
    Lower,
    /// A further word in the list.
    Added,
    SwitchedOff,
}

/// By the name for topics. The broker's properties from which they inherit have the same danger. `local.retention.*` is missing,
/// because the bucket keeps those records.
const DANGERS: [(&str, Danger); 6] = [
    ("retention.ms", Danger::Lower),
    ("retention.bytes", Danger::Lower),
    ("cleanup.policy", Danger::Added),
    ("delete.retention.ms", Danger::Lower),
    ("min.compaction.lag.ms", Danger::Lower),
    ("remote.storage.enable", Danger::SwitchedOff),
];

/// Kafka's codes of the sources of a value. A lower one overrides a higher one.
const SOURCE_TOPIC: i8 = 1;
const SOURCE_BROKER: i8 = 2;
const SOURCE_ALL_BROKERS: i8 = 3;

/// Whether some values of this config of a topic delete records.
pub fn may_delete_records(name: &str) -> bool {
    DANGERS.iter().any(|(dangerous, _)| *dangerous == name)
}

/// The beginning of a confirmation, if the changes may delete records. A change without a value removes the config.
pub(super) async fn question(
    cluster: &Cluster,
    resource: &Resource,
    changes: &[AlterableConfig],
) -> Option<String> {
    let source = match resource {
        Resource::Topic(_) => SOURCE_TOPIC,
        Resource::Broker(Some(_)) => SOURCE_BROKER,
        Resource::Broker(None) => SOURCE_ALL_BROKERS,
        Resource::BrokerLogger(_) | Resource::Group(_) => return None,
    };
    let dangerous = changes
        .iter()
        .filter_map(|change| Some((change, danger(source, &change.name)?)));
    let dangerous: Vec<_> = dangerous.collect();
    if dangerous.is_empty() {
        return None;
    }
    let now = describe(
        cluster,
        resource,
        dangerous.iter().map(|(change, _)| &*change.name),
    )
    .await;
    if now.error_code == ErrorCode::UnknownTopicOrPartition.code() {
        return None;
    }
    let losses = dangerous.iter().filter_map(|(change, (property, danger))| {
        let config = now.configs.iter().find(|config| config.name == change.name);
        let synonyms = config.map_or(&[][..], |config| &config.synonyms);
        let before = value_from(source, property, synonyms);
        let after = change.value.as_deref().map(str::to_owned);
        let after = after.or_else(|| value_from(source + 1, property, synonyms));
        let shown = |value: &Option<String>| {
            value
                .as_deref()
                .map_or("unknown".to_owned(), |value| readable(property, value))
        };
        let deletes = danger.deletes(before.as_deref(), after.as_deref());
        deletes.then(|| format!("{}: {} -> {}", &*change.name, shown(&before), shown(&after)))
    });
    let losses: Vec<String> = losses.collect();
    (!losses.is_empty()).then(|| format!("Let {resource} delete more records ({})", losses.join("; ")))
}

/// The topic's property that a config of this source sets, if it has a danger.
fn danger(source: i8, name: &str) -> Option<(&'static Property, Danger)> {
    DANGERS.iter().find_map(|(of_topic, danger)| {
        let property = config::find(Owner::Topic, of_topic)?;
        let is_named = match source {
            SOURCE_TOPIC => *of_topic == name,
            // The synonyms in other units change only with a restart.
            _ => property
                .synonyms
                .first()
                .is_some_and(|synonym| synonym.name == name),
        };
        is_named.then_some((property, *danger))
    })
}

/// One try. The result has no configs if the user may not see them, or no broker answers.
async fn describe(
    cluster: &Cluster,
    resource: &Resource,
    names: impl Iterator<Item = &str>,
) -> DescribeConfigsResult {
    let names: Vec<_> = names.map(text).collect();
    let request = |resource: &Resource| {
        let asked = DescribeConfigsResource::default()
            .with_resource_type(resource.type_code())
            .with_resource_name(text(&resource.name()))
            .with_configuration_keys(Some(names.clone()));
        DescribeConfigsRequest::default()
            .with_resources(vec![asked])
            .with_include_synonyms(true)
    };
    let mut answer = None;
    if let Resource::Broker(only) = resource {
        // The description of all brokers lacks the static values, so one broker stands for all.
        for broker in cluster
            .brokers()
            .into_keys()
            .filter(|id| only.is_none_or(|only| only == *id))
        {
            answer = cluster
                .ask_broker_briefly(broker, &request(&Resource::Broker(Some(broker))))
                .await
                .ok();
            if answer.is_some() {
                break;
            }
        }
    } else {
        answer = cluster.ask_any(&request(resource)).await.ok();
    }
    answer
        .and_then(|mut answer| answer.results.pop())
        .unwrap_or_default()
}

/// The value that applies without the sources that override `source`, in the unit of the property. `None`: unknown.
fn value_from(source: i8, property: &Property, synonyms: &[DescribeConfigsSynonym]) -> Option<String> {
    let mut inherited = synonyms.iter().filter(|synonym| synonym.source >= source);
    let Some((name, value)) = inherited.find_map(|synonym| Some((&*synonym.name, synonym.value.as_deref()?)))
    else {
        return property
            .default
            .filter(|_| !synonyms.is_empty())
            .map(str::to_owned);
    };
    let scale = property
        .synonyms
        .iter()
        .find(|synonym| synonym.name == name)
        .map_or(1, |synonym| synonym.scale);
    Some(match value.trim().parse::<i64>() {
        Ok(number) => number.saturating_mul(scale).to_string(),
        Err(_) => value.to_owned(),
    })
}

fn readable(property: &Property, value: &str) -> String {
    match value.trim().parse::<i64>().map(u64::try_from) {
        Ok(Ok(number)) => units::shortest(number, property.unit),
        Ok(Err(_)) => "no limit".to_owned(),
        Err(_) if value.trim().is_empty() => "none".to_owned(),
        Err(_) => value.to_owned(),
    }
}

impl Danger {
    /// `None` is an unknown value, for which the worst is assumed.
    fn deletes(self, before: Option<&str>, after: Option<&str>) -> bool {
        let Some(after) = after else { return true };
        match self {
            Danger::Lower => {
                // The broker refuses a value that is no number.
                let limit = |value: &str| value.trim().parse::<u64>().unwrap_or(u64::MAX);
                limit(after) < before.map_or(u64::MAX, limit)
            }
            Danger::Added => {
                let has = |list: &str, word: &str| list.split(',').any(|found| found.trim() == word);
                let is_added =
                    |word: &str| has(after, word) && !before.is_some_and(|before| has(before, word));
                is_added("delete") || is_added("compact")
            }
            Danger::SwitchedOff => {
                let is_off = |value: &str| value.trim().eq_ignore_ascii_case("false");
                is_off(after) && !before.is_some_and(is_off)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: `retention.ms=7`, typed for seven days, empties a topic. Or each change asks, and nobody reads the question.
    #[test]
    fn only_changes_towards_deletion_count() {
        for (name, before, after, expected) in [
            ("retention.ms", Some("604800000"), "7", true),
            ("retention.ms", Some("7"), "604800000", false),
            ("retention.ms", Some("7"), "-1", false),
            ("retention.ms", None, "-1", false),
            ("retention.ms", None, "604800000", true),
            ("retention.bytes", Some("-1"), "1000000", true),
            ("cleanup.policy", Some("compact"), "delete", true),
            ("cleanup.policy", Some("delete"), "delete, compact", true),
            ("cleanup.policy", Some("compact,delete"), "compact", false),
            ("remote.storage.enable", Some("true"), "False", true),
            ("remote.storage.enable", Some("false"), "false", false),
        ] {
            let (_, danger) = danger(SOURCE_TOPIC, name).unwrap();
            assert_eq!(danger.deletes(before, Some(after)), expected, "{name}={after}");
        }
        assert!(
            DANGERS
                .iter()
                .all(|(name, _)| danger(SOURCE_TOPIC, name).is_some())
        );
        assert!(danger(SOURCE_ALL_BROKERS, "log.retention.ms").is_some());
        assert!(danger(SOURCE_TOPIC, "local.retention.ms").is_none());
    }

    /// Breaks in production: `config unset` returns a topic without a limit to the brokers' week, and asks nothing.
    #[test]
    fn a_removed_config_inherits_the_next_value() {
        let synonyms = [
            ("retention.ms", "-1", SOURCE_TOPIC),
            ("log.retention.hours", "168", 5),
        ]
        .map(|(name, value, source)| {
            DescribeConfigsSynonym::default()
                .with_name(text(name))
                .with_value(Some(text(value)))
                .with_source(source)
        });
        let (property, _) = danger(SOURCE_TOPIC, "retention.ms").unwrap();
        let shown = |source| value_from(source, property, &synonyms).map(|value| readable(property, &value));
        assert_eq!(shown(SOURCE_TOPIC).unwrap(), "no limit");
        assert_eq!(shown(SOURCE_BROKER).unwrap(), "7d");
        assert_eq!(value_from(SOURCE_TOPIC, property, &[]), None);
    }
}
