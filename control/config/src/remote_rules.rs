//! Rules between the properties of tiered storage. Those that Kafka has give Kafka's messages, which clients' tests compare.

use super::error::ConfigError;
use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::read::Reader;
use super::remote_store::REMOTE_URL;
use super::remote_topic::{REMOTE_STORAGE_ENABLE, RESTORED, asks_for_tiering, is_compacted};
use super::rules::require;
use super::table;
use super::view::ConfigView;

/// Start of the names of the cluster configs that list deleted topics, until their folders in the bucket are empty.
pub const DELETING_PREFIX: &str = "ringlog.remote.deleting.";
/// Start of the names of the cluster configs that describe deleted topics, while the bucket keeps their objects for a restore.
pub const KEPT_PREFIX: &str = "ringlog.remote.kept.";

/// The value of a local limit that means: as the whole log.
const AS_WHOLE_LOG: i64 = -2;

/// The limit of the whole log, the local limit, and the lag of uploads.
const LIMITS: [[&str; 3]; 2] = [
    [
        "retention.bytes",
        "local.retention.bytes",
        "remote.copy.lag.bytes",
    ],
    ["retention.ms", "local.retention.ms", "remote.copy.lag.ms"],
];

/// The broker's defaults for [`LIMITS`].
const BROKER_LIMITS: [[&str; 3]; 2] = [
    [
        "log.retention.bytes",
        "log.local.retention.bytes",
        "log.remote.copy.lag.bytes",
    ],
    [
        "log.retention.ms",
        "log.local.retention.ms",
        "log.remote.copy.lag.ms",
    ],
];

/// Rules for the overrides of a topic. `current` is empty for a new topic.
pub(super) fn topic(view: &ConfigView<'_>, current: &Overrides, new: &Overrides) -> Result<(), ConfigError> {
    let topic = Reader::of(Owner::Topic, view.layers, new);
    let was_tiered = view.is_tiering_enabled && asks_for_tiering(current);
    if !asks_for_tiering(new) {
        return require(
            !was_tiered || topic.boolean("remote.log.delete.on.disable"),
            || {
                "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and turn \
             to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote \
             storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                .to_owned()
            },
        );
    }
    let is_left_by_kafka =
        !was_tiered && current.get(REMOTE_STORAGE_ENABLE) == new.get(REMOTE_STORAGE_ENABLE);
    if is_left_by_kafka {
        return Ok(());
    }
    require(view.has_bucket, || {
        format!(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage. \
             Set {REMOTE_URL} on all brokers."
        )
    })?;
    require(!is_compacted(&topic), || {
        "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.".to_owned()
    })?;
    for [whole, local, lag] in LIMITS {
        let [whole, local, lag] = [whole, local, lag].map(|name| Setting::read(&topic, name));
        local.within(whole)?;
        let is_as_whole_log = local.value == AS_WHOLE_LOG || local.value == whole.value;
        require(
            is_as_whole_log || !topic.boolean("remote.log.copy.disable"),
            || {
                format!(
                    "When `remote.log.copy.disable` is set to true, the `{}` and `{}` must be set to the identical value because \
                 there will be no more logs copied to the remote storage.",
                    local.name, whole.name
                )
            },
        )?;
        lag.within_local(local, whole)?;
    }
    Ok(())
}

/// The local limits of a broker must be within its limits for the whole log, and its lags within the local limits.
pub(super) fn broker_defaults(topic: &Reader<'_>) -> Result<(), ConfigError> {
    for (of_topic, of_broker) in LIMITS.into_iter().zip(BROKER_LIMITS).rev() {
        let [whole, local, lag] = broker_limits(topic, of_topic, of_broker);
        local.within(whole)?;
        lag.within_local(local, whole)?;
    }
    Ok(())
}

/// Removes the invalid lags from the settings that a broker starts with, and returns their errors. Earlier releases ignored these
/// properties, and their files must keep working.
pub(super) fn remove_invalid_lags(file: &mut Overrides) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    for (of_topic, of_broker) in LIMITS.into_iter().zip(BROKER_LIMITS) {
        let name = of_broker[2];
        let Some(value) = file.get(name) else {
            continue;
        };
        let error = table::known(Owner::Broker, name).parse(value).err().or_else(|| {
            let topic = Reader::broker(Layers::started_with(file)).topic_defaults();
            let [whole, local, lag] = broker_limits(&topic, of_topic, of_broker);
            lag.within_local(local, whole).err()
        });
        if let Some(error) = error {
            file.remove(name);
            errors.push(error);
        }
    }
    errors
}

fn broker_limits(
    topic: &Reader<'_>,
    of_topic: [&'static str; 3],
    of_broker: [&'static str; 3],
) -> [Setting; 3] {
    [0, 1, 2].map(|index| Setting {
        name: of_broker[index],
        ..Setting::read(topic, of_topic[index])
    })
}

/// Whether [`broker_defaults`] depends on the property.
pub(super) fn is_broker_limit(name: &str) -> bool {
    name.starts_with("log.retention.") || BROKER_LIMITS.as_flattened().contains(&name)
}

/// The property names the topic's folder. With another folder or none, the topic would lose its remote records.
pub(super) fn restored_is_unchanged(current: &Overrides, new: &Overrides) -> Result<(), ConfigError> {
    require(current.get(RESTORED) == new.get(RESTORED), || {
        format!("{RESTORED} cannot be changed: ringlog topic restore sets it when it creates the topic.")
    })
}

/// Only the deletion of a topic may order that a folder is emptied. An operator may cancel the order.
pub(super) fn orders_no_deletion(changed: &[(&str, &str)]) -> Result<(), ConfigError> {
    let orders = changed.iter().any(|(name, _)| name.starts_with(DELETING_PREFIX));
    require(!orders, || {
        format!("{DELETING_PREFIX}* cannot be set: the deletion of a topic sets it.")
    })
}

/// Whether an override stays although AlterConfigs omits it. Tools that replace all overrides do not know these.
pub(super) fn outlives_replacement(name: &str) -> bool {
    name == RESTORED || name.starts_with(DELETING_PREFIX)
}

#[derive(Clone, Copy)]
struct Setting {
    name: &'static str,
    value: i64,
}

impl Setting {
    fn read(topic: &Reader<'_>, name: &'static str) -> Setting {
        let value = topic.integer(name).unwrap_or(-1);
        Setting { name, value }
    }

    /// Checks a local limit against that of the whole log.
    fn within(self, whole: Setting) -> Result<(), ConfigError> {
        let Setting { name, value } = whole;
        match self.value {
            _ if value < 0 => Ok(()),
            -1 => Err(self.invalid(format!("Value must not be -1 as {name} value is set as {value}."))),
            local if local > value => Err(self.invalid(format!(
                "Value must not be more than {name} property value: {value}"
            ))),
            _ => Ok(()),
        }
    }

    /// Checks a lag. A segment stays on the disk until its upload, so a longer lag would break the local limit.
    fn within_local(self, local: Setting, whole: Setting) -> Result<(), ConfigError> {
        let limit = if local.value == AS_WHOLE_LOG {
            whole.value
        } else {
            local.value
        };
        if limit >= 0 && self.value > limit {
            let name = local.name;
            return Err(self.invalid(format!("Value must not exceed {name} (effective value: {limit})")));
        }
        Ok(())
    }

    fn invalid(self, reason: String) -> ConfigError {
        let Setting { name, value } = self;
        ConfigError::Conflict(format!(
            "Invalid value {value} for configuration {name}: {reason}"
        ))
    }
}

#[cfg(test)]
mod tests;
