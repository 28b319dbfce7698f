//! Divides the process's descriptors between connections and logs.

use std::io;
use std::time::Duration;

use config::BrokerConfig;
use reactor::FileUse;

/// Descriptors reserved for the logs: half, but at most this many. A guess: ten thousand partitions in use,
/// and some readers of old segments.
const KEPT_MAX: u64 = 32_768;

/// With a lower limit, a warning is logged: a client with a leak, or a few hundred partitions, can exhaust
/// it.
const ENOUGH: u64 = 16_384;

/// Interval of counting if the limit is low: clients that use many partitions at once open some thousand
/// files per second.
const CHECK_OFTEN: Duration = Duration::from_millis(20);
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The most connections that an HTTP port serves, however high the limit is.
const HTTP_CONNECTIONS_MAX: u64 = 1024;

/// Kafka connections that this process accepts, even if `max.connections` is higher. The limit of open files allows no more.
pub fn connections_max(config: &BrokerConfig) -> u32 {
    let http_port_count = u64::from(config.admin_listener.is_some()) + u64::from(config.registry.is_some());
    connections_within(limit(), http_port_count)
}

/// Connections of one HTTP port. They count as connections of clients, so that they take no descriptor of the logs.
pub fn http_connections_max() -> usize {
    http_connections_within(limit()) as usize
}

fn limit() -> u64 {
    reactor::file_use().map_or(ENOUGH, |used| used.limit)
}

fn connections_within(limit: u64, http_port_count: u64) -> u32 {
    let kept = (limit / 2).min(KEPT_MAX) + http_port_count * http_connections_within(limit);
    u32::try_from(limit - kept).unwrap_or(u32::MAX)
}

fn http_connections_within(limit: u64) -> u64 {
    (limit / 16).min(HTTP_CONNECTIONS_MAX)
}

/// Raises the limit of open files as far as allowed. Logs a warning if it is still low.
pub fn raise_limit(config: &BrokerConfig) {
    match reactor::raise_file_limit() {
        Ok(limit) if limit < ENOUGH => {
            let connections = connections_max(config);
            tracing::warn!(
                limit,
                connections,
                "the limit of open files is low: new clients and partitions may have to wait; raise the hard limit to \
                 100000 or more (systemd: LimitNOFILE=, Docker: --ulimit nofile=, a shell: ulimit -Hn)"
            );
        }
        Ok(_) => {}
        Err(error) => tracing::warn!(%error, "cannot raise the limit of open files"),
    }
}

/// Interval of checking whether descriptors are short.
pub fn check_every() -> Duration {
    match reactor::file_use() {
        Ok(used) if used.limit < ENOUGH => CHECK_OFTEN,
        _ => CHECK_EVERY,
    }
}

/// Counts the descriptors periodically. Reports whether few are left.
pub async fn watch(report: impl Fn(bool)) {
    let every = check_every();
    loop {
        let used = reactor::background(reactor::file_use).await;
        report(is_short(&used));
        reactor::sleep(every).await;
    }
}

fn is_short(used: &io::Result<FileUse>) -> bool {
    match used {
        Ok(used) => used.limit.saturating_sub(used.open) < (used.limit / 4).min(KEPT_MAX / 4),
        Err(error) => error.kind() != io::ErrorKind::NotFound, // counting needs one; unknown without /proc
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: idle connections of one client keep every partition from opening.
    #[test]
    fn logs_have_reserved_descriptors() {
        assert_eq!(connections_within(512, 0), 256);
        assert_eq!(
            connections_within(1024, 2),
            512 - 2 * http_connections_within(1024) as u32
        );
        assert_eq!(connections_within(100_000, 1), 66_208);
        assert_eq!(connections_within(1 << 20, 0), (1 << 20) - 32_768);
        let used = |open, limit| is_short(&Ok(FileUse { open, limit }));
        assert!(!used(300, 512) && used(400, 512));
        assert!(!used(1_000_000, 1 << 20) && used(1_045_000, 1 << 20));
        assert!(is_short(&Err(io::Error::from_raw_os_error(24))));
        assert!(!is_short(&Err(io::ErrorKind::NotFound.into())));
    }
}
