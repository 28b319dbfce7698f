//! The configs of a mirror, from those of the source's topic.
//!
//! | config | what the mirror gets |
//! |---|---|
//! | [`KEEPING`]; [`COMPACTING`] of a compacted topic | the source's value as an override, so that no default of this cluster applies |
//! | other [`EFFECTIVE`] ones | the source's value, also an inherited one, unless this cluster has the same default |
//! | `unclean.leader.election.enable` | the topic's override. An inherited `true` is a choice about the source's brokers |
//! | `flush.*` | the source's value, only with `ringlog.durability=page-cache`. Otherwise each record is fsynced anyway |
//! | `confluent.*` | the topic's override, if the schema registry is on |
//! | [`is_local_to_mirror`] | nothing, except [`ConfigRules::local_of_new`] |
//! | others | the topic's override. Inherited values only tune the source's brokers |

use config::{
    ConfigView, Detail, MIN_INSYNC_REPLICAS, MinInsync, Overrides, Owner, REMOTE_STORAGE_ENABLE, TopicConfig,
    Value, is_local_to_mirror,
};
use types::LeanCollect;

use crate::Omission;

/// One row of the source's DescribeConfigs.
#[derive(Clone, Debug)]
pub struct SourceConfig {
    pub name: String,
    /// `None`: unset or sensitive.
    pub value: Option<String>,
    /// The topic itself has the value.
    pub is_override: bool,
    /// The topic or a broker has the value, so it is not the built-in default.
    pub is_set: bool,
}

/// The local topic that gets the configs.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    New {
        replication_factor: i16,
        source_replication_factor: usize,
        is_tiered: bool,
    },
    Existing {
        overrides: &'a Overrides,
        replica_count: usize,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorConfigs {
    /// All overrides that follow the source.
    pub followed: Overrides,
    /// Only for a new mirror.
    pub local: Overrides,
    pub omissions: Vec<Omission>,
}

/// The defaults and the features of this cluster.
pub struct ConfigRules {
    defaults: Overrides,
    min_insync: MinInsync,
    has_registry: bool,
}

/// Topic configs that decide which records are kept and for how long, which are accepted, or how they are
/// stored. `segment.ms` bounds how late a record is deleted or compacted. Kafka 3 accepts any timestamp in
/// the future by default, and its producers may rely on that.
const EFFECTIVE: [&str; 12] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.ms",
];

/// The values that delete nothing. If the source's value is missing or invalid, a local default could delete what the source keeps.
const KEEPING: [(&str, &str); 3] = [
    ("cleanup.policy", ""),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
];

/// Topic configs that decide when compaction may remove a record.
const COMPACTING: [&str; 2] = ["delete.retention.ms", "min.compaction.lag.ms"];

/// The configs that [`compacts_as_much`] needs.
pub const COMPACTION_CONFIGS: [&str; 3] = ["cleanup.policy", COMPACTING[0], COMPACTING[1]];

const UNCLEAN: &str = "unclean.leader.election.enable";
/// The value of a local limit that means: as the whole log.
const AS_WHOLE_LOG: i64 = -2;

impl ConfigRules {
    pub fn new(view: ConfigView<'_>, has_registry: bool) -> ConfigRules {
        let rows = view.describe_topic(&Overrides::new(), Detail::default());
        let defaults = rows.into_iter().filter_map(|row| Some((row.name, row.value?)));
        ConfigRules {
            defaults: defaults.lean_collect(),
            min_insync: view.election(&Overrides::new()).min_insync_replicas,
            has_registry,
        }
    }

    /// The omission of an unknown config lacks its value, which may be a secret.
    pub fn carry(&self, topic: &str, source: &[SourceConfig], target: Target<'_>) -> MirrorConfigs {
        let none = Overrides::new();
        let (existing, replica_count) = match target {
            Target::Existing {
                overrides,
                replica_count,
            } => (overrides, replica_count),
            Target::New {
                replication_factor, ..
            } => (&none, usize::from(replication_factor.unsigned_abs())),
        };
        let default_minimum = self.min_insync.among(replica_count);
        let (mut followed, mut omissions) = (Overrides::new(), Vec::new());
        let mut omit = |name: &str, reason: &str| {
            omissions.push(Omission::of_topic(topic, format!("config {name}"), reason));
        };
        let is_journaled = self.effective(existing, "ringlog.durability") != Some("page-cache");
        for config in source.iter().filter(|config| !is_local_to_mirror(&config.name)) {
            match self.follow(config, is_journaled) {
                Ok(value) => followed.extend(value.map(|value| (config.name.clone(), value.to_owned()))),
                Err(reason) => omit(&config.name, &reason),
            }
        }
        // Without an override, a lowered default would delete records before the next pass, and brokers may have different defaults.
        let usable = |name: &str| {
            value_of(source, name)
                .filter(|value| parse(name, value).is_some())
                .map(str::trim)
        };
        if usable("cleanup.policy").is_some_and(|policy| policy.contains("compact")) {
            for name in COMPACTING {
                followed.extend(usable(name).map(|value| (name.to_owned(), value.to_owned())));
            }
        }
        for (name, keeping) in KEEPING {
            let value = usable(name);
            followed.insert(name.to_owned(), value.unwrap_or(keeping).to_owned());
            if value.is_none() && !self.is_default(name, keeping) {
                omit(
                    name,
                    "The source has no usable value, so the mirror gets the one that deletes nothing.",
                );
            }
        }
        let local = self.local_of_new(source, &followed, target, default_minimum);
        let mut here = if local.is_empty() { existing } else { &local }.clone();
        here.entry(MIN_INSYNC_REPLICAS.to_owned())
            .or_insert_with(|| default_minimum.to_string());
        for config in source.iter().filter(|config| is_local_to_mirror(&config.name)) {
            if let Some(reason) = self.why_local(config, &here) {
                omit(&config.name, reason);
            }
        }
        MirrorConfigs {
            followed,
            local,
            omissions,
        }
    }

    /// The override that the mirror gets, or the reason of an omission.
    fn follow<'a>(&self, config: &'a SourceConfig, is_journaled: bool) -> Result<Option<&'a str>, String> {
        let name = config.name.as_str();
        let is_flush = name.starts_with("flush.");
        let matters = EFFECTIVE.contains(&name) || name == UNCLEAN || (is_flush && !is_journaled);
        if !config.is_override && !matters {
            return Ok(None);
        }
        let Some(row) = config::find(Owner::Topic, name) else {
            return Err("This cluster has no such topic config.".to_owned());
        };
        let Some(text) = config.value.as_deref() else {
            return match config.is_override {
                true => Err("The source does not show its value. Set it after the promotion.".to_owned()),
                false => Ok(None),
            };
        };
        let value = row
            .parse(text)
            .map_err(|error| format!("This cluster rejects it: {error}."))?;
        if is_flush && is_journaled {
            return Err("This cluster fsyncs each record before it acknowledges it, so the config would only cost throughput.".to_owned());
        }
        if name.starts_with("confluent.") && !self.has_registry {
            return match value == Value::Boolean(false) {
                true => Ok(None),
                false => {
                    Err("The schema registry is off. Set ringlog.schema.registry on all brokers.".to_owned())
                }
            };
        }
        match config.is_override {
            true => Ok(Some(text)),
            false if self.is_default(name, text) => Ok(None),
            false if name == UNCLEAN && value == Value::Boolean(true) => Err(
                "The source's brokers allow unclean elections by default, which can lose records. Set it here if you want that."
                    .to_owned(),
            ),
            false => Ok(Some(text)),
        }
    }

    /// `min.insync.replicas` and tiered storage of a new mirror. Afterwards they belong to this cluster's operator.
    fn local_of_new(
        &self,
        source: &[SourceConfig],
        followed: &Overrides,
        target: Target<'_>,
        default_minimum: usize,
    ) -> Overrides {
        let mut local = Overrides::new();
        let Target::New {
            replication_factor,
            source_replication_factor,
            is_tiered,
        } = target
        else {
            return local;
        };
        let of_source = |name: &str| value_of(source, name).and_then(number);
        let here = |name: &str| self.effective(followed, name).and_then(number);
        if let Some(minimum) = of_source(MIN_INSYNC_REPLICAS) {
            // A topic that took writes with one broker down must still do so.
            let has_spare = usize::try_from(minimum).is_ok_and(|minimum| minimum < source_replication_factor);
            let fitted = minimum
                .min(i64::from(replication_factor) - i64::from(has_spare))
                .max(1);
            let is_override = source
                .iter()
                .any(|config| config.name == MIN_INSYNC_REPLICAS && config.is_override);
            let default = i64::try_from(default_minimum).unwrap_or(i64::MAX);
            // A value that was lowered to the default is not stored, so that it rises when the mirror grows.
            if fitted > default || (is_override && (fitted == minimum || fitted < default)) {
                local.insert(MIN_INSYNC_REPLICAS.to_owned(), fitted.to_string());
            }
        }
        let policy = self.effective(followed, "cleanup.policy").unwrap_or_default();
        if !is_tiered || policy.contains("compact") {
            return local;
        }
        local.insert(REMOTE_STORAGE_ENABLE.to_owned(), "true".to_owned());
        let is_source_tiered = value_of(source, REMOTE_STORAGE_ENABLE) == Some("true");
        for (name, whole) in [
            ("local.retention.bytes", "retention.bytes"),
            ("local.retention.ms", "retention.ms"),
        ] {
            let default = here(name).unwrap_or(AS_WHOLE_LOG);
            // Without a local limit, the disks would keep everything that the source has only in object storage.
            let limit = match of_source(name) {
                Some(limit) if is_source_tiered && default == AS_WHOLE_LOG && limit >= 0 => limit,
                _ => default,
            };
            // The controller rejects a local limit beyond that of the whole log.
            let exceeds = here(whole).is_some_and(|whole| whole >= 0 && (limit == -1 || limit > whole));
            let limit = if exceeds { AS_WHOLE_LOG } else { limit };
            if limit != default {
                local.insert(name.to_owned(), limit.to_string());
            }
        }
        local
    }

    /// The reason to list a local config of the source. `here` are the mirror's overrides.
    fn why_local(&self, config: &SourceConfig, here: &Overrides) -> Option<&'static str> {
        let (name, value) = (config.name.as_str(), config.value.as_deref());
        let own = self.effective(here, name);
        if value
            .zip(own)
            .is_some_and(|(value, own)| is_same(name, value, own))
        {
            return None;
        }
        match name {
            // The source was a mirror itself. Its state is no setting that a user could miss.
            config::MIRROR | config::WANTED_REPLICAS => None,
            MIN_INSYNC_REPLICAS if value.and_then(number) > own.and_then(number) => Some(
                "The mirror has a lower value, which fits its replication factor or was set here. `ringlog config set` changes it.",
            ),
            REMOTE_STORAGE_ENABLE if value == Some("true") => Some(
                "The source keeps old records only in object storage, but the mirror keeps all of them on the disks. Create the link \
                 with --tiered, or make sure that the disks have room.",
            ),
            _ if config.is_override => {
                Some("It describes the source's brokers and storage, so each cluster has its own.")
            }
            _ => None,
        }
    }

    fn effective<'a>(&'a self, overrides: &'a Overrides, name: &str) -> Option<&'a str> {
        let value = overrides.get(name).or_else(|| self.defaults.get(name));
        value.map(String::as_str)
    }

    fn is_default(&self, name: &str, text: &str) -> bool {
        self.defaults
            .get(name)
            .is_some_and(|default| is_same(name, text, default))
    }
}

/// Whether the source's compaction may remove every record that the mirror's may.
pub fn compacts_as_much(source: &[SourceConfig], mirror: &TopicConfig) -> bool {
    let own = [mirror.delete_retention_ms, mirror.min_compaction_lag_ms];
    let keeps_longer = |(name, own_ms): (&str, u64)| {
        let ms = value_of(source, name).and_then(|text| text.trim().parse::<u64>().ok());
        ms > Some(own_ms)
    };
    value_of(source, "cleanup.policy").is_some_and(|policy| policy.contains("compact"))
        && !COMPACTING.into_iter().zip(own).any(keeps_longer)
}

/// The configs that follow the source, and have another value on the mirror: each name with the source's value and the mirror's.
pub fn differing_configs<'a>(
    source: &'a [SourceConfig],
    mirror: &'a [SourceConfig],
) -> impl Iterator<Item = [&'a str; 3]> {
    source.iter().filter_map(|config| {
        let (name, value) = (config.name.as_str(), config.value.as_deref()?);
        let own = mirror.iter().find(|own| own.name == name)?;
        let own_value = own.value.as_deref()?;
        // Whether these follow depends on the features of the mirror's cluster.
        let is_optional = name.starts_with("flush.") || name.starts_with("confluent.");
        let is_carried = config.is_override && !is_optional && parse(name, value).is_some();
        let follows = EFFECTIVE.contains(&name) || is_carried || own.is_override;
        (follows && !is_local_to_mirror(name) && !is_same(name, value, own_value))
            .then_some([name, value, own_value])
    })
}

fn value_of<'a>(source: &'a [SourceConfig], name: &str) -> Option<&'a str> {
    source.iter().find(|config| config.name == name)?.value.as_deref()
}

fn number(text: &str) -> Option<i64> {
    text.trim().parse().ok()
}

fn parse(name: &str, text: &str) -> Option<Value> {
    config::find(Owner::Topic, name)?.parse(text).ok()
}

fn is_same(name: &str, one: &str, other: &str) -> bool {
    one == other || parse(name, one).is_some_and(|one| parse(name, other) == Some(one))
}

#[cfg(test)]
mod tests;
