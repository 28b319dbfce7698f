//! Counts how long clients were throttled.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use reactor::Instant;

use super::Account;
use crate::metrics::Snapshot;

/// Entities with a metric of their own. Clients choose their ids, and a monitoring system keeps each of them.
const ENTITIES_MAX: usize = 1_000;

/// A throttled client is not delayed at each request. It counts as throttled for so long after a delay has ended.
const LINGER: Duration = Duration::from_secs(10);

/// Throttle times by quota and entity, since the start.
#[derive(Debug, Default)]
pub struct ThrottledEntities(RefCell<BTreeMap<Account, Delays>>);

#[derive(Clone, Copy, Debug, Default)]
pub struct Delays {
    /// The waits of all connections. Delays that overlap on one connection count once.
    pub total: Duration,
    /// The last delay that a client was told.
    pub last: Duration,
    last_began: Option<Instant>,
}

impl ThrottledEntities {
    /// Notes a delay, which has made its connection's wait longer by `added_wait`. Further entities than `ENTITIES_MAX` count as
    /// one, without a name.
    pub fn add(&self, now: Instant, account: &Account, delay: Duration, added_wait: Duration) {
        let mut times = self.0.borrow_mut();
        let is_full = times.len() >= ENTITIES_MAX;
        let delays = match times.get_mut(account) {
            Some(delays) => delays,
            None => {
                let mut account = account.clone();
                if is_full {
                    (account.1.user, account.1.client_id) = (None, None);
                }
                times.entry(account).or_default()
            }
        };
        delays.total += added_wait;
        (delays.last, delays.last_began) = (delay, Some(now));
    }

    /// The entities that are throttled now.
    pub fn recent(&self, now: Instant) -> Vec<(Account, Delays)> {
        let is_recent = |delays: &Delays| {
            let age = delays.last_began.map(|began| now.saturating_since(began));
            age.is_some_and(|age| age.saturating_sub(delays.last) < LINGER)
        };
        let times = self.0.borrow();
        let recent = times.iter().filter(|(_, delays)| is_recent(delays));
        recent
            .map(|(account, delays)| (account.clone(), *delays))
            .collect()
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for ((key, entity), delays) in &*self.0.borrow() {
            out.seconds(
                "client_throttle_seconds",
                "Time for which quotas hold back connections, by quota and entity.",
                &[
                    ("quota", key.name()),
                    ("user", entity.user.as_deref().unwrap_or_default()),
                    ("client_id", entity.client_id.as_deref().unwrap_or_default()),
                ],
                delays.total,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::client_quota::{ClientEntity, QuotaKey};

    use super::*;

    /// Breaks in production: a client that connects with ever new ids fills the monitoring system.
    #[test]
    fn the_number_of_entities_is_bounded() {
        let throttled = ThrottledEntities::default();
        for id in 0..3 * ENTITIES_MAX {
            let entity = ClientEntity {
                user: None,
                client_id: Some(id.to_string().into()),
            };
            throttled.add(
                Instant::from_nanos(0),
                &(QuotaKey::ProducerByteRate, entity),
                Duration::from_secs(2),
                Duration::from_secs(1),
            );
        }
        let times = throttled.0.borrow();
        assert_eq!(times.len(), ENTITIES_MAX + 1);
        assert_eq!(
            times
                .values()
                .map(|delays| delays.total)
                .sum::<Duration>()
                .as_secs(),
            3 * ENTITIES_MAX as u64
        );
        let count_at = |second: u64| {
            throttled
                .recent(Instant::from_nanos(second * 1_000_000_000))
                .len()
        };
        assert_eq!((count_at(11), count_at(12)), (ENTITIES_MAX + 1, 0));
    }
}
