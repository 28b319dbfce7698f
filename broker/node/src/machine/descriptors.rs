//! Divides the process's descriptors between connections and logs.

use std::io;
use std::time::Duration;

use config::BrokerConfig;
use reactor::FileUse;

use crate::machine::http_limits::HttpLimits;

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

/// Kafka connections that this process accepts, even if `max.connections` is higher. The limit of open files allows no more.
pub fn connections_max(config: &BrokerConfig) -> u32 {
    let admin = config.admin_listener.is_some().then_some(HttpLimits::ADMIN);
    let registry = config.registry.is_some().then_some(HttpLimits::REGISTRY);
    connections_within(limit(), admin.into_iter().chain(registry))
}

/// The connection slots that an HTTP port gets. They count as connections of clients, so that they take no descriptor of the logs.
pub fn http_limits(wanted: HttpLimits) -> HttpLimits {
    http_limits_within(limit(), wanted)
}

fn limit() -> u64 {
    reactor::file_use().map_or(ENOUGH, |used| used.limit)
}

fn connections_within(limit: u64, http_ports: impl IntoIterator<Item = HttpLimits>) -> u32 {
    let slot_count = |wanted| http_limits_within(limit, wanted).connection_count() as u64;
    let kept = (limit / 2).min(KEPT_MAX) + http_ports.into_iter().map(slot_count).sum::<u64>();
    u32::try_from(limit.saturating_sub(kept)).unwrap_or(u32::MAX)
}

fn http_limits_within(limit: u64, wanted: HttpLimits) -> HttpLimits {
    wanted.within(usize::try_from(limit / 16).unwrap_or(usize::MAX))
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
        let both = [HttpLimits::ADMIN, HttpLimits::REGISTRY];
        assert_eq!(connections_within(512, []), 256);
        assert_eq!(connections_within(1024, both), 512 - 63 - 64);
        assert_eq!(connections_within(100_000, [HttpLimits::ADMIN]), 67_232 - 320);
        assert_eq!(connections_within(100_000, both), 67_232 - 320 - 1024);
        assert_eq!(connections_within(1 << 20, []), (1 << 20) - 32_768);
        let used = |open, limit| is_short(&Ok(FileUse { open, limit }));
        assert!(!used(300, 512) && used(400, 512));
        assert!(!used(1_000_000, 1 << 20) && used(1_045_000, 1 << 20));
        assert!(is_short(&Err(io::Error::from_raw_os_error(24))));
        assert!(!is_short(&Err(io::ErrorKind::NotFound.into())));
    }
}
