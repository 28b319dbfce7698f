//! Changes of configs after which the brokers delete records that they would have kept.

use client::{AskError, Cluster, Resource, text};
use config::{Owner, Property};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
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
    let mut configs = Vec::new();
    if source == SOURCE_TOPIC {
        let names = dangerous.iter().map(|(_, (property, _))| property.name);
        let found = first_result(cluster.ask_any(&request(resource, names)).await);
        if found.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            return None;
        }
        configs.extend(found.configs);
    }
    // The synonyms of a topic's retention.ms lack log.retention.hours, as in Kafka. So a broker tells what a topic would inherit.
    if source != SOURCE_TOPIC || dangerous.iter().any(|(change, _)| change.value.is_none()) {
        let synonyms = dangerous.iter().flat_map(|(_, (property, _))| property.synonyms);
        let names: Vec<&str> = synonyms.map(|synonym| synonym.name).collect();
        configs.extend(broker_configs(cluster, resource.broker(), &names).await);
    }
    let losses = dangerous.iter().filter_map(|(change, (property, danger))| {
        let before = value_from(source, property, &configs);
        let after = change.value.as_deref().map(str::to_owned);
        let after = after.or_else(|| value_from(source + 1, property, &configs));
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

fn request<'a>(resource: &Resource, names: impl Iterator<Item = &'a str>) -> DescribeConfigsRequest {
    let asked = DescribeConfigsResource::default()
        .with_resource_type(resource.type_code())
        .with_resource_name(text(&resource.name()))
        .with_configuration_keys(Some(names.map(text).collect()));
    DescribeConfigsRequest::default()
        .with_resources(vec![asked])
        .with_include_synonyms(true)
}

/// The result has no configs if the user may not see them, or the broker does not answer.
fn first_result(answer: Result<DescribeConfigsResponse, AskError>) -> DescribeConfigsResult {
    answer
        .ok()
        .and_then(|mut answer| answer.results.pop())
        .unwrap_or_default()
}

/// The description of all brokers lacks the static values, so without `only`, the first broker that answers stands for all.
async fn broker_configs(
    cluster: &Cluster,
    only: Option<i32>,
    names: &[&str],
) -> Vec<DescribeConfigsResourceResult> {
    let brokers = cluster.brokers().into_keys();
    for broker in brokers.filter(|id| only.is_none_or(|only| only == *id)) {
        let request = request(&Resource::Broker(Some(broker)), names.iter().copied());
        let answer = cluster.ask_broker_briefly(broker, &request).await;
        if answer.is_ok() {
            return first_result(answer).configs;
        }
    }
    Vec::new()
}

/// The value that applies without the sources that override `source`, in the unit of the property. `None`: unknown.
fn value_from(source: i8, property: &Property, configs: &[DescribeConfigsResourceResult]) -> Option<String> {
    let value_of = |name: &str| {
        let config = configs.iter().find(|config| &*config.name == name)?;
        let is_inherited =
            |synonym: &&DescribeConfigsSynonym| synonym.source >= source && &*synonym.name == name;
        match config.config_source >= source {
            true => config.value.as_deref(),
            false => config.synonyms.iter().find(is_inherited)?.value.as_deref(),
        }
    };
    if source == SOURCE_TOPIC {
        return value_of(property.name).map(str::to_owned);
    }
    if property.synonyms.is_empty() {
        return property.default.map(str::to_owned);
    }
    property.synonyms.iter().find_map(|synonym| {
        let value = value_of(synonym.name)?;
        Some(match value.trim().parse::<i64>() {
            Ok(number) => number.saturating_mul(synonym.scale).to_string(),
            Err(_) => value.to_owned(),
        })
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
        let configs = [
            ("retention.ms", Some("-1"), SOURCE_TOPIC),
            ("log.retention.ms", None, 5),
            ("log.retention.hours", Some("168"), 5),
        ];
        let configs = configs.map(|(name, value, source)| {
            DescribeConfigsResourceResult::default()
                .with_name(text(name))
                .with_value(value.map(text))
                .with_config_source(source)
        });
        let (property, _) = danger(SOURCE_TOPIC, "retention.ms").unwrap();
        let shown = |source| value_from(source, property, &configs).map(|value| readable(property, &value));
        assert_eq!(shown(SOURCE_TOPIC).unwrap(), "no limit");
        assert_eq!(shown(SOURCE_BROKER).unwrap(), "7d");
        assert_eq!(value_from(SOURCE_TOPIC, property, &[]), None);
    }
}
