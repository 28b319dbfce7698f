//! Metadata records as text for people. People show it to others, so it has no secret, and nothing from which one can be guessed.

use types::{BrokerId, PartitionId, UuidText};
use uuid::Uuid;

use super::{
    BrokerRegistrationChangeRecord, ConfigRecord, LEADER_UNCHANGED, NO_LEADER, PartitionChangeRecord, Record,
    RegisterBrokerRecord,
};
use crate::broker_settings::{FEATURE_PREFIX, SECRET_PREFIX};
use crate::controller::StoreMove;
use crate::image::{Impairment, ResourceKind};

impl Record {
    /// The bytes of such a record must not be shown in any form.
    pub fn has_secret(&self) -> bool {
        match self {
            Record::UserScramCredential(_) => true,
            Record::Config(set) => is_secret(set),
            Record::RegisterBroker(broker) => {
                let mut features = broker.features.iter();
                features.any(|feature| feature.name.contains(SECRET_PREFIX))
            }
            _ => false,
        }
    }

    /// The record with its fields.
    pub fn text(&self) -> String {
        match self {
            Record::UserScramCredential(credential) => format!(
                "UserScramCredential {{ name: {:?}, mechanism: {} }}",
                credential.name, credential.mechanism
            ),
            Record::Config(set) if is_secret(set) => format!(
                "Config {{ resource_name: {:?}, name: {:?}, value: (hidden) }}",
                set.resource_name, set.name
            ),
            Record::RegisterBroker(broker) => {
                let mut broker = broker.clone();
                broker
                    .features
                    .retain(|feature| !feature.name.starts_with(FEATURE_PREFIX));
                format!("{:?}", Record::RegisterBroker(broker))
            }
            record => format!("{record:?}"),
        }
    }

    /// A sentence for a record about a broker, a topic, a config or producer ids, and [`Record::text`] for others.
    pub fn sentence(&self, topic_name: &dyn Fn(Uuid) -> Option<String>) -> String {
        let topic = |id| topic_name(id).unwrap_or_else(|| UuidText(id).to_string());
        let partition = |id, index: PartitionId| format!("partition {}-{}", topic(id), index.0);
        match self {
            Record::RegisterBroker(broker) => registration(broker),
            Record::UnregisterBroker(broker) => format!("broker {} is unregistered", broker.broker_id),
            Record::FenceBroker(broker) => format!("broker {} is fenced", broker.id),
            Record::UnfenceBroker(broker) => format!("broker {} is unfenced", broker.id),
            Record::BrokerRegistrationChange(change) => {
                registration_change(change).unwrap_or_else(|| self.text())
            }
            Record::Topic(new) => format!("topic {} is created with id {}", new.name, UuidText(new.topic_id)),
            Record::RemoveTopic(old) => format!("topic {} is deleted", topic(old.topic_id)),
            Record::Partition(new) => format!(
                "{} is created: {}, replicas {}, ISR {}",
                partition(new.topic_id, new.partition_id),
                leader(new.leader),
                listed(&new.replicas),
                listed(&new.isr)
            ),
            Record::PartitionChange(change) => match partition_change(change) {
                Some(facts) => format!(
                    "{} changes: {facts}",
                    partition(change.topic_id, change.partition_id)
                ),
                None => self.text(),
            },
            Record::Config(set) => store_move(set).unwrap_or_else(|| config_change(set)),
            Record::FeatureLevel(feature) => {
                format!("feature {} has level {}", feature.name, feature.feature_level)
            }
            Record::ProducerIds(ids) => match (ids.broker_id.0, ids.next_producer_id.0) {
                (..0, next) => format!("the next producer id is {next}"),
                (broker, next) => format!("broker {broker} gets producer ids below {next}"),
            },
            Record::NoOp(_) => "nothing changes".to_owned(),
            // It may be a newer version of a record with a secret.
            Record::Opaque(record) => {
                format!("unknown record {} of version {}", record.api_key, record.version)
            }
            _ => self.text(),
        }
    }
}

/// Brokers also store properties that they do not know, which may be the passwords of plug-ins.
fn is_secret(set: &ConfigRecord) -> bool {
    set.value.is_some()
        && set.resource_type == ResourceKind::Broker.id()
        && config::find(config::Owner::Broker, &set.name).is_none_or(|row| row.is_sensitive())
}

fn registration(broker: &RegisterBrokerRecord) -> String {
    let mut text = format!(
        "broker {} registers in epoch {}",
        broker.broker_id, broker.broker_epoch.0
    );
    for endpoint in &broker.end_points {
        let address = config::host_and_port(&endpoint.host, endpoint.port);
        text.push_str(&format!(", {}://{address}", endpoint.name));
    }
    if let Some(rack) = &broker.rack {
        text.push_str(&format!(", rack {rack:?}"));
    }
    text
}

fn registration_change(change: &BrokerRegistrationChangeRecord) -> Option<String> {
    let impairment = Impairment::from_code(change.impairment);
    let impaired = impairment.map(|impairment| format!("is impaired ({})", impairment.description()));
    let facts = [
        (change.fenced > 0).then_some("is fenced"),
        (change.fenced < 0).then_some("is unfenced"),
        (change.in_controlled_shutdown > 0).then_some("begins a controlled shutdown"),
        impaired.as_deref(),
        (change.impairment < 0).then_some("is no longer impaired"),
        (!change.log_dirs.is_empty()).then_some("has other online log directories"),
        change
            .cordoned_log_dirs
            .as_ref()
            .map(|_| "has other cordoned log directories"),
    ];
    let facts = Vec::from_iter(facts.into_iter().flatten());
    (!facts.is_empty()).then(|| format!("broker {} {}", change.broker_id, facts.join(", and ")))
}

fn partition_change(change: &PartitionChangeRecord) -> Option<String> {
    let mut facts = Vec::from_iter((change.leader != LEADER_UNCHANGED).then(|| leader(change.leader)));
    for (name, brokers) in [
        ("replicas", &change.replicas),
        ("ISR", &change.isr),
        ("adding", &change.adding_replicas),
        ("removing", &change.removing_replicas),
        ("eligible leaders", &change.eligible_leader_replicas),
        ("last known eligible leaders", &change.last_known_elr),
    ] {
        facts.extend(
            brokers
                .as_ref()
                .map(|brokers| format!("{name} {}", listed(brokers))),
        );
    }
    facts.extend((change.leader_recovery_state > 0).then(|| "unclean election".to_owned()));
    facts.extend(
        change
            .directories
            .as_ref()
            .map(|_| "other log directories".to_owned()),
    );
    (!facts.is_empty()).then(|| facts.join(", "))
}

fn store_move(set: &ConfigRecord) -> Option<String> {
    let text = set.value.as_ref().filter(|_| set.name == config::STORE_MOVED)?;
    let StoreMove { from, to, .. } = serde_json::from_str(text).ok()?;
    Some(format!("the metadata moves from {from} to {to}"))
}

fn config_change(set: &ConfigRecord) -> String {
    let (name, of) = (&set.name, &set.resource_name);
    let resource = match ResourceKind::from_id(set.resource_type) {
        Some(ResourceKind::Topic) => format!("topic {of}"),
        Some(ResourceKind::Broker) if of.is_empty() => "all brokers".to_owned(),
        Some(ResourceKind::Broker | ResourceKind::BrokerLogger) => format!("broker {of}"),
        Some(ResourceKind::Group) => format!("group {of:?}"),
        Some(ResourceKind::ClientMetrics) => format!("client metrics {of:?}"),
        None => format!("resource {of:?} of type {}", set.resource_type),
    };
    match &set.value {
        None => format!("config {name} of {resource} is unset"),
        Some(_) if is_secret(set) => format!("config {name} of {resource} is set to (hidden)"),
        Some(value) => format!("config {name} of {resource} is set to {value:?}"),
    }
}

fn leader(id: BrokerId) -> String {
    match id == NO_LEADER {
        true => "no leader".to_owned(),
        false => format!("leader {id}"),
    }
}

fn listed(brokers: &[BrokerId]) -> String {
    match brokers {
        [] => "none".to_owned(),
        _ => Vec::from_iter(brokers.iter().map(BrokerId::to_string)).join(","),
    }
}
