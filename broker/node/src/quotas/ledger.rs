//! The sums of all shards, as one shard knows them.
//!
//! Each account has an owner among the shards. A shard counts what its clients use, and reports it to the owner
//! after 100 ms, or after 100 ms' worth of the quota. The owner answers with the sum of all shards. So a shard
//! decides with numbers that miss little of what the others have counted, and most requests need no message.

use std::time::Duration;

use metadata::client_quota::{Accounts, ClientEntity, QuotaKey, Rate, Usage};
use reactor::Instant;

/// A quota that clients use up together.
pub type Account = (QuotaKey, ClientEntity);

/// Accounts of a shard with usage in the last seconds. A guess.
const ACCOUNTS_MAX: usize = 10_000;
/// The longest time, and the share of a second's quota, for which a shard does not ask the owner.
const REPORT_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Ledger {
    used: Accounts<Account, Used>,
    /// The sums of all shards for the accounts that this shard owns.
    sums: Accounts<Account, Rate>,
}

#[derive(Debug, Default)]
struct Used {
    /// Usage by all shards, as far as this one knows.
    known: Rate,
    /// Usage by clients of this shard since its last report.
    unreported: Rate,
    reported_at: Instant,
}

impl Used {
    fn total(&self) -> Rate {
        let mut total = self.known.clone();
        total.merge(&self.unreported);
        total
    }
}

impl Usage for Used {
    fn weight(&self, now: Instant) -> f64 {
        self.total().weight(now)
    }
}

impl Default for Ledger {
    fn default() -> Self {
        Ledger {
            used: Accounts::new(ACCOUNTS_MAX),
            sums: Accounts::new(ACCOUNTS_MAX),
        }
    }
}

impl Ledger {
    /// Counts what a client has used. Returns a report for the account's owner if it is due. The caller sends it,
    /// and passes the answer to [`Ledger::learn`]. A report is also due while another one is under way, so that its connection waits
    /// for the sum as well.
    pub fn record(
        &mut self,
        now: Instant,
        account: &Account,
        limit: f64,
        change: impl FnOnce(&mut Rate),
    ) -> Option<Rate> {
        let used = self.used.open(now, account);
        change(&mut used.unreported);
        let is_due = now.saturating_since(used.reported_at) >= REPORT_EVERY
            || used.unreported.sum(now).abs() >= limit * REPORT_EVERY.as_secs_f64();
        if !is_due {
            return None;
        }
        let report = std::mem::take(&mut used.unreported);
        used.known.merge(&report);
        used.reported_at = now;
        Some(report)
    }

    /// As the owner: adds a shard's report to the sum of all shards, and returns the sum.
    pub fn collect(&mut self, now: Instant, account: &Account, report: &Rate) -> Rate {
        let sum = self.sums.open(now, account);
        sum.merge(report);
        sum.clone()
    }

    /// The owner has answered with the sum of all shards.
    pub fn learn(&mut self, account: &Account, sum: Rate) {
        if let Some(used) = self.used.get_mut(account) {
            used.known = sum;
        }
    }

    /// The usage of the account's clients on all shards.
    pub fn used(&self, account: &Account) -> Rate {
        self.used.get(account).map(Used::total).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const LIMIT: f64 = 10e6;
    const SHARDS: usize = 4;

    fn account() -> Account {
        let entity = ClientEntity {
            user: None,
            client_id: Some(Arc::from("app")),
        };
        (QuotaKey::ProducerByteRate, entity)
    }

    /// Counts on one shard and exchanges the sums with the owner, which is shard 0.
    fn record(shards: &mut [Ledger], shard: usize, now: Instant, bytes: f64) -> Duration {
        let account = account();
        if let Some(report) = shards[shard].record(now, &account, LIMIT, |used| used.record(now, bytes)) {
            let sum = shards[0].collect(now, &account, &report);
            shards[shard].learn(&account, sum);
        }
        shards[shard].used(&account).delay(now, LIMIT)
    }

    /// Breaks in production: a client gets its quota once per core, or much less than its quota.
    #[test]
    fn twenty_connections_on_all_shards_share_one_quota() {
        for request_bytes in [4_000.0, 16_000.0, 100_000.0] {
            let mut shards: Vec<Ledger> = (0..SHARDS).map(|_| Ledger::default()).collect();
            let began = Instant::default() + Duration::from_millis(123_456);
            // A client that always sends uses up the window at once, and again when it has passed: after 11 s.
            let (steady, end) = (
                began + Duration::from_secs(11),
                began + Duration::from_secs(21 * 11),
            );
            // each connection sends its next request at this time
            let mut next = [began; 20];
            let mut sent = 0.0;
            while let Some((connection, now)) = next.iter().copied().enumerate().min_by_key(|(_, at)| *at)
                && now < end
            {
                let delay = record(&mut shards, connection % SHARDS, now, request_bytes);
                next[connection] = now + delay.max(Duration::from_micros(500));
                sent += if now >= steady { request_bytes } else { 0.0 };
            }
            let rate = sent / end.saturating_since(steady).as_secs_f64();
            assert!((rate / LIMIT - 1.0).abs() < 0.1, "{request_bytes}: {rate}");
        }
    }

    #[test]
    fn most_requests_need_no_message() {
        let now = Instant::default() + Duration::from_secs(100);
        let mut ledger = Ledger::default();
        let mut reports = 0;
        for _ in 0..1000 {
            if ledger
                .record(now, &account(), LIMIT, |used| used.record(now, 10_000.0))
                .is_some()
            {
                reports += 1;
                let sum = ledger.used(&account());
                ledger.learn(&account(), sum);
            }
        }
        assert_eq!(reports, 10);
        assert_eq!(ledger.used(&account()).sum(now), 10e6);
    }
}
