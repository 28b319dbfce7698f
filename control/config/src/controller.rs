//! The start settings that the controller's rules read, and whose values count on a dedicated controller.
//!
//! The rules get only a [`ControllerConfig`]. In a debug build it panics if they read a property that [`source`] does not know, so a
//! new one cannot be forgotten. Brokers register the known ones, and a dedicated controller follows them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::agreement::registered_default;
use super::authorization::STANDARD_AUTHORIZER;
use super::broker::ClusterTiming;
use super::delegation_tokens::DelegationTokenSettings;
use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::read::Reader;
use super::remote_store::REMOTE_URL;
use super::replica_counts;
use super::rules::GROUP_BOUNDS;
use super::table;
use super::view::ConfigView;

/// The controller's view of the start settings.
#[derive(Clone, Debug)]
pub struct ControllerConfig {
    pub cluster: ClusterTiming,
    pub deletes_topics: bool,
    /// Default of a new topic.
    pub partition_count: u32,
    /// See [`ControllerConfig::replication_factor_among`].
    replication_factor: Option<usize>,
    pub offsets_topic: InternalTopicConfig,
    pub transactions_topic: InternalTopicConfig,
    pub share_state_topic: InternalTopicConfig,
    pub has_registry: bool,
    pub has_authorizer: bool,
    pub delegation_tokens: DelegationTokenSettings,
    has_bucket: bool,
    values: Overrides,
}

/// The topic of a coordinator.
#[derive(Clone, Debug)]
pub struct InternalTopicConfig {
    pub partition_count: u32,
    pub replication_factor: u32,
    /// `None`: the default of all topics.
    pub min_insync_replicas: Option<u32>,
    pub segment_bytes: u32,
}

/// Whose value of a property counts on a dedicated controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The brokers act on the property, too, so only their value is true.
    Brokers,
    /// Kafka's operators may set the property on the controllers alone. That value counts while the brokers have the default.
    BrokersUnlessDefault,
    /// The controller needs more than a registration contains, so its own file must have the brokers' value.
    Own,
    /// No decision depends on the value, so no node registers it.
    Irrelevant,
}

const OF_BROKERS: &[&str] = &[
    "authorizer.class.name",
    "min.insync.replicas",
    "log.cleanup.policy",
    "log.retention.ms",
    "log.retention.bytes",
    "log.local.retention.ms",
    "log.local.retention.bytes",
    "log.remote.copy.lag.ms",
    "log.remote.copy.lag.bytes",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.max.compaction.lag.ms",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "offsets.topic.segment.bytes",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
    "transaction.state.log.segment.bytes",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    "share.coordinator.state.topic.segment.bytes",
    "group.streams.rack.aware.assignment.tags",
    "ringlog.balance",
    "ringlog.schema.registry",
];

const OF_BROKERS_UNLESS_DEFAULT: &[&str] = &[
    "num.partitions",
    "default.replication.factor",
    "delete.topic.enable",
    "ringlog.delete.protection",
    "unclean.leader.election.enable",
    "unclean.leader.election.interval.ms",
    "auto.leader.rebalance.enable",
    "leader.imbalance.check.interval.seconds",
    "ringlog.election.wait.ms",
    "ringlog.leader.racks",
    "ringlog.demoted.brokers",
    "ringlog.handover.timeout.ms",
    "broker.session.timeout.ms",
    "broker.heartbeat.interval.ms",
    "delegation.token.max.lifetime.ms",
    "delegation.token.expiry.time.ms",
    "delegation.token.expiry.check.interval.ms",
];

/// The key is a secret. A node without the URL does not register the feature of tiered storage.
const OWN: &[&str] = &["delegation.token.secret.key", REMOTE_URL];

const IRRELEVANT: &[&str] = &[
    // The registered log.retention.ms includes these.
    "log.retention.minutes",
    "log.retention.hours",
    // Each change of a broker's configs checks these again, and they may differ between machines.
    "log.roll.ms",
    "log.roll.hours",
    "log.roll.jitter.ms",
    "log.roll.jitter.hours",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
];

static SOURCES: LazyLock<BTreeMap<&'static str, Source>> = LazyLock::new(|| {
    let mut sources = BTreeMap::new();
    for (names, source) in [
        (OF_BROKERS, Source::Brokers),
        (OF_BROKERS_UNLESS_DEFAULT, Source::BrokersUnlessDefault),
        (OWN, Source::Own),
        (IRRELEVANT, Source::Irrelevant),
    ] {
        sources.extend(names.iter().map(|name| (*name, source)));
    }
    // The configs of a group are checked against the brokers' defaults and limits.
    for (name, min, max) in GROUP_BOUNDS {
        let defaults = table::known(Owner::Group, name).synonyms.iter();
        for name in defaults.map(|synonym| synonym.name).chain(min).chain(max) {
            sources.insert(name, Source::Brokers);
        }
    }
    sources
});

/// `None`: the controller does not read this property of a broker.
pub(super) fn source(name: &str) -> Option<Source> {
    SOURCES.get(name).copied()
}

/// The properties on which the controller's decisions depend.
pub(super) fn relevant_names() -> impl Iterator<Item = &'static str> {
    let relevant = SOURCES
        .iter()
        .filter(|(_, source)| **source != Source::Irrelevant);
    relevant.map(|(name, _)| *name)
}

impl ControllerConfig {
    pub(super) fn read(values: Overrides) -> ControllerConfig {
        let reader = Reader::broker(Layers::started_with(&values).of_controller());
        ControllerConfig {
            cluster: ClusterTiming::read(&reader),
            deletes_topics: reader.boolean("delete.topic.enable"),
            partition_count: reader.count("num.partitions"),
            replication_factor: reader
                .integer("default.replication.factor")
                .map(|count| usize::try_from(count).unwrap_or(0)),
            offsets_topic: InternalTopicConfig {
                partition_count: reader.count("offsets.topic.num.partitions"),
                replication_factor: reader.count("offsets.topic.replication.factor"),
                min_insync_replicas: None,
                segment_bytes: reader.count("offsets.topic.segment.bytes"),
            },
            transactions_topic: InternalTopicConfig {
                partition_count: reader.count("transaction.state.log.num.partitions"),
                replication_factor: reader.count("transaction.state.log.replication.factor"),
                min_insync_replicas: Some(reader.count("transaction.state.log.min.isr")),
                segment_bytes: reader.count("transaction.state.log.segment.bytes"),
            },
            share_state_topic: InternalTopicConfig {
                partition_count: reader.count("share.coordinator.state.topic.num.partitions"),
                replication_factor: reader.count("share.coordinator.state.topic.replication.factor"),
                min_insync_replicas: Some(reader.count("share.coordinator.state.topic.min.isr")),
                segment_bytes: reader.count("share.coordinator.state.topic.segment.bytes"),
            },
            has_registry: reader.boolean("ringlog.schema.registry"),
            has_authorizer: reader.text("authorizer.class.name").as_deref() == Some(STANDARD_AUTHORIZER),
            delegation_tokens: DelegationTokenSettings::read(&reader),
            has_bucket: reader.text(REMOTE_URL).is_some_and(|url| !url.is_empty()),
            values,
        }
    }

    /// The replicas of a topic that is created without a count, in a cluster of so many brokers.
    pub fn replication_factor_among(&self, broker_count: usize) -> usize {
        self.replication_factor
            .unwrap_or_else(|| replica_counts::replication_factor_among(broker_count))
    }

    /// The settings of a dedicated controller whose brokers have registered these values. Its own remain for those that they lack.
    pub fn following(&self, of_brokers: &Overrides) -> ControllerConfig {
        let mut values = self.values.clone();
        for (name, value) in of_brokers {
            let is_followed = match source(name) {
                Some(Source::Brokers) => true,
                Some(Source::BrokersUnlessDefault) => *value != registered_default(name),
                Some(Source::Own | Source::Irrelevant) | None => false,
            };
            let Some(row) = table::find(Owner::Broker, name).filter(|_| is_followed) else {
                continue;
            };
            if value.is_empty() && row.default.is_none() {
                values.remove(name);
            } else if row.parse(value).is_ok() {
                // A later release may allow more values.
                values.insert(name.clone(), value.clone());
            }
        }
        ControllerConfig::read(values)
    }

    /// The start settings, overridden by the dynamic configs.
    pub fn view<'a>(&'a self, all_brokers: &'a Overrides, this_broker: &'a Overrides) -> ConfigView<'a> {
        ConfigView {
            layers: Layers::new(this_broker, all_brokers, &self.values).of_controller(),
            has_bucket: self.has_bucket,
            is_tiering_enabled: true,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::read::tests::broker_properties_read_by;
    use super::super::{BrokerConfig, Change, MinInsync, Resource, Settings};
    use super::*;

    fn config(file: &str) -> BrokerConfig {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        BrokerConfig::from_settings(settings).unwrap().0
    }

    /// Breaks in production: a dedicated controller decides by a default where the brokers have another value.
    #[test]
    fn the_sources_name_exactly_what_the_controller_reads() {
        let (none, values) = (
            Overrides::new(),
            Overrides::from([(REMOTE_URL.to_owned(), "s3://b".to_owned())]),
        );
        let read = broker_properties_read_by(|| {
            let config = ControllerConfig::read(values);
            let view = config.view(&none, &none);
            view.election(&none);
            view.deletion(&none);
            view.leader_racks(&none);
            view.demoted_brokers();
            view.balance_mode();
            for (resource, name, value) in [
                (Resource::Topic, "remote.storage.enable", "true"),
                (Resource::Group, "share.isolation.level", "read_committed"),
                (Resource::ClientMetrics, "interval.ms", "1000"),
                (Resource::BrokerDefault, "log.retention.ms", "1000"),
            ] {
                let change = [(name, Change::Set(Some(value)))];
                view.alter(resource, &none, &change).unwrap();
            }
        });
        let known = BTreeSet::from_iter(SOURCES.keys().copied());
        let differing = Vec::from_iter(read.symmetric_difference(&known));
        assert!(
            differing.is_empty(),
            "read without a source, or the reverse: {differing:?}"
        );
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "the controller reads")]
    fn a_property_without_a_source_cannot_be_read() {
        let none = Overrides::new();
        config("").controller.view(&none, &none).topic(&none);
    }

    /// Breaks in production: an upgrade discards a replication factor that only the controllers have, as Kafka allows. Or the controller
    /// counts on a `min.insync.replicas` that no leader enforces.
    #[test]
    fn the_brokers_default_yields_only_where_they_do_not_act_on_it() {
        let own = config("default.replication.factor=3\nnum.partitions=2\nmin.insync.replicas=2").controller;
        let of_brokers = config("num.partitions=6\nlog.cleanup.policy=").settings_to_agree(&str::to_owned);
        let (followed, none) = (own.following(&of_brokers), Overrides::new());
        assert_eq!(
            (followed.replication_factor, followed.partition_count),
            (Some(3), 6)
        );
        let view = followed.view(&none, &none);
        assert_eq!(view.election(&none).min_insync_replicas, MinInsync::ByReplicas);
        assert!(!view.deletion(&none).cleanup_policy.delete);
    }

    #[test]
    fn secrets_and_invalid_values_are_not_followed() {
        let mut of_brokers = config("delegation.token.secret.key=k").settings_to_agree(&str::to_owned);
        of_brokers.insert("num.partitions".to_owned(), "many".to_owned());
        let followed = config("num.partitions=2").controller.following(&of_brokers);
        assert_eq!(followed.partition_count, 2);
        assert_eq!(followed.delegation_tokens.secret_key, None);
    }
}
