//! The settings of the console in the browser.

use std::time::Duration;

use super::read::Reader;

/// `ringlog.console`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleMode {
    On,
    ReadOnly,
    Off,
}

#[derive(Clone, Debug)]
pub struct ConsoleSettings {
    pub mode: ConsoleMode,
    /// `ringlog.cluster.name`. Never blank.
    pub cluster_name: Option<String>,
    /// A cluster without authentication also admits browsers on other machines.
    pub is_open_to_remote: bool,
    /// Further names in the header `Host`. `*` stands for all.
    pub hosts: Vec<String>,
    pub session_idle: Duration,
    pub session_max: Duration,
}

impl ConsoleSettings {
    pub(super) fn read(broker: &Reader<'_>) -> ConsoleSettings {
        ConsoleSettings {
            mode: match broker.text("ringlog.console").as_deref() {
                Some("on") => ConsoleMode::On,
                Some("read-only") => ConsoleMode::ReadOnly,
                _ => ConsoleMode::Off,
            },
            cluster_name: broker
                .text("ringlog.cluster.name")
                .filter(|name| !name.trim().is_empty()),
            is_open_to_remote: broker.boolean("ringlog.console.remote.open"),
            hosts: broker.list("ringlog.console.hosts").unwrap_or_default(),
            session_idle: Duration::from_millis(broker.amount("ringlog.console.session.idle.ms")),
            session_max: Duration::from_millis(broker.amount("ringlog.console.session.max.ms")),
        }
    }
}
