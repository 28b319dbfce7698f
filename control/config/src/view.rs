//! One broker's view of the configuration: its start settings, overridden by later changes.

use super::balance::{BalanceMode, BalanceSettings};
use super::broker::BrokerConfig;
use super::broker_dynamic::{self, BrokerDynamic};
use super::deletion::{DELETE_PROTECTION, DeletionConfig};
use super::election::ElectionConfig;
use super::error::ConfigError;
use super::group::GroupConfig;
use super::layers::{Layers, Overrides};
use super::metrics_subscription::MetricsSubscription;
use super::property::Owner;
use super::read::Reader;
use super::remote_topic::{REMOTE_STORAGE_ENABLE, RemoteTopic, wants_backup};
use super::topic::{CleanupPolicy, TopicConfig};

/// Resolves configuration. Cheap to create. Resolving a topic parses some thirty short texts, so callers do
/// it once per change of the topic's or the broker's overrides, and keep the result.
#[derive(Clone, Copy)]
pub struct ConfigView<'a> {
    pub(super) layers: Layers<'a>,
    /// The broker has `ringlog.remote.url`.
    pub(super) has_bucket: bool,
    /// See [`ConfigView::before_tiering`].
    pub(super) is_tiering_enabled: bool,
}

impl<'a> ConfigView<'a> {
    /// `all_brokers` are the overrides of the broker resource with the empty name, `this_broker` those of
    /// this broker's id.
    pub fn new(
        broker: &'a BrokerConfig,
        all_brokers: &'a Overrides,
        this_broker: &'a Overrides,
    ) -> ConfigView<'a> {
        ConfigView {
            layers: Layers::new(this_broker, all_brokers, broker.settings().values()),
            has_bucket: broker.remote.is_some(),
            is_tiering_enabled: true,
        }
    }

    /// The view in a cluster that has not tiered a topic itself. If a topic has `remote.storage.enable=true` there, Kafka
    /// has set it, and the topic is not tiered.
    pub fn before_tiering(self) -> ConfigView<'a> {
        ConfigView {
            is_tiering_enabled: false,
            ..self
        }
    }

    /// The view that describes the defaults for `broker_count` brokers: the cluster's brokers, or a topic's replicas. Without this call,
    /// a view describes the defaults of a single broker.
    pub fn among(self, broker_count: usize) -> ConfigView<'a> {
        ConfigView {
            layers: self.layers.among(broker_count),
            ..self
        }
    }

    fn may_tier(&self) -> bool {
        self.has_bucket && self.is_tiering_enabled
    }

    pub fn topic(&self, overrides: &Overrides) -> TopicConfig {
        let reader = Reader::of(Owner::Topic, self.layers, overrides);
        TopicConfig::read(&reader, self.remote(&reader))
    }

    fn remote(&self, topic: &Reader<'_>) -> RemoteTopic {
        let mut remote = RemoteTopic::read(topic);
        remote.is_tiered &= self.may_tier();
        remote.has_backup &= self.has_bucket && !remote.is_tiered;
        remote
    }

    /// The part of [`ConfigView::topic`] that the controller needs for deletions.
    pub fn deletion(&self, overrides: &Overrides) -> DeletionConfig {
        let reader = Reader::of(Owner::Topic, self.layers, overrides);
        let remote = self.remote(&reader);
        DeletionConfig {
            is_protected: reader.boolean(DELETE_PROTECTION),
            cleanup_policy: CleanupPolicy::read(&reader, &remote),
            retention_ms: reader.limit("retention.ms"),
            retention_bytes: reader.limit("retention.bytes"),
            is_tiered: remote.is_tiered,
            is_uploaded: reader.boolean(REMOTE_STORAGE_ENABLE) || wants_backup(&reader),
            restored: remote.restored,
        }
    }

    pub fn group(&self, overrides: &Overrides) -> GroupConfig {
        GroupConfig::read(&Reader::of(Owner::Group, self.layers, overrides))
    }

    /// # Errors
    /// A condition is invalid. Kafka may have stored it, with a pattern that only Java can compile.
    pub fn metrics_subscription(&self, overrides: &Overrides) -> Result<MetricsSubscription, ConfigError> {
        MetricsSubscription::read(&Reader::of(Owner::ClientMetrics, self.layers, overrides))
    }

    /// The part of [`ConfigView::topic`] that elections need.
    pub fn election(&self, overrides: &Overrides) -> ElectionConfig {
        let reader = Reader::of(Owner::Topic, self.layers, overrides);
        let is_tiered = self.may_tier() && reader.boolean(REMOTE_STORAGE_ENABLE);
        ElectionConfig::read(&reader, is_tiered || (self.has_bucket && wants_backup(&reader)))
    }

    /// A topic's `ringlog.leader.racks`, the best rack first. Elections need it only in a cluster with racks.
    pub fn leader_racks(&self, overrides: &Overrides) -> Vec<String> {
        let reader = Reader::of(Owner::Topic, self.layers, overrides);
        reader.list("ringlog.leader.racks").unwrap_or_default()
    }

    pub fn demoted_brokers(&self) -> Vec<i32> {
        let ids = Reader::broker(self.layers).list("ringlog.demoted.brokers");
        ids.iter().flatten().filter_map(|id| id.parse().ok()).collect()
    }

    pub fn dynamic(&self) -> BrokerDynamic {
        BrokerDynamic::read(&Reader::broker(self.layers))
    }

    pub fn balance_mode(&self) -> BalanceMode {
        broker_dynamic::balance_mode(&Reader::broker(self.layers))
    }

    /// The part of [`ConfigView::dynamic`] that the balancer needs.
    pub fn balance(&self) -> BalanceSettings {
        broker_dynamic::balance(&Reader::broker(self.layers))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::{Compression, Durability, Settings, ThrottledReplicas, TimestampType};
    use super::*;

    fn overrides(pairs: &[(&str, &str)]) -> Overrides {
        pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    fn broker(file: &str) -> BrokerConfig {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        BrokerConfig::from_settings(settings).unwrap().0
    }

    fn topic(file: &str, own: &[(&str, &str)]) -> TopicConfig {
        let (broker, none) = (broker(file), Overrides::new());
        ConfigView::new(&broker, &none, &none).topic(&overrides(own))
    }

    #[test]
    fn a_topic_without_overrides_has_kafkas_defaults() {
        let expected = TopicConfig {
            cleanup_policy: CleanupPolicy {
                delete: true,
                compact: false,
            },
            compression: Compression::Producer,
            max_message_bytes: 1_048_588,
            min_insync_replicas: crate::MinInsync::ByReplicas,
            takes_dead_letters: false,
            validates_key_schema: false,
            validates_value_schema: false,
            key_subject_strategy: None,
            value_subject_strategy: None,
            message_timestamp_type: TimestampType::CreateTime,
            message_timestamp_before_max_ms: i64::MAX as u64,
            message_timestamp_after_max_ms: 3_600_000,
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            segment_index_bytes: 10_485_760,
            index_interval_bytes: 4096,
            preallocate: false,
            durability: Durability::Journal,
            flush_messages: None,
            flush_ms: None,
            retention_ms: Some(604_800_000),
            retention_bytes: None,
            file_delete_delay_ms: 60_000,
            remote: RemoteTopic {
                is_tiered: false,
                is_copy_disabled: false,
                local_retention_ms: Some(604_800_000),
                local_retention_bytes: None,
                copy_lag_ms: Some(0),
                copy_lag_bytes: None,
                has_backup: false,
                restored: None,
            },
            mirror: None,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: None,
            delete_retention_ms: 86_400_000,
            leader_throttled: ThrottledReplicas::Some(BTreeSet::new()),
            follower_throttled: ThrottledReplicas::Some(BTreeSet::new()),
            is_excluded_from_balance: false,
            leader_racks: Vec::new(),
        };
        assert_eq!(topic("", &[]), expected);
    }

    #[test]
    fn finer_time_unit_has_precedence() {
        let retention_ms = |file: &str| topic(file, &[]).retention_ms;
        assert_eq!(retention_ms("log.retention.hours=2"), Some(7_200_000));
        assert_eq!(
            retention_ms("log.retention.hours=2\nlog.retention.minutes=3"),
            Some(180_000)
        );
        assert_eq!(
            retention_ms("log.retention.hours=2\nlog.retention.minutes=3\nlog.retention.ms=4"),
            Some(4)
        );
        assert_eq!(retention_ms("log.retention.hours=-1"), None);
        assert_eq!(retention_ms("log.retention.ms=-1\nlog.retention.hours=5"), None);
        assert_eq!(
            retention_ms("log.retention.hours=2147483647"),
            Some(2_147_483_647 * 3_600_000)
        );
        assert_eq!(topic("log.roll.hours=1", &[]).segment_ms, 3_600_000);
        assert_eq!(topic("log.roll.hours=1\nlog.roll.ms=5", &[]).segment_ms, 5);
        assert_eq!(topic("log.roll.jitter.hours=1", &[]).segment_jitter_ms, 3_600_000);
        assert_eq!(topic("log.flush.scheduler.interval.ms=9", &[]).flush_ms, Some(9));
        assert_eq!(
            topic("log.flush.scheduler.interval.ms=9\nlog.flush.interval.ms=8", &[]).flush_ms,
            Some(8)
        );
    }

    #[test]
    fn layers_have_the_documented_precedence() {
        // topic, this broker, all brokers, file, default
        let broker = broker("log.retention.ms=1\nlog.segment.bytes=1048577\nmessage.max.bytes=1");
        let all = overrides(&[
            ("log.retention.ms", "2"),
            ("message.max.bytes", "2"),
            ("max.connections", "2"),
        ]);
        let this = overrides(&[("log.retention.ms", "3"), ("max.connections", "3")]);
        let view = ConfigView::new(&broker, &all, &this);
        let none = Overrides::new();
        assert_eq!(
            view.topic(&overrides(&[("retention.ms", "4")])).retention_ms,
            Some(4)
        );
        assert_eq!(view.topic(&none).retention_ms, Some(3));
        assert_eq!(view.topic(&none).max_message_bytes, 2);
        assert_eq!(view.topic(&none).segment_bytes, 1_048_577);
        assert_eq!(view.topic(&none).index_interval_bytes, 4096);
        assert_eq!(view.dynamic().connection_count, 3);
    }

    /// Breaks in production: the balancer acts although nobody has switched it on, or ignores a setting.
    #[test]
    fn the_balancer_has_its_defaults_and_follows_the_cluster() {
        let none = Overrides::new();
        let settings = |file: &str, all: &[(&str, &str)]| {
            let (broker, all) = (broker(file), overrides(all));
            ConfigView::new(&broker, &all, &none).dynamic().balance
        };
        assert_eq!(settings("", &[]), crate::BalanceSettings::default());
        let file = "ringlog.balance=heal\nringlog.balance.dead.ms=7\nringlog.balance.disk.percent=98";
        let all = [
            ("ringlog.balance", "on"),
            ("ringlog.balance.window.ms", "2000"),
            ("ringlog.balance.bytes.per.second", "4096"),
        ];
        let expected = crate::BalanceSettings {
            mode: crate::BalanceMode::On,
            dead: std::time::Duration::from_millis(7),
            window: std::time::Duration::from_secs(2),
            bytes_per_second: 4096,
            disk_percent: 98,
        };
        assert_eq!(settings(file, &all), expected);
        assert_eq!(settings(file, &[]).mode, crate::BalanceMode::Heal);
        assert_eq!(topic("ringlog.leader.racks=b, a", &[]).leader_racks, ["b", "a"]);
    }

    #[test]
    fn invalid_stored_values_are_ignored() {
        // The log may contain values that another version accepted; the broker must still start.
        let own = [
            ("retention.ms", "x"),
            ("segment.bytes", "1"),
            ("max.message.bytes", "7"),
        ];
        let config = topic("", &own);
        assert_eq!(config.retention_ms, Some(604_800_000));
        assert_eq!(config.segment_bytes, 1 << 30);
        assert_eq!(config.max_message_bytes, 7);
    }

    #[test]
    fn compression_and_policy_are_typed() {
        let compression = |own: &[(&str, &str)]| topic("", own).compression;
        assert_eq!(
            compression(&[("compression.type", "gzip")]),
            Compression::Gzip { level: None }
        );
        assert_eq!(
            compression(&[("compression.type", "gzip"), ("compression.gzip.level", "9")]),
            Compression::Gzip { level: Some(9) }
        );
        assert_eq!(
            compression(&[("compression.type", "zstd")]),
            Compression::Zstd { level: 3 }
        );
        assert_eq!(
            compression(&[("compression.type", "lz4")]),
            Compression::Lz4 { level: 9 }
        );
        let policy = |text: &str| topic("", &[("cleanup.policy", text)]).cleanup_policy;
        assert_eq!(
            policy("compact,delete"),
            CleanupPolicy {
                delete: true,
                compact: true
            }
        );
        assert_eq!(
            policy(""),
            CleanupPolicy {
                delete: false,
                compact: false
            }
        );
    }
}
