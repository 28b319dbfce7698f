//! The configs in which the controller keeps the state of mirrors, the balancer and deleted topics, and the store's history.
//! They configure nothing.

use super::alter::Resource;
use super::balance::BALANCE_STATE_PREFIX;
use super::error::ConfigError;
use super::layers::Overrides;
use super::mirror::{MIRROR, MIRROR_STATE_PREFIX};
use super::mirror_rules::is_mirror_state;
use super::remote_rules::KEPT_PREFIX;
use super::replica_counts::WANTED_REPLICAS;

/// Names the stores of the last move.
pub const STORE_MOVED: &str = "ringlog.store.moved";
/// Lists the points at which a quorum may have continued from a backup.
pub const STORE_STARTS: &str = "ringlog.store.starts";

/// Whether only the controller writes the config. It is valid only in this cluster, so no backup or copy takes it along.
pub fn is_controller_state(config_name: &str) -> bool {
    is_mirror_state(config_name)
        || config_name.starts_with(BALANCE_STATE_PREFIX)
        || config_name.starts_with(KEPT_PREFIX)
        || config_name == STORE_MOVED
        || config_name == STORE_STARTS
        || config_name == WANTED_REPLICAS
}

/// Only a new topic may name the number. Otherwise the right to alter a topic's configs would include that to reassign it.
pub(super) fn wanted_replicas_are_unchanged(current: &Overrides, new: &Overrides) -> Result<(), ConfigError> {
    match current.get(WANTED_REPLICAS) == new.get(WANTED_REPLICAS) {
        true => Ok(()),
        false => Err(ConfigError::Conflict(format!(
            "{WANTED_REPLICAS} cannot be changed: use ringlog reassign --replication-factor."
        ))),
    }
}

/// Without its mark a mirror would take writes, and a link makes the brokers connect to its address. A decommission that a user
/// writes would skip all checks.
pub(super) fn is_unchanged(
    resource: Resource,
    current: &Overrides,
    new: &Overrides,
) -> Result<(), ConfigError> {
    let mut names = current.keys().chain(new.keys());
    let changed = names.find_map(|name| {
        let writers = writers(resource, name)?;
        (current.get(name) != new.get(name)).then_some((name, writers))
    });
    match changed {
        Some((name, writers)) => Err(ConfigError::Conflict(format!(
            "{name} cannot be set or removed: only {writers} change it."
        ))),
        None => Ok(()),
    }
}

/// `None` for a config that users may change.
fn writers(resource: Resource, name: &str) -> Option<&'static str> {
    const OF_MIRRORS: &str = "the ringlog mirror commands";
    match resource {
        Resource::Topic => (name == MIRROR).then_some(OF_MIRRORS),
        Resource::Broker | Resource::BrokerDefault if name.starts_with(BALANCE_STATE_PREFIX) => {
            Some("the balancer and ringlog cluster decommission")
        }
        Resource::Broker | Resource::BrokerDefault if name.starts_with(KEPT_PREFIX) => {
            Some("the deletion, the restore and the purge of a topic")
        }
        Resource::Broker | Resource::BrokerDefault if name == STORE_MOVED => {
            Some("moves of the metadata store")
        }
        Resource::Broker | Resource::BrokerDefault if name == STORE_STARTS => Some("the controllers"),
        Resource::Broker | Resource::BrokerDefault => {
            name.starts_with(MIRROR_STATE_PREFIX).then_some(OF_MIRRORS)
        }
        Resource::Group | Resource::ClientMetrics => None,
    }
}
