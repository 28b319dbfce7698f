//! Divides the process's descriptors between connections and logs.

use std::io;
use std::time::Duration;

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

/// Connections that this process accepts, even if `max.connections` is higher. The limit of open files allows
/// no more.
pub fn connections_max() -> u32 {
    let limit = reactor::file_use().map_or(ENOUGH, |used| used.limit);
    connections_within(limit)
}

fn connections_within(limit: u64) -> u32 {
    let kept = (limit / 2).min(KEPT_MAX);
    u32::try_from(limit - kept).unwrap_or(u32::MAX)
}

/// Raises the limit of open files as far as allowed. Logs a warning if it is still low.
pub fn raise_limit() {
    match reactor::raise_file_limit() {
        Ok(limit) if limit < ENOUGH => {
            let connections = connections_within(limit);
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
        assert_eq!(connections_within(512), 256);
        assert_eq!(connections_within(1024), 512);
        assert_eq!(connections_within(100_000), 67_232);
        assert_eq!(connections_within(1 << 20), (1 << 20) - 32_768);
        let used = |open, limit| is_short(&Ok(FileUse { open, limit }));
        assert!(!used(300, 512) && used(400, 512));
        assert!(!used(1_000_000, 1 << 20) && used(1_045_000, 1 << 20));
        assert!(is_short(&Err(io::Error::from_raw_os_error(24))));
        assert!(!is_short(&Err(io::ErrorKind::NotFound.into())));
    }
}
