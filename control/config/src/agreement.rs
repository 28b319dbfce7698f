//! The settings on which all brokers of a cluster must agree, and their differences.
//!
//! With another value on one broker, a client's rights, a record's durability or its lifetime would depend on which broker leads,
//! coordinates or is the controller. Settings that size a machine, such as listeners, memory and segments, may differ.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::broker::BrokerConfig;
use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::remote_store::REMOTE_URL;
use super::table;
use super::value::Value;

/// Settings that must be equal on all brokers. If a setting has several names, such as `log.retention.hours`,
/// the list has the name that can change at runtime.
const MUST_AGREE: &[&str] = &[
    // access
    "authorizer.class.name",
    "allow.everyone.if.no.acl.found",
    "super.users",
    "delegation.token.secret.key",
    "ringlog.audit.topic.events",
    // durability
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "ringlog.durability",
    "broker.session.timeout.ms",
    // the lifetime of data
    "log.cleanup.policy",
    "log.retention.ms",
    "log.retention.bytes",
    "log.cleaner.enable",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "transactional.id.expiration.ms",
    // the records that a leader accepts
    "message.max.bytes",
    "compression.type",
    "log.message.timestamp.type",
    "log.message.timestamp.before.max.ms",
    "log.message.timestamp.after.max.ms",
    "transaction.max.timeout.ms",
    // the creation and deletion of topics
    "auto.create.topics.enable",
    "delete.topic.enable",
    "ringlog.delete.protection",
    "num.partitions",
    "default.replication.factor",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    // services
    "ringlog.balance",
    REMOTE_URL,
];

/// Whether the active controller acts on this one of [`MUST_AGREE`].
fn concerns_controller(name: &str) -> bool {
    const NAMES: &[&str] = &[
        "authorizer.class.name",
        "delegation.token.secret.key",
        "min.insync.replicas",
        "unclean.leader.election.enable",
        "broker.session.timeout.ms",
        "delete.topic.enable",
        "ringlog.delete.protection",
        "ringlog.balance",
        REMOTE_URL,
    ];
    const ENDINGS: &[&str] = &["num.partitions", "replication.factor", "min.isr"];
    NAMES.contains(&name) || ENDINGS.iter().any(|ending| name.ends_with(ending))
}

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
    pub brokers: Vec<i32>,
}

impl BrokerConfig {
    /// The values from the start of this process. An unset one is empty. A dedicated controller has only those that it acts on.
    /// `digest` replaces each secret.
    pub fn settings_to_agree(&self, digest: &dyn Fn(&str) -> String) -> Overrides {
        let (layers, none) = (Layers::started_with(self.settings().values()), Overrides::new());
        let resolve = |owner, name| layers.resolve(owner, table::find(owner, name)?, &none);
        let text = |name: &'static str| match name {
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
        let pairs = MUST_AGREE
            .iter()
            .filter(|name| !self.is_dedicated_controller() || concerns_controller(name))
            .map(|name| ((*name).to_owned(), text(name).unwrap_or_default()));
        pairs.collect()
    }
}

/// A value that was set at runtime, in the form of [`BrokerConfig::settings_to_agree`]. `None` if brokers ignore it.
pub fn comparable_override(name: &str, text: &str) -> Option<String> {
    let value = table::find(Owner::Broker, name)?.parse(text).ok()?;
    Some(comparable(name, value))
}

/// The order of elements has no meaning in any of the settings.
fn comparable(name: &str, value: Value) -> String {
    let (mut elements, separator) = match value {
        Value::List(elements) => (elements, ","),
        Value::Text(users) if name == "super.users" => {
            let users = users.split(';').map(str::trim).filter(|user| !user.is_empty());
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
        for (index, SettingValue { value, brokers }) in self.values.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            let noun = if brokers.len() == 1 { "broker" } else { "brokers" };
            let ids = Vec::from_iter(brokers.iter().map(i32::to_string)).join(", ");
            write!(
                f,
                "{separator} {} on {noun} {ids}",
                value.as_deref().unwrap_or("unset")
            )?;
        }
        Ok(())
    }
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
