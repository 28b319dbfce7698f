//! `process.roles`, and what a dedicated controller does without.

use super::broker::BrokerConfig;
use super::console::ConsoleMode;
use super::error::ConfigError;
use super::read::Reader;
use super::rules;
use super::settings::Settings;

const ROLES: &str = "process.roles";
/// Kafka's `controller.properties` and `broker.properties` run on one machine, so they need different admin ports.
const CONTROLLER_ADMIN_LISTENER: &str = "127.0.0.1:9645";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Roles {
    Combined,
    Broker,
    /// A dedicated controller: it has no listener for clients, and no partitions.
    Controller,
}

impl Roles {
    pub(super) fn of(broker: &Reader<'_>) -> Roles {
        let roles = broker.list(ROLES).unwrap_or_default();
        let has = |name: &str| roles.iter().any(|role| role == name);
        match (has("broker"), has("controller")) {
            (true, true) => Roles::Combined,
            (false, true) => Roles::Controller,
            (_, false) => Roles::Broker,
        }
    }
}

pub(super) fn check(broker: &Reader<'_>) -> Result<(), ConfigError> {
    rules::require(!broker.list(ROLES).unwrap_or_default().is_empty(), || {
        format!("{ROLES} must contain broker, controller or both.")
    })?;
    if Roles::of(broker) != Roles::Controller || !broker.is_set("listeners") {
        return Ok(());
    }
    let (names, listeners) = (
        rules::controller_names(broker),
        rules::parsed(broker, "listeners")?,
    );
    rules::require(
        listeners.iter().all(|listener| names.contains(&listener.name)),
        || format!("With {ROLES}=controller, listeners may only have those of controller.listener.names."),
    )
}

impl Settings {
    pub(super) fn add_controller_defaults(&mut self) {
        self.add_default("ringlog.admin.listener", CONTROLLER_ADMIN_LISTENER);
    }
}

impl BrokerConfig {
    pub fn is_dedicated_controller(&self) -> bool {
        self.roles == Roles::Controller
    }

    /// Switches off what serves clients. The console takes its authentication from the listeners, so it would admit everybody.
    pub(super) fn remove_client_services(&mut self) {
        self.console.mode = ConsoleMode::Off;
        self.has_watchdog = false;
        self.registry = None;
    }
}
