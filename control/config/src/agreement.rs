//! The settings on which all brokers of a cluster must agree, and their differences.
//!
//! With another value on one broker, a client's rights, a record's durability or its lifetime would depend on which broker leads,
//! coordinates or is the controller. Settings that size a machine, such as listeners, memory and segments, may differ.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::broker::BrokerConfig;
use super::controller::{self, Source};
use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::remote_store::REMOTE_URL;
use super::table;
use super::text::java_trim;
use super::value::Value;

/// Settings that must be equal on all brokers, in addition to those that the controller reads. If a setting has several names, such as
/// `log.retention.hours`, the lists have the name that can change at runtime.
const MUST_AGREE: &[&str] = &[
    // access
    "allow.everyone.if.no.acl.found",
    "super.users",
    "ringlog.audit.topic.events",
    // durability
    "ringlog.durability",
    // the lifetime of data
    "log.cleaner.enable",
    "log.cleaner.delete.retention.ms",
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "transactional.id.expiration.ms",
    "ringlog.remote.keep.deleted.ms",
    // the records that a leader accepts
    "message.max.bytes",
    "compression.type",
    "log.message.timestamp.type",
    "log.message.timestamp.before.max.ms",
    "log.message.timestamp.after.max.ms",
    "transaction.max.timeout.ms",
    // the creation of topics
    "auto.create.topics.enable",
];

/// The result of comparing the live brokers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsComparison {
    pub differences: Vec<SettingDifference>,
    /// Brokers of earlier releases, which register no settings.
    pub unknown_brokers: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingDifference {
    pub setting: String,
    /// The value of the fewest brokers comes first.
    pub values: Vec<SettingValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingValue {
    /// `None`: unset. A secret is only numbered.
    pub value: Option<String>,
    /// The ids of all nodes with this value.
    pub brokers: Vec<i32>,
    /// The dedicated controllers among `brokers`. Releases up to 0.6.0 send none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub controllers: Vec<i32>,
}

impl SettingValue {
    pub fn brokers_without_controllers(&self) -> Vec<i32> {
        let ids = self.brokers.iter().copied();
        ids.filter(|id| !self.controllers.contains(id)).collect()
    }
}

impl BrokerConfig {
    /// The values from the start of this process. An unset one is empty. A dedicated controller has only those of its own values that
    /// can have an effect. `digest` replaces each secret.
    pub fn settings_to_agree(&self, digest: &dyn Fn(&str) -> String) -> Overrides {
        let names = MUST_AGREE.iter().copied().chain(controller::relevant_names());
        let pairs = names.map(|name| {
            (
                name.to_owned(),
                registered(self.settings().values(), name, digest),
            )
        });
        let has_effect = |(name, value): &(String, String)| match controller::source(name) {
            Some(Source::Own) => true,
            Some(Source::BrokersUnlessDefault) => *value != registered_default(name),
            Some(Source::Brokers | Source::Irrelevant) | None => false,
        };
        pairs
            .filter(|pair| !self.is_dedicated_controller() || has_effect(pair))
            .collect()
    }
}

/// The value that a broker with these start settings registers.
fn registered(settings: &Overrides, name: &str, digest: &dyn Fn(&str) -> String) -> String {
    let (layers, none) = (Layers::started_with(settings), Overrides::new());
    let resolve = |owner, name| layers.resolve(owner, table::find(owner, name)?, &none);
    let text = match name {
        // The topic's property takes the hours and the minutes into account.
        "log.retention.ms" => resolve(Owner::Topic, "retention.ms").map(|value| value.to_string()),
        REMOTE_URL => {
            resolve(Owner::Broker, name).map(|url| url.to_string().trim_end_matches('/').to_owned())
        }
        _ => resolve(Owner::Broker, name).map(|value| match value {
            Value::Password(secret) if secret.is_empty() => secret,
            Value::Password(secret) => digest(&secret),
            value => comparable(name, value),
        }),
    };
    text.unwrap_or_default()
}

pub(super) fn registered_default(name: &str) -> String {
    registered(&Overrides::new(), name, &str::to_owned)
}

/// A value that was set at runtime, in the form of [`BrokerConfig::settings_to_agree`]. `None` if brokers ignore it.
pub fn comparable_override(name: &str, text: &str) -> Option<String> {
    let value = table::find(Owner::Broker, name)?.parse(text).ok()?;
    Some(comparable(name, value))
}

/// The order of elements has a meaning only for racks.
fn comparable(name: &str, value: Value) -> String {
    let (mut elements, separator) = match value {
        Value::List(elements) if name != "ringlog.leader.racks" => (elements, ","),
        Value::Text(users) if name == "super.users" => {
            let users = users.split(';').map(java_trim).filter(|user| !user.is_empty());
            (users.map(str::to_owned).collect(), ";")
        }
        value => return value.to_string(),
    };
    elements.sort_unstable();
    elements.dedup();
    elements.join(separator)
}

impl fmt::Display for SettingDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is", self.setting)?;
        for (index, one) in self.values.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            let nodes = [
                listed("broker", &one.brokers_without_controllers()),
                listed("controller", &one.controllers),
            ];
            let nodes = Vec::from_iter(nodes.into_iter().flatten()).join(" and ");
            write!(
                f,
                "{separator} {} on {nodes}",
                one.value.as_deref().unwrap_or("unset")
            )?;
        }
        Ok(())
    }
}

fn listed(noun: &str, ids: &[i32]) -> Option<String> {
    let plural = if ids.len() == 1 { "" } else { "s" };
    let ids = Vec::from_iter(ids.iter().map(i32::to_string));
    (!ids.is_empty()).then(|| format!("{noun}{plural} {}", ids.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::*;

    fn of(file: &str) -> Overrides {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, _) = BrokerConfig::from_settings(settings).unwrap();
        config.settings_to_agree(&|secret| format!("digest {}", secret.len()))
    }

    /// Breaks in production: a misspelt name is unset on every broker, so its differences are never found.
    #[test]
    fn every_setting_exists() {
        for name in MUST_AGREE {
            assert!(table::find(Owner::Broker, name).is_some(), "{name}");
        }
    }

    /// Breaks in production: health reports brokers that agree, or a key is written into the metadata log.
    #[test]
    fn the_spelling_does_not_count_and_secrets_are_replaced() {
        assert_eq!(
            of("log.retention.hours=2\nsuper.users=User:a;User:b\nlog.cleanup.policy=delete,compact"),
            of(
                "log.retention.ms=7200000\nsuper.users=User:b; User:a\nlog.cleanup.policy=compact, delete\nnum.partitions=1"
            )
        );
        assert_ne!(of("log.retention.minutes=2"), of(""));
        assert_eq!(
            of("delegation.token.secret.key=abc")["delegation.token.secret.key"],
            "digest 3"
        );
    }
}
