//! Layers of settings. Those of this broker override those of all brokers, then come the start settings, then
//! the defaults.

use std::collections::BTreeMap;

use super::controller;
use super::describe::ConfigSource;
use super::property::{Owner, Property};
use super::replica_counts;
use super::table;
use super::value::Value;

/// Unparsed names and values, set in a file or on a topic, group or broker.
pub type Overrides = BTreeMap<String, String>;

static NONE: Overrides = BTreeMap::new();

/// The three layers of a broker's settings, the one with the highest precedence first.
#[derive(Clone, Copy)]
pub(super) struct Layers<'a> {
    layers: [(ConfigSource, &'a Overrides); 3],
    is_of_controller: bool,
    broker_count: usize,
}

impl<'a> Layers<'a> {
    pub(super) fn new(
        this_broker: &'a Overrides,
        all_brokers: &'a Overrides,
        started_with: &'a Overrides,
    ) -> Layers<'a> {
        Layers {
            layers: [
                (ConfigSource::DynamicBroker, this_broker),
                (ConfigSource::DynamicDefaultBroker, all_brokers),
                (ConfigSource::StaticBroker, started_with),
            ],
            is_of_controller: false,
            broker_count: 1,
        }
    }

    pub(super) fn started_with(settings: &'a Overrides) -> Layers<'a> {
        Layers::new(&NONE, &NONE, settings)
    }

    /// Marks the layers as read by the controller. A debug build then panics at a property that has no [`controller::source`].
    pub(super) fn of_controller(self) -> Layers<'a> {
        Layers {
            is_of_controller: true,
            ..self
        }
    }

    pub(super) fn among(self, broker_count: usize) -> Layers<'a> {
        Layers { broker_count, ..self }
    }

    /// The default that DescribeConfigs shows.
    pub(super) fn described_default(&self, row: &Property) -> Option<String> {
        let following = || replica_counts::default_among(row.name, self.broker_count);
        let fixed = row.default.map(str::to_owned);
        fixed.or_else(|| following().map(|count| count.to_string()))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (ConfigSource, &'a Overrides)> {
        self.layers.into_iter()
    }

    /// A copy of the layers in which `source` has `overrides`.
    pub(super) fn with(self, source: ConfigSource, overrides: &'a Overrides) -> Layers<'a> {
        let layers = self
            .layers
            .map(|(known, old)| (known, if known == source { overrides } else { old }));
        Layers { layers, ..self }
    }

    pub(super) fn layer(&self, source: ConfigSource) -> &'a Overrides {
        self.iter()
            .find(|(known, _)| *known == source)
            .map_or(&NONE, |(_, overrides)| overrides)
    }

    /// The effective value of a property. Stored values that its row does not allow (written by another
    /// version, for example) are skipped with a warning, as in Kafka: the content of the log must not stop a
    /// broker.
    pub(super) fn resolve(&self, owner: Owner, row: &Property, own: &Overrides) -> Option<Value> {
        match owner {
            Owner::Broker => self.set(row).or_else(|| row.default_value()),
            Owner::Topic | Owner::Group | Owner::ClientMetrics => stored(row.name, row, own)
                .or_else(|| self.inherit(row))
                .or_else(|| row.default_value()),
        }
    }

    fn inherit(&self, row: &Property) -> Option<Value> {
        let synonyms = || {
            row.synonyms
                .iter()
                .map(|synonym| (table::known(Owner::Broker, synonym.name), synonym.scale))
        };
        let set = synonyms().find_map(|(broker, scale)| Some((self.set(broker)?, scale)));
        let (value, scale) =
            set.or_else(|| synonyms().find_map(|(broker, scale)| Some((broker.default_value()?, scale))))?;
        Some(scaled(row, value, scale))
    }

    fn set(&self, row: &Property) -> Option<Value> {
        self.set_as(row.name, row)
    }

    /// The value that is set with a prefix. It overrides the plain name in every layer, as in Kafka.
    pub(super) fn set_as(&self, name: &str, row: &Property) -> Option<Value> {
        debug_assert!(
            !self.is_of_controller || controller::source(row.name).is_some(),
            "the controller reads {name}: give it a source in control/config/src/controller.rs"
        );
        self.iter()
            .find_map(|(_, overrides)| stored(name, row, overrides))
    }
}

fn stored(name: &str, row: &Property, overrides: &Overrides) -> Option<Value> {
    match row.parse_as(name, overrides.get(name)?) {
        Ok(value) => Some(value),
        Err(error) => {
            tracing::warn!(property = name, %error, "stored configuration value ignored");
            None
        }
    }
}

/// Negative times mean no limit, whatever their unit. Like Kafka, returns -1 for all of them.
fn scaled(row: &Property, value: Value, scale: i64) -> Value {
    match value {
        Value::Integer(number) if number < 0 && (scale != 1 || row.name == "retention.ms") => {
            Value::Integer(-1)
        }
        Value::Integer(number) => Value::Integer(number.saturating_mul(scale)),
        other => other,
    }
}
