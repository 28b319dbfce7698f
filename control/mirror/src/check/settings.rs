//! The broker settings that clients notice. No link copies them, so a difference would show only after the promotion.

use config::{ConfigView, Detail, Overrides};
use types::LeanCollect;

use crate::topics::SourceConfig;

/// The values of this cluster that can break a client of the source.
#[derive(Clone, Copy)]
enum HarmfulValue {
    Lower,
    Higher,
    /// A list that lacks an entry of the source's.
    Lacking,
    Other,
}

/// Each row has the effect on clients, and the settings that have it.
const NOTICED: [(HarmfulValue, &str, &[&str]); 12] = [
    (
        HarmfulValue::Lower,
        "A producer with a longer transaction.timeout.ms, such as Flink's sink, cannot start.",
        &["transaction.max.timeout.ms"],
    ),
    (
        HarmfulValue::Lower,
        "Idle producers expire earlier.",
        &["producer.id.expiration.ms", "transactional.id.expiration.ms"],
    ),
    (
        HarmfulValue::Lower,
        "Groups without members lose their offsets earlier.",
        &["offsets.retention.minutes"],
    ),
    (
        HarmfulValue::Lower,
        "Larger requests are rejected.",
        &["offset.metadata.max.bytes", "socket.request.max.bytes"],
    ),
    (
        HarmfulValue::Lower,
        "Consumers above this limit cannot join.",
        &[
            "group.max.session.timeout.ms",
            "group.max.size",
            "group.consumer.max.size",
            "group.share.max.size",
            "group.streams.max.size",
        ],
    ),
    (
        HarmfulValue::Higher,
        "Consumers with a shorter session.timeout.ms cannot join.",
        &["group.min.session.timeout.ms"],
    ),
    (
        HarmfulValue::Lower,
        "Silent clients time out earlier.",
        &[
            "connections.max.idle.ms",
            "group.consumer.session.timeout.ms",
            "group.share.session.timeout.ms",
            "group.streams.session.timeout.ms",
        ],
    ),
    (
        HarmfulValue::Other,
        "Share groups deliver records again by other rules.",
        &[
            "group.share.delivery.count.limit",
            "group.share.record.lock.duration.ms",
        ],
    ),
    (
        HarmfulValue::Lacking,
        "Clients that ask for a missing one are rejected.",
        &["group.consumer.assignors", "sasl.enabled.mechanisms"],
    ),
    (
        HarmfulValue::Other,
        "It decides whether clients can create or delete topics.",
        &["auto.create.topics.enable", "delete.topic.enable"],
    ),
    (
        HarmfulValue::Other,
        NEW_TOPICS,
        &[
            "compression.type",
            "log.cleanup.policy",
            "log.message.timestamp.type",
            "num.partitions",
        ],
    ),
    (
        HarmfulValue::Lower,
        NEW_TOPICS,
        &[
            "default.replication.factor",
            "log.message.timestamp.after.max.ms",
            "log.message.timestamp.before.max.ms",
            "log.retention.bytes",
            RETENTION,
            "message.max.bytes",
            "min.insync.replicas",
        ],
    ),
];
const NEW_TOPICS: &str = "It applies to topics that are created after the move.";
const RETENTION: &str = "log.retention.ms";

/// The name of each harmful setting, and sentences with both values and the effect. A setting that one side does not show is skipped.
pub fn setting_differences(source: &[SourceConfig], view: ConfigView<'_>) -> Vec<(&'static str, String)> {
    let rows = view.describe_broker(Detail::default()).into_iter();
    let local: Overrides = rows.filter_map(|row| Some((row.name, row.value?))).lean_collect();
    // Kafka lists GSSAPI by default, also without a listener that has SASL.
    let source = source
        .iter()
        .filter(|config| config.is_set || !config.name.starts_with("sasl."));
    let source: Overrides = source
        .filter_map(|config| Some((config.name.clone(), config.value.clone()?)))
        .lean_collect();
    let mut differences = Vec::new();
    for (harmful, effect, names) in NOTICED {
        for &name in names {
            if let Some((there, here)) = effective(&source, name).zip(effective(&local, name))
                && harmful.holds(&there, &here)
            {
                differences.push((
                    name,
                    format!("The source has {there}, and this cluster {here}. {effect}"),
                ));
            }
        }
    }
    differences
}

fn effective(values: &Overrides, name: &str) -> Option<String> {
    let in_ms = |(name, unit_ms): (&str, i64)| {
        let count: i64 = values.get(name)?.trim().parse().ok()?;
        Some(count.saturating_mul(unit_ms).max(-1).to_string())
    };
    match name {
        RETENTION => [
            (RETENTION, 1),
            ("log.retention.minutes", 60_000),
            ("log.retention.hours", 3_600_000),
        ]
        .into_iter()
        .find_map(in_ms),
        _ => values.get(name).map(|value| value.trim().to_owned()),
    }
}

impl HarmfulValue {
    fn holds(self, there: &str, here: &str) -> bool {
        // A negative number means no limit.
        let limit = |text: &str| {
            text.parse::<i64>()
                .ok()
                .map(|number| u64::try_from(number).unwrap_or(u64::MAX))
        };
        let limits = limit(here).zip(limit(there));
        let lacks = |list: &str, wanted: &str| {
            let has = |entry: &str| {
                list.split(',')
                    .any(|one| one.trim().eq_ignore_ascii_case(entry.trim()))
            };
            !wanted.split(',').all(has)
        };
        match self {
            HarmfulValue::Lower => limits.is_some_and(|(here, there)| here < there),
            HarmfulValue::Higher => limits.is_some_and(|(here, there)| here > there),
            HarmfulValue::Lacking => lacks(here, there),
            HarmfulValue::Other => lacks(here, there) || lacks(there, here),
        }
    }
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Owner, Settings};

    use super::*;

    fn differing(name: &str, value: &str) -> Option<&'static str> {
        let (broker, none) = (
            BrokerConfig::from_settings(Settings::default()).unwrap().0,
            Overrides::new(),
        );
        let config = SourceConfig {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            is_override: false,
            is_set: true,
        };
        Some(
            setting_differences(&[config], ConfigView::new(&broker, &none, &none))
                .pop()?
                .0,
        )
    }

    /// Breaks in production: Flink cannot start after the promotion, or harmless differences bury that one.
    #[test]
    fn only_harmful_differences_are_listed() {
        for (name, harmful, harmless) in [
            ("transaction.max.timeout.ms", "3600000", "1000"),
            ("group.min.session.timeout.ms", "100", "60000"),
            ("group.consumer.assignors", "range,mine", "range"),
            ("delete.topic.enable", "false", "TRUE"),
        ] {
            assert_eq!(
                (differing(name, harmful), differing(name, harmless)),
                (Some(name), None)
            );
        }
        assert_eq!(differing("log.retention.hours", "-1"), Some(RETENTION));
        assert_eq!(differing(RETENTION, "604800000"), None);
    }

    /// Breaks in production: a misspelled setting is never compared, or the report prints a secret.
    #[test]
    fn all_settings_exist_and_are_public() {
        for name in NOTICED.iter().flat_map(|(_, _, names)| *names) {
            assert!(
                config::find(Owner::Broker, name).is_some_and(|row| !row.is_sensitive()),
                "{name}"
            );
        }
    }
}
