//! The metrics that one client has to send: the union of its subscriptions.

use std::collections::BTreeSet;
use std::time::Duration;

use config::MetricsSubscription;
use engine::batch::crc;
use uuid::Uuid;

/// The prefix that stands for all metrics.
const ALL: &str = "*";
/// Kafka's interval for a client without subscriptions, and the longest one for the others.
const INTERVAL_MS_MAX: u32 = 300_000;

#[derive(Clone, Debug)]
pub struct Wanted {
    /// Changes with the prefixes and the interval. All brokers compute the same one, so a client can push to any of them.
    pub subscription_id: i32,
    pub prefixes: BTreeSet<String>,
    pub interval: Duration,
}

impl Wanted {
    pub fn of<'a>(instance: Uuid, subscriptions: impl Iterator<Item = &'a MetricsSubscription>) -> Wanted {
        let mut prefixes = BTreeSet::new();
        let mut interval_ms = INTERVAL_MS_MAX;
        let add = |subscription: &MetricsSubscription| {
            prefixes.extend(subscription.prefixes.iter().cloned());
            interval_ms = interval_ms.min(subscription.interval_ms);
        };
        subscriptions.for_each(add);
        if prefixes.contains(ALL) {
            prefixes.retain(|prefix| prefix == ALL);
        }
        let mut identity = format!("{instance} {interval_ms}");
        identity.extend(prefixes.iter().flat_map(|prefix| [",", prefix.as_str()]));
        Wanted {
            subscription_id: crc::crc32c(identity.as_bytes()).cast_signed(),
            prefixes,
            interval: Duration::from_millis(interval_ms.into()),
        }
    }

    pub fn includes(&self, metric: &str) -> bool {
        let mut prefixes = self.prefixes.iter();
        prefixes.any(|prefix| prefix == ALL || metric.starts_with(prefix.as_str()))
    }
}
