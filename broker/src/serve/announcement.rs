//! The line with which a broker says that it is ready.

use std::net::SocketAddr;
use std::time::Duration;

use config::{BrokerConfig, ConsoleMode};
use node::Node;

pub(super) fn announcement(
    node: &Node,
    probe: &reactor::Probe,
    shard_count: usize,
    took: Duration,
) -> String {
    let listeners = node.listeners.advertised();
    let mut listeners: Vec<String> = listeners.iter().map(|one| one.listener.to_string()).collect();
    if node.config.is_dedicated_controller() {
        listeners.push(format!("CONTROLLER://{}", node.config.control_endpoint()));
    }
    let reason = node.backend.reason(probe);
    tracing::info!(backend = %node.backend, reason, shards = shard_count, cluster = node.cluster_id, "serving");
    let directories: Vec<String> = node
        .log_dirs
        .iter()
        .map(|(_, dir)| match dir.is_online() {
            true => dir.path().display().to_string(),
            false => format!("{} (offline)", dir.path().display()),
        })
        .collect();
    let directories = directories.join(",");
    format!(
        "ringlog ready: node {} on {}, data in {}, {} shards on {} ({}), started in {} ms",
        node.id.0,
        listeners.join(","),
        directories,
        shard_count,
        node.backend,
        reason,
        took.as_millis(),
    )
}

/// The console's part of the ready line.
pub(super) fn console_port(config: &BrokerConfig, bound: Option<SocketAddr>) -> Option<String> {
    let tls = config.admin_security.tls.as_ref();
    let url = http_server::url(config.admin_listener.as_ref()?, bound?, tls);
    let has_console = cfg!(feature = "console") && config.console.mode != ConsoleMode::Off;
    has_console.then(|| format!("console at {url}/console/"))
}
