//! Settings that can be changed on a running broker, except those that topics inherit.

use std::collections::BTreeMap;
use std::time::Duration;

use types::LeanCollect;

use super::balance::{BalanceMode, BalanceSettings};
use super::host_counts;
use super::read::Reader;

#[derive(Clone, Debug, PartialEq)]
pub struct BrokerDynamic {
    pub connection_count: u32,
    pub connection_count_per_ip: u32,
    /// Hosts, by name or address, with their own limit.
    pub connection_count_by_host: Vec<(String, u32)>,
    /// New connections per second.
    pub connection_creation_rate: u32,
    /// By the names of listeners with limits of their own.
    pub connection_limits_by_listener: BTreeMap<String, ListenerConnectionLimits>,
    /// How long an idempotent producer's state is kept after its last record.
    pub producer_id_expiration_ms: u64,
    pub cleaner_backoff_ms: u64,
    /// Memory for one compaction's map of keys.
    pub cleaner_dedupe_buffer_bytes: u64,
    /// Whether `log.cleaner.dedupe.buffer.size` is set. If not, a broker with little memory uses less than
    /// the default.
    pub is_cleaner_dedupe_buffer_set: bool,
    /// Maximum fill level of that map.
    pub cleaner_load_factor: f64,
    /// Limit for the reads and writes of all compactions together.
    pub cleaner_bytes_per_second: f64,
    /// Limit for data sent to throttled replicas that are not in sync.
    pub leader_throttled_bytes_per_second: u64,
    /// Limit for data fetched by throttled replicas.
    pub follower_throttled_bytes_per_second: u64,
    /// Limit for the copies between the broker's log directories.
    pub directory_move_bytes_per_second: u64,
    pub balance: BalanceSettings,
    /// Limit for the uploads of the whole broker. `None`: no limit.
    pub remote_copy_bytes_per_second: Option<u64>,
    /// Limit for the remote records that the whole broker reads. `None`: no limit.
    pub remote_fetch_bytes_per_second: Option<u64>,
    /// Longest wait of a fetch for a download.
    pub remote_fetch_max_wait_ms: u64,
    /// Longest search in the bucket, unless ListOffsets brings its own timeout.
    pub remote_list_offsets_timeout_ms: u64,
    pub audited: AuditedEvents,
    /// Whether missing topics of dead-letter queues are created.
    pub dead_letter_topics_created: bool,
    /// Start of the names of dead-letter queues.
    pub dead_letter_prefix: String,
}

/// Events that are written to the audit topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditedEvents {
    /// Changes of the cluster's metadata.
    pub changes: bool,
    /// Denied operations, and failed authentications.
    pub denied: bool,
    pub allowed: bool,
}

/// Limits for one listener, beside those of the broker. `None`: no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListenerConnectionLimits {
    pub open_connections: Option<u32>,
    /// New ones.
    pub connections_per_second: Option<u32>,
}

impl BrokerDynamic {
    pub(super) fn read(reader: &Reader<'_>) -> BrokerDynamic {
        BrokerDynamic {
            connection_count: reader.count("max.connections"),
            connection_count_per_ip: reader.count("max.connections.per.ip"),
            connection_count_by_host: by_host(reader),
            connection_creation_rate: reader.count("max.connection.creation.rate"),
            connection_limits_by_listener: by_listener(reader),
            producer_id_expiration_ms: reader.amount("producer.id.expiration.ms"),
            cleaner_backoff_ms: reader.amount("log.cleaner.backoff.ms"),
            cleaner_dedupe_buffer_bytes: reader.amount("log.cleaner.dedupe.buffer.size"),
            is_cleaner_dedupe_buffer_set: reader.is_set("log.cleaner.dedupe.buffer.size"),
            cleaner_load_factor: reader.ratio("log.cleaner.io.buffer.load.factor"),
            leader_throttled_bytes_per_second: reader.amount("leader.replication.throttled.rate"),
            follower_throttled_bytes_per_second: reader.amount("follower.replication.throttled.rate"),
            // Earlier releases ignored a value in the file, and the start says that it has no effect.
            directory_move_bytes_per_second: reader
                .without_file()
                .amount("replica.alter.log.dirs.io.max.bytes.per.second"),
            balance: balance(reader),
            cleaner_bytes_per_second: reader.ratio("log.cleaner.io.max.bytes.per.second"),
            remote_copy_bytes_per_second: reader
                .limit_below_max("remote.log.manager.copy.max.bytes.per.second"),
            remote_fetch_bytes_per_second: reader
                .limit_below_max("remote.log.manager.fetch.max.bytes.per.second"),
            remote_fetch_max_wait_ms: reader.amount("remote.fetch.max.wait.ms"),
            remote_list_offsets_timeout_ms: reader.amount("remote.list.offsets.request.timeout.ms"),
            audited: audited(reader),
            dead_letter_topics_created: reader.boolean("errors.deadletterqueue.auto.create.topics.enable"),
            dead_letter_prefix: reader
                .text("errors.deadletterqueue.topic.name.prefix")
                .unwrap_or_default(),
        }
    }
}

pub(super) fn balance(reader: &Reader<'_>) -> BalanceSettings {
    BalanceSettings {
        mode: balance_mode(reader),
        dead: Duration::from_millis(reader.amount("ringlog.balance.dead.ms")),
        window: Duration::from_millis(reader.amount("ringlog.balance.window.ms")),
        bytes_per_second: reader.amount("ringlog.balance.bytes.per.second"),
        disk_percent: u8::try_from(reader.count("ringlog.balance.disk.percent")).unwrap_or(u8::MAX),
    }
}

pub(super) fn balance_mode(reader: &Reader<'_>) -> BalanceMode {
    match reader.text("ringlog.balance").as_deref() {
        Some("heal") => BalanceMode::Heal,
        Some("on") => BalanceMode::On,
        _ => BalanceMode::Off,
    }
}

fn audited(reader: &Reader<'_>) -> AuditedEvents {
    let events = reader.list("ringlog.audit.topic.events").unwrap_or_default();
    let has = |event: &str| events.iter().any(|known| known == event);
    AuditedEvents {
        changes: has("changes"),
        denied: has("denied"),
        allowed: has("allowed"),
    }
}

fn by_listener(reader: &Reader<'_>) -> BTreeMap<String, ListenerConnectionLimits> {
    let listeners = reader.list("listeners").unwrap_or_default();
    let names = listeners.iter().filter_map(|listener| listener.split_once("://"));
    let limits = names.map(|(name, _)| {
        let limits = ListenerConnectionLimits {
            open_connections: reader.count_of_listener(name, "max.connections"),
            connections_per_second: reader.count_of_listener(name, "max.connection.creation.rate"),
        };
        (name.to_ascii_uppercase(), limits)
    });
    limits
        .filter(|(_, limits)| *limits != Default::default())
        .lean_collect()
}

/// Invalid texts were already rejected, so an error means that there are no overrides.
fn by_host(reader: &Reader<'_>) -> Vec<(String, u32)> {
    let name = "max.connections.per.ip.overrides";
    host_counts::parse(name, &reader.text(name).unwrap_or_default()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::layers::Overrides;
    use crate::{BrokerConfig, ConfigView, Settings};

    /// Breaks in production: after an upgrade, a forgotten line of a file stalls all moves between log directories.
    #[test]
    fn only_a_dynamic_rate_limits_moves_between_directories() {
        let name = "replica.alter.log.dirs.io.max.bytes.per.second";
        let mut settings = Settings::default();
        settings.add_pair(&format!("{name}=0")).unwrap();
        let (broker, _) = BrokerConfig::from_settings(settings).unwrap();
        let (none, own) = (
            Overrides::new(),
            Overrides::from([(name.to_owned(), "7".to_owned())]),
        );
        let rates = [&none, &own].map(|own| {
            ConfigView::new(&broker, &none, own)
                .dynamic()
                .directory_move_bytes_per_second
        });
        assert_eq!(rates, [i64::MAX as u64, 7]);
    }
}
