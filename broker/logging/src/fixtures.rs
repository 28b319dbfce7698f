//! Subscribers for unit tests, which share one process.

use std::sync::LazyLock;

use tracing::level_filters::LevelFilter;
use tracing::{Dispatch, Subscriber};
use tracing_subscriber::layer::SubscriberExt;

/// Runs `test` with a subscriber for this thread. Tests use it in place of `tracing::subscriber::with_default`.
///
/// tracing caches for the whole process whether a callsite is enabled. While only one subscriber exists, it asks the subscriber of the
/// thread that reaches the callsite first. Another test's thread has none, and would disable the callsite for this test, too. With two
/// or more subscribers, tracing asks them all, so a silent one stays for the life of the process.
pub fn with_subscriber<T>(subscriber: impl Subscriber + Send + Sync, test: impl FnOnce() -> T) -> T {
    static SILENT: LazyLock<Dispatch> =
        LazyLock::new(|| Dispatch::new(tracing_subscriber::registry().with(LevelFilter::OFF)));
    LazyLock::force(&SILENT);
    tracing::subscriber::with_default(subscriber, test)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks otherwise: tests of log levels fail now and then on a machine with many cores.
    #[test]
    fn a_thread_without_a_subscriber_disables_no_callsite() {
        let is_enabled = || tracing::enabled!(tracing::Level::INFO);
        with_subscriber(tracing_subscriber::fmt().finish(), || {
            assert!(!std::thread::spawn(is_enabled).join().unwrap());
            assert!(is_enabled());
        });
    }
}
