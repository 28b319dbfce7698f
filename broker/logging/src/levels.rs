//! Which lines the log has: those that `RUST_LOG` selects, until an operator changes the level of a logger (KIP-412).

use std::sync::{Mutex, PoisonError};

use tracing::level_filters::LevelFilter;
use tracing_subscriber::{EnvFilter, Registry, reload};

use crate::log::END;

/// The logger whose level all others inherit.
pub const ROOT: &str = "root";

/// The filter of this process's log, once that has started.
static CURRENT: Mutex<Option<(Levels, reload::Handle<EnvFilter, Registry>)>> = Mutex::new(None);

#[derive(Debug, thiserror::Error)]
#[error("this process has no log of its own")]
pub struct NoLog;

/// Sets the level of a logger until the process ends. With `None`, the logger inherits its level.
pub fn set_level(logger: &str, level: Option<LevelFilter>) -> Result<(), NoLog> {
    let mut current = CURRENT.lock().unwrap_or_else(PoisonError::into_inner);
    let (levels, handle) = current.as_mut().ok_or(NoLog)?;
    levels.set(logger, level);
    handle.reload(levels.filter()).map_err(|_| NoLog)
}

/// Directives in the syntax of `RUST_LOG`.
pub(super) struct Levels(Vec<String>);

impl Levels {
    /// `chosen` is the value of `RUST_LOG`.
    pub(super) fn new(chosen: Option<&str>) -> Levels {
        let is_valid = |chosen: &&str| !chosen.is_empty() && EnvFilter::try_new(chosen).is_ok();
        let chosen = chosen.filter(is_valid).unwrap_or("info");
        Levels(chosen.split(',').flat_map(directives).collect())
    }

    pub(super) fn filter(&self) -> EnvFilter {
        EnvFilter::new(format!("{},{END}=error", self.0.join(",")))
    }

    /// The filter of this process, which [`set_level`] changes.
    pub(super) fn install(self) -> reload::Layer<EnvFilter, Registry> {
        let (filter, handle) = reload::Layer::new(self.filter());
        *CURRENT.lock().unwrap_or_else(PoisonError::into_inner) = Some((self, handle));
        filter
    }

    /// Modules within the logger keep a level of their own.
    fn set(&mut self, logger: &str, level: Option<LevelFilter>) {
        if logger == ROOT {
            self.0
                .retain(|directive| directive.trim().parse::<LevelFilter>().is_err());
            self.0.extend(level.map(|level| level.to_string()));
            return;
        }
        for target in directives(logger) {
            self.0
                .retain(|directive| directive.trim().split('=').next() != Some(target.as_str()));
            self.0.extend(level.map(|level| format!("{target}={level}")));
        }
    }
}

/// Translates one directive of `RUST_LOG` to today's crates. `control` means three of them, and a module of `ringlog` may be in any crate of
/// the broker.
fn directives(chosen: &str) -> Vec<String> {
    if let Some(module) = chosen.trim().strip_prefix("ringlog::") {
        let suffixes = ["", "_node", "_shard", "_services", "_api"];
        let in_each_crate = suffixes.map(|suffix| format!("ringlog{suffix}::{module}"));
        return in_each_crate
            .iter()
            .flat_map(|one| with_moved_modules(one))
            .collect();
    }
    if chosen.trim().starts_with("ringlog_") {
        return with_moved_modules(chosen.trim());
    }
    let Some(rest) = chosen.trim().strip_prefix("control") else {
        return vec![chosen.to_owned()];
    };
    if let Some(module) = rest.strip_prefix("::") {
        return vec![if module.starts_with("config") {
            module.to_owned()
        } else if module.starts_with("group") {
            format!("coordinator::{module}")
        } else {
            format!("metadata::{module}")
        }];
    }
    if rest.is_empty() || rest.starts_with(['=', '[']) {
        return ["config", "coordinator", "metadata"]
            .map(|target| format!("{target}{rest}"))
            .into();
    }
    vec![chosen.to_owned()]
}

/// The directive, and the same for each module that has left its target.
fn with_moved_modules(directive: &str) -> Vec<String> {
    let (target, rest) = directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
    let moved = MOVED_MODULES
        .iter()
        .filter_map(|(old, new)| match target.strip_prefix(old) {
            Some(inner) => Some(format!("{new}{inner}{rest}")),
            None => old.starts_with(target).then(|| format!("{new}{rest}")),
        });
    moved.chain([directive.to_owned()]).collect()
}

/// Modules that write to the log, with their names in 0.6.0 and today.
const MOVED_MODULES: &[(&str, &str)] = &[
    ("ringlog_api", "ringlog_admin_api"),
    ("ringlog_api", "ringlog_coordinator_api"),
    ("ringlog_api::dispatch", "ringlog_dispatch"),
    ("ringlog_node::access::first_user", "ringlog_security::first_user"),
    (
        "ringlog_node::client_metrics",
        "ringlog_admin_api::client_metrics",
    ),
    (
        "ringlog_node::cluster::control_channel",
        "ringlog_membership::control_channel",
    ),
    (
        "ringlog_node::cluster::quorum_wire",
        "ringlog_membership::quorum_wire",
    ),
    ("ringlog_node::http", "ringlog_http_server"),
    ("ringlog_node::issuers", "ringlog_security::issuers"),
    ("ringlog_node::tls", "ringlog_security::tls"),
];

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;
    use crate::fixtures::with_subscriber;

    /// Breaks in production: an operator raises a level to find a fault, and gets no lines, or cannot end them.
    #[test]
    fn a_logger_has_its_own_level_or_that_of_root() {
        let has_debug = |levels: &Levels| {
            let subscriber = tracing_subscriber::fmt().with_env_filter(levels.filter());
            with_subscriber(subscriber.finish(), || {
                [
                    tracing::enabled!(target: "coordinator::group", Level::DEBUG),
                    tracing::enabled!(target: "engine", Level::DEBUG),
                    tracing::enabled!(target: "net", Level::DEBUG),
                ]
            })
        };
        let mut levels = Levels::new(Some("warn,engine=debug"));
        for (logger, level, expected) in [
            ("control", Some(LevelFilter::DEBUG), [true, true, false]),
            ("engine", None, [true, false, false]),
            ("control", Some(LevelFilter::OFF), [false, false, false]),
            (ROOT, Some(LevelFilter::TRACE), [false, true, true]),
            ("control", None, [true, true, true]),
        ] {
            levels.set(logger, level);
            assert_eq!(has_debug(&levels), expected, "{logger} {level:?}");
        }
        assert_eq!(levels.0, ["trace"], "changes do not pile up");
    }

    /// Breaks in production: a `RUST_LOG` that was written for an earlier release selects nothing.
    #[test]
    fn the_logger_ringlog_covers_all_crates_of_the_broker() {
        let has_debug = |chosen: &str| {
            let subscriber = tracing_subscriber::fmt().with_env_filter(Levels::new(Some(chosen)).filter());
            with_subscriber(subscriber.finish(), || {
                [
                    tracing::enabled!(target: "ringlog_security::tls::listeners", Level::DEBUG),
                    tracing::enabled!(target: "ringlog_shard::replication::fetcher", Level::DEBUG),
                ]
            })
        };
        assert_eq!(has_debug("ringlog=debug"), [true, true]);
        for tls in [
            "ringlog::tls",
            "ringlog_node",
            "ringlog_node::tls::listeners",
            "ringlog_security",
        ] {
            assert_eq!(has_debug(&format!("{tls}=debug")), [true, false], "{tls}");
        }
        assert_eq!(has_debug("ringlog_node::cluster=debug"), [false, false]);
        assert_eq!(has_debug("ringlog::replication=debug"), [false, true]);
    }
}
