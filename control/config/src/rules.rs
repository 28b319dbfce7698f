//! Rules that involve several properties, the same as in Kafka's `KafkaConfig.validateValues`, `LogConfig`
//! and `GroupConfig`.

use std::collections::BTreeSet;

use types::{LeanCollect, Principal};

use super::admin::AdminSecurity;
use super::authorization;
use super::control_tls::ControlTls;
use super::error::ConfigError;
use super::host_counts;
use super::inter_broker;
use super::listener::{Listener, ListenerError};
use super::read::Reader;
use super::registry::RegistryConfig;
use super::remote_rules;
use super::remote_store::RemoteConfig;
use super::roles::{self, Roles};
use super::security::{self, SecurityProtocol};
use super::zookeeper::ZooKeeperSecurity;
use crate::store_url::StoreUrl;

/// Rules for the start of a broker.
pub(super) fn at_start(broker: &Reader<'_>) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    errors.extend(node(broker).err());
    errors.extend(listeners(broker, inter_broker::name(broker).as_deref()).err());
    errors.extend(ControlTls::read(broker).err());
    errors.extend(authorization::read(broker).err());
    errors.extend(AdminSecurity::read(broker).err());
    errors.extend(RegistryConfig::read(broker).err());
    errors.extend(ZooKeeperSecurity::read(broker).err());
    errors.extend(directories(broker).err());
    errors.extend(cluster_id(broker).err());
    errors.extend(secret(broker).err());
    errors.extend(crate::next_store::check(broker).err());
    errors.extend(requests(broker).err());
    errors.extend(heartbeats(broker).err());
    errors.extend(while_running(broker).err());
    errors.extend(tiered_storage(broker).err());
    errors
}

/// Rules for the start and for each dynamic change.
pub(super) fn while_running(broker: &Reader<'_>) -> Result<(), ConfigError> {
    for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
        require(broker.integer(name) != Some(0), || {
            format!("{name} must be unlimited (-1) or, equal or greater than 1")
        })?;
    }
    require(broker.integer("log.roll.ms").is_none_or(|ms| ms >= 1), || {
        "log.roll.ms must be greater than or equal to 1".to_owned()
    })?;
    require(
        broker.integer("log.roll.jitter.ms").is_none_or(|ms| ms >= 0),
        || "log.roll.jitter.ms must be greater than or equal to 0".to_owned(),
    )?;
    at_most(
        broker,
        "log.cleaner.min.compaction.lag.ms",
        "log.cleaner.max.compaction.lag.ms",
    )?;
    let overrides = "max.connections.per.ip.overrides";
    let overrides = host_counts::parse(overrides, &broker.text(overrides).unwrap_or_default())?;
    require(
        broker.count("max.connections.per.ip") > 0 || !overrides.is_empty(),
        || {
            "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.".to_owned()
        },
    )
}

/// Rules between the properties of a topic, including values inherited from its broker.
pub(super) fn topic(topic: &Reader<'_>) -> Result<(), ConfigError> {
    let min = topic.integer("min.compaction.lag.ms").unwrap_or(0);
    let max = topic.integer("max.compaction.lag.ms").unwrap_or(i64::MAX);
    require(min <= max, || {
        format!("conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})")
    })
}

/// Rules between the properties of a group and the broker's limits for them.
pub(super) fn group(group: &Reader<'_>, broker: &Reader<'_>) -> Result<(), ConfigError> {
    for (name, min, max) in GROUP_BOUNDS {
        let value = group.integer(name);
        if let Some(min) = min {
            require(value >= broker.integer(min), || {
                format!("{name} must be greater than or equal to {min}")
            })?;
        }
        if let Some(max) = max {
            require(value <= broker.integer(max), || {
                format!("{name} must be less than or equal to {max}")
            })?;
        }
    }
    let tags = group
        .list("streams.rack.aware.assignment.tags")
        .unwrap_or_default();
    let different: BTreeSet<&String> = tags.iter().lean_collect();
    require(different.len() == tags.len(), || {
        "streams.rack.aware.assignment.tags must not contain duplicate tag keys.".to_owned()
    })?;
    for protocol in [
        ("consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"),
        ("share.session.timeout.ms", "share.heartbeat.interval.ms"),
        ("streams.session.timeout.ms", "streams.heartbeat.interval.ms"),
    ] {
        let (session, heartbeat) = protocol;
        require(group.integer(session) > group.integer(heartbeat), || {
            format!("{session} must be greater than {heartbeat}")
        })?;
    }
    let dead_letters = group.text("errors.deadletterqueue.topic.name");
    require(!dead_letters.is_some_and(|name| name.starts_with("__")), || {
        "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'".to_owned()
    })
}

/// A group property, and the broker properties with its minimum and maximum.
pub(super) const GROUP_BOUNDS: [(&str, Option<&str>, Option<&str>); 15] = [
    (
        "consumer.session.timeout.ms",
        Some("group.consumer.min.session.timeout.ms"),
        Some("group.consumer.max.session.timeout.ms"),
    ),
    (
        "consumer.heartbeat.interval.ms",
        Some("group.consumer.min.heartbeat.interval.ms"),
        Some("group.consumer.max.heartbeat.interval.ms"),
    ),
    (
        "consumer.assignment.interval.ms",
        Some("group.consumer.min.assignment.interval.ms"),
        Some("group.consumer.max.assignment.interval.ms"),
    ),
    (
        "share.session.timeout.ms",
        Some("group.share.min.session.timeout.ms"),
        Some("group.share.max.session.timeout.ms"),
    ),
    (
        "share.heartbeat.interval.ms",
        Some("group.share.min.heartbeat.interval.ms"),
        Some("group.share.max.heartbeat.interval.ms"),
    ),
    (
        "share.assignment.interval.ms",
        Some("group.share.min.assignment.interval.ms"),
        Some("group.share.max.assignment.interval.ms"),
    ),
    (
        "share.record.lock.duration.ms",
        Some("group.share.min.record.lock.duration.ms"),
        Some("group.share.max.record.lock.duration.ms"),
    ),
    (
        "share.delivery.count.limit",
        Some("group.share.min.delivery.count.limit"),
        Some("group.share.max.delivery.count.limit"),
    ),
    (
        "share.partition.max.record.locks",
        Some("group.share.min.partition.max.record.locks"),
        Some("group.share.max.partition.max.record.locks"),
    ),
    (
        "streams.session.timeout.ms",
        Some("group.streams.min.session.timeout.ms"),
        Some("group.streams.max.session.timeout.ms"),
    ),
    (
        "streams.heartbeat.interval.ms",
        Some("group.streams.min.heartbeat.interval.ms"),
        Some("group.streams.max.heartbeat.interval.ms"),
    ),
    (
        "streams.assignment.interval.ms",
        Some("group.streams.min.assignment.interval.ms"),
        Some("group.streams.max.assignment.interval.ms"),
    ),
    (
        "streams.num.standby.replicas",
        None,
        Some("group.streams.max.standby.replicas"),
    ),
    (
        "streams.num.warmup.replicas",
        None,
        Some("group.streams.max.warmup.replicas"),
    ),
    (
        "streams.task.offset.interval.ms",
        Some("group.streams.min.task.offset.interval.ms"),
        None,
    ),
];

fn node(broker: &Reader<'_>) -> Result<(), ConfigError> {
    let (node, alias) = (broker.i32("node.id"), broker.i32("broker.id"));
    require(alias == -1 || alias == node, || {
        format!("You must set `node.id` to the same value as `broker.id`: they are {node} and {alias}.")
    })?;
    roles::check(broker)
}

/// Kafka's ids are 16 bytes in Base64, with or without padding, but it accepts other texts. The id becomes a line of
/// `meta.properties`.
fn cluster_id(broker: &Reader<'_>) -> Result<(), ConfigError> {
    let is_valid = |id: String| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_=+/.".contains(&byte);
        (1..=64).contains(&id.len()) && id.bytes().all(is_allowed)
    };
    require(broker.text("ringlog.cluster.id").is_none_or(is_valid), || {
        "ringlog.cluster.id must have 1 to 64 letters, digits or characters of -_=+/.".to_owned()
    })
}

/// How the brokers of a cluster recognise each other. With etcd and ZooKeeper, they keep a secret in the store.
fn secret(broker: &Reader<'_>) -> Result<(), ConfigError> {
    /// An attacker who records a connection can test guesses offline, so a short secret is unsafe.
    const CHARACTERS_MIN: usize = 16;
    let Some(secret) = broker.password("ringlog.cluster.secret") else {
        let is_cluster = matches!(StoreUrl::of(broker), StoreUrl::Quorum(voters) if voters.len() > 1 || Roles::of(broker) == Roles::Controller);
        let authorization = authorization::read(broker)?;
        let refuses_brokers =
            authorization.is_some_and(|rules| !rules.super_users.contains(&Principal::anonymous()));
        return require(!is_cluster || !refuses_brokers, || {
            "The brokers of a quorum need ringlog.cluster.secret if authorizer.class.name is set: it would refuse their \
             requests to each other."
                .to_owned()
        });
    };
    require(
        !matches!(StoreUrl::of(broker), StoreUrl::Etcd(_) | StoreUrl::ZooKeeper(..))
            || broker.text_if_set(crate::next_store::NEXT).is_some(),
        || {
            "ringlog.cluster.secret is for a quorum only: with etcd and ZooKeeper, the brokers keep a secret in the store.".to_owned()
        },
    )?;
    require(secret.chars().count() >= CHARACTERS_MIN, || {
        format!("ringlog.cluster.secret must have at least {CHARACTERS_MIN} characters.")
    })
}

fn directories(broker: &Reader<'_>) -> Result<(), ConfigError> {
    let directories = broker
        .list("log.dirs")
        .or_else(|| broker.list("log.dir"))
        .unwrap_or_default();
    require(
        !directories.is_empty() && directories.iter().all(|directory| !directory.is_empty()),
        || "At least one log directory must be defined via log.dirs or log.dir.".to_owned(),
    )
}

fn tiered_storage(broker: &Reader<'_>) -> Result<(), ConfigError> {
    match RemoteConfig::read(broker)? {
        Some(_) => remote_rules::broker_defaults(&broker.topic_defaults()),
        None => Ok(()),
    }
}

fn requests(broker: &Reader<'_>) -> Result<(), ConfigError> {
    at_most(
        broker,
        "group.min.session.timeout.ms",
        "group.max.session.timeout.ms",
    )?;
    let has_password = broker
        .password("ringlog.first.user.password")
        .is_some_and(|password| !password.is_empty());
    let has_user = broker
        .text("ringlog.first.user")
        .is_some_and(|user| !user.is_empty());
    require(has_password == has_user, || {
        "ringlog.first.user and ringlog.first.user.password must be set together.".to_owned()
    })?;
    let idle_ms = broker.integer("connections.max.idle.ms").unwrap_or(0);
    let delay_ms = i64::from(broker.count("connection.failed.authentication.delay.ms"));
    require(idle_ms <= 0 || delay_ms < idle_ms, || {
        format!(
            "connection.failed.authentication.delay.ms ({delay_ms}) should always be less than \
             connections.max.idle.ms ({idle_ms}) to prevent failed authentication responses from timing out."
        )
    })?;
    at_most(broker, "socket.request.max.bytes", "ringlog.memory.request.bytes")
}

/// A broker must survive one lost heartbeat.
fn heartbeats(broker: &Reader<'_>) -> Result<(), ConfigError> {
    let interval_ms = broker.integer("broker.heartbeat.interval.ms").unwrap_or(0);
    let timeout_ms = broker.integer("broker.session.timeout.ms").unwrap_or(0);
    require(interval_ms >= 1, || {
        format!("broker.heartbeat.interval.ms ({interval_ms}) must be at least 1.")
    })?;
    require(timeout_ms / 2 >= interval_ms, || {
        format!(
            "broker.session.timeout.ms ({timeout_ms}) must be at least twice broker.heartbeat.interval.ms \
             ({interval_ms})."
        )
    })
}

/// `between_brokers`: the listener that brokers use between each other. It is that of the start.
pub(super) fn listeners(broker: &Reader<'_>, between_brokers: Option<&str>) -> Result<(), ConfigError> {
    let configured = parsed(broker, "listeners")?;
    for (index, listener) in configured.iter().enumerate() {
        let earlier = &configured[..index];
        require(!earlier.iter().any(|known| known.name == listener.name), || {
            format!(
                "listeners: each listener must have a different name: {} occurs twice.",
                listener.name
            )
        })?;
        let same_address =
            |known: &Listener| listener.endpoint.port != 0 && known.endpoint == listener.endpoint;
        require(!earlier.iter().any(same_address), || {
            format!(
                "listeners: each listener must have a different address: {} occurs twice.",
                listener.endpoint
            )
        })?;
    }
    if Roles::of(broker) == Roles::Controller {
        return Ok(());
    }
    let served = served_listeners(broker);
    require(!served.is_empty(), || {
        "listeners: there must be at least one listener for clients.".to_owned()
    })?;
    for listener in &served {
        let security = security::of_listener(broker, &listener.name)?;
        if between_brokers == Some(&*listener.name) {
            inter_broker_listener(broker, &listener.name, security.protocol)?;
        }
    }
    let advertised = match broker.list("advertised.listeners") {
        Some(_) => parsed(broker, "advertised.listeners")?,
        None => served.clone(),
    };
    let controllers = controller_names(broker);
    for listener in advertised
        .iter()
        .filter(|listener| !controllers.contains(&listener.name))
    {
        require(served.iter().any(|known| known.name == listener.name), || {
            format!(
                "advertised.listeners: there is no listener named {}.",
                listener.name
            )
        })?;
        require(!listener.endpoint.is_wildcard(), || {
            format!(
                "advertised.listeners cannot use the nonroutable meta-address {}. Set it (--advertise) to an address that clients reach, or \
                 leave the host out of listeners (PLAINTEXT://:{}): clients are then told this machine's name.",
                listener.endpoint.host, listener.endpoint.port
            )
        })?;
    }
    Ok(())
}

/// Rules for the listener to which the other brokers of a cluster connect.
fn inter_broker_listener(
    broker: &Reader<'_>,
    name: &str,
    protocol: SecurityProtocol,
) -> Result<(), ConfigError> {
    // With other stores, brokers have a secret by which they recognise each other.
    let is_quorum = matches!(StoreUrl::of(broker), StoreUrl::Quorum(_));
    let has_secret = broker.password("ringlog.cluster.secret").is_some();
    require(!is_quorum || has_secret || !protocol.has_sasl(), || {
        format!(
            "The brokers of a quorum need ringlog.cluster.secret to connect to each other through a listener with SASL, \
             as inter.broker.listener.name ({name}) is."
        )
    })
}

/// The listeners for clients, without those of the controller.
pub(super) fn served_listeners(broker: &Reader<'_>) -> Vec<Listener> {
    let mut listeners = parsed(broker, "listeners").unwrap_or_default();
    listeners.retain(|listener| is_for_clients(broker, listener));
    listeners
}

/// The addresses for clients, if they are set separately from the listeners.
pub(super) fn advertised_listeners(broker: &Reader<'_>) -> Option<Vec<Listener>> {
    broker.list("advertised.listeners")?;
    let mut listeners = parsed(broker, "advertised.listeners").unwrap_or_default();
    listeners.retain(|listener| is_for_clients(broker, listener));
    Some(listeners)
}

fn is_for_clients(broker: &Reader<'_>, listener: &Listener) -> bool {
    Roles::of(broker) != Roles::Controller && !controller_names(broker).contains(&listener.name)
}

pub(super) fn controller_names(broker: &Reader<'_>) -> Vec<String> {
    let names = broker.list("controller.listener.names").unwrap_or_default();
    names.into_iter().map(|name| name.to_ascii_uppercase()).collect()
}

pub(super) fn parsed(broker: &Reader<'_>, name: &'static str) -> Result<Vec<Listener>, ConfigError> {
    let texts = broker.list(name).unwrap_or_default();
    let listener = |text: &String| {
        Listener::parse(text).map_err(|error: ListenerError| ConfigError::InvalidValue {
            name: name.to_owned(),
            value: text.clone(),
            reason: error.to_string(),
            allowed: "list of NAME://host:port".to_owned(),
        })
    };
    texts.iter().map(listener).collect()
}

fn at_most(reader: &Reader<'_>, smaller: &'static str, larger: &'static str) -> Result<(), ConfigError> {
    let (low, high) = (reader.integer(smaller), reader.integer(larger));
    require(low <= high, || {
        let shown =
            |number: Option<i64>| number.map_or_else(|| "unset".to_owned(), |number| number.to_string());
        format!(
            "{smaller} ({}) must be less than or equal to {larger} ({}).",
            shown(low),
            shown(high)
        )
    })
}

pub(super) fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), ConfigError> {
    if holds {
        Ok(())
    } else {
        Err(ConfigError::Conflict(otherwise()))
    }
}
