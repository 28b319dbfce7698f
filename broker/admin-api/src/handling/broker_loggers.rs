//! The broker's loggers and their levels (KIP-412): one per component, and `root` for the rest. `RUST_LOG` sets the levels
//! at the start. A change concerns only this process, so it needs no controller.

use std::collections::BTreeSet;

use api::handling::reply::text;
use api::request::Call;
use audit::Change;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use logging::ROOT;
use metadata::controller::{ApiError, IncrementalAlterConfigsResource, IncrementalOperation};
use shard::Shard;
use tracing::Level;
use tracing::level_filters::LevelFilter;
use types::ErrorCode;

/// `ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG`
const SOURCE: i8 = 6;
/// `ConfigType.STRING`
const STRING: i8 = 2;

/// Kafka's levels, and OFF. No line is FATAL but the error that ends the broker, and that is always logged.
const LEVELS: [(&str, LevelFilter); 7] = [
    ("TRACE", LevelFilter::TRACE),
    ("DEBUG", LevelFilter::DEBUG),
    ("INFO", LevelFilter::INFO),
    ("WARN", LevelFilter::WARN),
    ("ERROR", LevelFilter::ERROR),
    ("FATAL", LevelFilter::OFF),
    ("OFF", LevelFilter::OFF),
];

/// Kafka's name of the logger's level. A macro, because `tracing::enabled!` needs a constant target.
macro_rules! level {
    ($target:literal) => {
        if tracing::enabled!(target: $target, Level::TRACE) {
            "TRACE"
        } else if tracing::enabled!(target: $target, Level::DEBUG) {
            "DEBUG"
        } else if tracing::enabled!(target: $target, Level::INFO) {
            "INFO"
        } else if tracing::enabled!(target: $target, Level::WARN) {
            "WARN"
        } else if tracing::enabled!(target: $target, Level::ERROR) {
            "ERROR"
        } else {
            "OFF"
        }
    };
}

fn levels() -> [(&'static str, &'static str); 7] {
    [
        ("control", level!("metadata")),
        ("engine", level!("engine")),
        ("net", level!("net")),
        ("reactor", level!("reactor")),
        ("ringlog", level!("ringlog")),
        ("ringlog::audit", level!("ringlog::audit")),
        (ROOT, level!("root")),
    ]
}

/// The loggers of the broker with this id, which must be this broker. `names` selects some of them.
pub fn describe(
    shard: &Shard,
    broker: &str,
    names: Option<&[&str]>,
) -> Result<Vec<DescribeConfigsResourceResult>, (ErrorCode, String)> {
    check_broker(shard, broker).map_err(|message| (ErrorCode::InvalidRequest, message))?;
    let wanted = levels()
        .into_iter()
        .filter(|(name, _)| names.is_none_or(|names| names.contains(name)));
    let rows = wanted.map(|(name, level)| {
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(Some(text(level)))
            .with_config_source(SOURCE)
            .with_config_type(STRING)
    });
    Ok(rows.collect())
}

/// Makes all changes to the loggers of this broker, or none.
pub fn alter(
    shard: &Shard,
    call: &Call,
    resource: &IncrementalAlterConfigsResource,
    validate_only: bool,
) -> Result<(), ApiError> {
    check_broker(shard, &resource.name)
        .map_err(|message| ApiError::new(ErrorCode::InvalidRequest, message))?;
    let changes = changes(&resource.operations)?;
    if validate_only || changes.is_empty() {
        return Ok(());
    }
    let shown = changes.iter().map(|(logger, level)| match level {
        Some(level) => format!("{logger}={}", level.to_string().to_uppercase()),
        None => format!("{logger} back to its default"),
    });
    // First, so that the log tells who has silenced it.
    call.log(&Change::ConfigsChanged {
        kind: "broker_logger".to_owned(),
        name: resource.name.clone(),
        changes: shown.collect::<Vec<_>>().join(", "),
    });
    for (logger, level) in changes {
        logging::set_level(logger, level)
            .map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))?;
    }
    Ok(())
}

fn check_broker(shard: &Shard, broker: &str) -> Result<(), String> {
    let own = shard.node.id.0;
    match broker.parse() == Ok(own) {
        true => Ok(()),
        false => Err(format!(
            "Unexpected broker id, expected {own} but received '{broker}'"
        )),
    }
}

/// The new level of each logger. `None`: it inherits one.
fn changes(operations: &[IncrementalOperation]) -> Result<Vec<(&str, Option<LevelFilter>)>, ApiError> {
    let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let (loggers, mut seen) = (levels().map(|(logger, _)| logger), BTreeSet::new());
    let mut changes = Vec::new();
    for operation in operations {
        let logger = operation.name.as_str();
        if !loggers.contains(&logger) {
            let message = format!(
                "Logger {logger} does not exist; this broker has {}",
                loggers.join(", ")
            );
            return Err(ApiError::new(ErrorCode::InvalidConfig, message));
        }
        if !seen.insert(logger) {
            return invalid("The request names a logger twice");
        }
        let level = match config::Change::from_code(operation.operation, operation.value.as_deref()) {
            Some(config::Change::Set(Some(level))) => Some(level_named(level)?),
            Some(config::Change::Set(None)) => return invalid("A log level must not be null"),
            Some(config::Change::Delete) if logger == ROOT => {
                return invalid("The level of the root logger cannot be removed");
            }
            Some(config::Change::Delete) => None,
            Some(config::Change::Append(_) | config::Change::Subtract(_)) | None => {
                return invalid("A log level can only be set or deleted");
            }
        };
        changes.push((logger, level));
    }
    Ok(changes)
}

fn level_named(name: &str) -> Result<LevelFilter, ApiError> {
    let found = LEVELS.iter().find(|(known, _)| *known == name);
    found.map(|(_, level)| *level).ok_or_else(|| {
        let known = LEVELS.map(|(known, _)| known).join(", ");
        ApiError::new(
            ErrorCode::InvalidConfig,
            format!("Invalid log level '{name}': expected one of {known}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use logging::fixtures::with_subscriber;
    use tracing_subscriber::EnvFilter;

    use super::*;

    /// Breaks in production: an operator who misses log lines reads that they are enabled.
    #[test]
    fn levels_match_the_filter() {
        let shown = |filter: &str| {
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(EnvFilter::new(filter))
                .finish();
            with_subscriber(subscriber, || levels().map(|(_, level)| level))
        };
        assert_eq!(shown("info"), ["INFO"; 7]);
        assert_eq!(
            shown("warn,engine=debug,net=off"),
            ["WARN", "DEBUG", "OFF", "WARN", "WARN", "WARN", "WARN"]
        );
    }

    /// Breaks in production: Kafka's tools report success for a misspelt logger, or the wrong exception.
    #[test]
    fn changes_get_kafkas_errors() {
        let check = |operations: &[(i8, &str, Option<&str>)]| {
            let operations = operations
                .iter()
                .map(|(operation, name, value)| IncrementalOperation {
                    name: (*name).to_owned(),
                    operation: *operation,
                    value: value.map(str::to_owned),
                });
            let operations: Vec<_> = operations.collect();
            let changes = changes(&operations).map_err(|error| error.code)?;
            Ok::<Vec<_>, ErrorCode>(changes.into_iter().map(|(_, level)| level).collect())
        };
        let (set, unset) = ((0, ROOT, Some("DEBUG")), (1, "net", None));
        assert_eq!(check(&[set, unset]), Ok(vec![Some(LevelFilter::DEBUG), None]));
        for (wrong, code) in [
            ((0, "kafka.log", Some("INFO")), ErrorCode::InvalidConfig),
            ((0, "engine", Some("LOUD")), ErrorCode::InvalidConfig),
            ((0, "engine", None), ErrorCode::InvalidRequest),
            ((1, ROOT, None), ErrorCode::InvalidRequest),
            ((2, "engine", Some("INFO")), ErrorCode::InvalidRequest),
            (unset, ErrorCode::InvalidRequest),
        ] {
            assert_eq!(check(&[unset, wrong]), Err(code), "{wrong:?}");
        }
    }
}
