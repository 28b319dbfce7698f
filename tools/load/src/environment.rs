//! What a load runs against, as the brokers describe it: their software, and the effective configs of themselves and of the topic.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, ConfigEntry, Resource, Topic, retry};
use futures_util::future::join3;
use reactor::join_all;
use serde_json::{Value, json};

/// Kafka does not report its version. Each release since 3.3 has raised the highest level of `metadata.version`: these are the first
/// levels of each.
const KAFKA_RELEASES: [(i16, &str); 12] = [
    (4, "3.3"),
    (8, "3.4"),
    (9, "3.5"),
    (12, "3.6"),
    (15, "3.7"),
    (20, "3.8"),
    (21, "3.9"),
    (22, "4.0"),
    (26, "4.1"),
    (28, "4.2"),
    (30, "4.3"),
    (31, "4.4 or later"),
];
const UNKNOWN: &str = "unknown";

type Configs = BTreeMap<String, String>;

/// The configs that the user may not describe are missing.
#[derive(Debug, Default)]
pub struct Environment {
    software: Option<String>,
    broker_count: usize,
    has_tls: bool,
    pub topic_configs: Configs,
    /// A value that differs between the brokers is a list of their values.
    pub broker_configs: Configs,
}

impl Environment {
    /// Never fails: the load must also run against brokers that describe nothing.
    pub async fn ask(cluster: &Cluster, topic: &Topic) -> Environment {
        let timeout = cluster.broker_timeout();
        let configs = async |resource: Resource| {
            // A broker may not know a new topic yet.
            let asking = retry(timeout, async || cluster.configs(&resource).await);
            let answer = reactor::timeout(timeout, asking).await;
            answer.ok().and_then(Result::ok).unwrap_or_default()
        };
        let brokers = cluster.brokers().into_keys();
        let (software, of_topic, of_brokers) = join3(
            reactor::timeout(timeout, software(cluster)),
            configs(Resource::Topic(topic.name.clone())),
            join_all(brokers.map(|broker| configs(Resource::Broker(Some(broker))))),
        )
        .await;
        let topic_configs = recorded(of_topic);
        let is_ringlog = topic_configs.contains_key("ringlog.durability");
        Environment {
            software: match software.ok().flatten() {
                Some(name) if !is_ringlog || name.starts_with("ringlog") => Some(name),
                _ => is_ringlog.then(|| "ringlog".to_owned()),
            },
            broker_count: cluster.brokers().len(),
            has_tls: cluster.security().has_tls(),
            topic_configs,
            broker_configs: recorded(of_brokers.into_iter().flatten().collect()),
        }
    }

    /// Where a record is when it is acknowledged. Other products have Kafka's configs, but not their meaning.
    fn durability(&self) -> &'static str {
        let config = |name: &str| self.topic_configs.get(name).map(String::as_str);
        match (
            config("ringlog.durability"),
            config("flush.messages"),
            &self.software,
        ) {
            (Some("journal"), ..) | (_, Some("1"), Some(_)) => "fsync",
            (_, Some(_), Some(_)) => "page-cache",
            _ => UNKNOWN,
        }
    }

    pub fn to_json(&self) -> Value {
        json!({
            "broker_software": self.software.as_deref().unwrap_or(UNKNOWN),
            "brokers": self.broker_count,
            "has_tls": self.has_tls,
            "durability": self.durability(),
            "effective_topic_configs": self.topic_configs,
            "effective_broker_configs": self.broker_configs,
        })
    }

    pub fn to_text(&self, topic: &Topic) -> String {
        let in_sync = self.topic_configs.get("min.insync.replicas");
        format!(
            "{}: {}, {}{}, durability {}",
            cli::output::number::counted(self.broker_count, "broker"),
            self.software.as_deref().unwrap_or("unknown software"),
            cli::output::number::counted(topic.replication_factor().unwrap_or(0), "replica"),
            in_sync.map_or(String::new(), |count| format!(", min.insync.replicas={count}")),
            self.durability()
        )
    }
}

async fn software(cluster: &Cluster) -> Option<String> {
    match cluster.activity().await {
        Ok(activity) => {
            let versions = activity
                .brokers
                .iter()
                .map(|broker| broker.report.version.clone());
            Some(format!("ringlog {}", distinct(versions)))
        }
        Err(AskError::NotShown(_)) => {
            let features = cluster.versions().await.ok()?.supported_features;
            let metadata = features
                .iter()
                .find(|feature| feature.name.as_str() == "metadata.version")?;
            kafka_release(metadata.max_version)
        }
        Err(_) => None,
    }
}

fn kafka_release(level: i16) -> Option<String> {
    let (_, release) = KAFKA_RELEASES.iter().rfind(|(first, _)| *first <= level)?;
    Some(format!("Kafka {release}"))
}

/// People publish results. So only numbers and plain words are recorded: an address, a path or a URL may contain a secret.
fn recorded(entries: Vec<ConfigEntry>) -> Configs {
    let is_word = |word: &str| {
        word.bytes()
            .all(|byte| byte.is_ascii_alphabetic() || b"-_".contains(&byte))
    };
    let is_plain = |value: &String| {
        let is_known = |part: &str| part.parse::<f64>().is_ok() || is_word(part) || part == "lz4";
        !value.is_empty() && value.split(',').all(is_known)
    };
    let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for entry in entries.into_iter().filter(|entry| !entry.is_sensitive) {
        if let Some(value) = entry.value.filter(is_plain) {
            values.entry(entry.name).or_default().push(value);
        }
    }
    let joined = values
        .into_iter()
        .map(|(name, values)| (name, distinct(values.into_iter())));
    joined.collect()
}

fn distinct(values: impl Iterator<Item = String>) -> String {
    Vec::from_iter(BTreeSet::from_iter(values)).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configs(pairs: &[(&str, &str)]) -> Configs {
        let entry = |(name, value): &(&str, &str)| ConfigEntry {
            name: (*name).to_owned(),
            value: Some((*value).to_owned()),
            source: client::ConfigSource::Default,
            is_read_only: false,
            is_sensitive: name.ends_with("password"),
        };
        recorded(pairs.iter().map(entry).collect())
    }

    /// Breaks in production: a published result contains a password.
    #[test]
    fn only_plain_values_are_recorded() {
        let found = configs(&[
            ("threads", "8"),
            ("threads", "16"),
            ("threads", "8"),
            ("policy", "compact,delete"),
            ("store", "etcd://root:secret@host"),
            ("key.password", "secret"),
        ]);
        assert_eq!(
            json!(found),
            json!({"threads": "16, 8", "policy": "compact,delete"})
        );
    }

    /// Breaks in production: a run with fsync is compared with one without it, and the report calls them equal.
    #[test]
    fn the_durability_follows_from_the_effective_configs() {
        let of = |level, pairs: &[(&str, &str)]| {
            let environment = Environment {
                software: kafka_release(level),
                topic_configs: configs(pairs),
                ..Environment::default()
            };
            environment.durability()
        };
        let never = ("flush.messages", "9223372036854775807");
        assert_eq!(of(30, &[never, ("ringlog.durability", "journal")]), "fsync");
        assert_eq!(
            of(30, &[never, ("ringlog.durability", "page-cache")]),
            "page-cache"
        );
        assert_eq!(of(30, &[never, ("flush.ms", "0")]), "page-cache");
        assert_eq!(of(30, &[("flush.messages", "1")]), "fsync");
        assert_eq!((of(30, &[]), of(0, &[never])), (UNKNOWN, UNKNOWN));
        assert_eq!(
            [25, 99].map(|level| kafka_release(level).unwrap()),
            ["Kafka 4.0", "Kafka 4.4 or later"]
        );
    }
}
