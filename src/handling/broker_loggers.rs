//! The broker's loggers and their levels for DescribeConfigs (KIP-412): one per component, and `root` for the
//! rest. `RUST_LOG` sets the levels at the start.

use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use tracing::Level;
use types::ErrorCode;

use super::reply::text;
use crate::shard::Shard;

/// `ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG`
const SOURCE: i8 = 6;
/// `ConfigType.STRING`
const STRING: i8 = 2;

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

fn levels() -> [(&'static str, &'static str); 6] {
    [
        ("control", level!("metadata")),
        ("engine", level!("engine")),
        ("net", level!("net")),
        ("reactor", level!("reactor")),
        ("ringlog", level!("ringlog")),
        ("root", level!("root")),
    ]
}

/// The loggers of the broker with this id, which must be this broker. `names` selects some of them.
pub fn describe(
    shard: &Shard,
    broker: &str,
    names: Option<&[&str]>,
) -> Result<Vec<DescribeConfigsResourceResult>, (ErrorCode, String)> {
    let own = shard.node.id.0;
    if broker.parse() != Ok(own) {
        let message = format!("Unexpected broker id, expected {own} but received '{broker}'");
        return Err((ErrorCode::InvalidRequest, message));
    }
    let wanted = levels()
        .into_iter()
        .filter(|(name, _)| names.is_none_or(|names| names.contains(name)));
    let rows = wanted.map(|(name, level)| {
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(Some(text(level)))
            .with_read_only(true)
            .with_config_source(SOURCE)
            .with_config_type(STRING)
    });
    Ok(rows.collect())
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::EnvFilter;

    use super::levels;

    /// Breaks in production: an operator who misses log lines reads that they are enabled.
    #[test]
    fn levels_match_the_filter() {
        let shown = |filter: &str| {
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(EnvFilter::new(filter))
                .finish();
            tracing::subscriber::with_default(subscriber, || levels().map(|(_, level)| level))
        };
        assert_eq!(shown("info"), ["INFO"; 6]);
        assert_eq!(
            shown("warn,engine=debug,net=off"),
            ["WARN", "DEBUG", "OFF", "WARN", "WARN", "WARN"]
        );
    }
}
