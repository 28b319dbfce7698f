//! The limit of a broker's downloads: `remote.log.manager.fetch.max.bytes.per.second` (KIP-956).

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use reactor::Instant;

/// A download may begin this much too early, so that late timers do not lower the rate.
const SLACK_SECONDS: f64 = 0.02;

/// Spaces the downloads of all shards. It is asked once for each download, and only while a limit is set.
#[derive(Debug, Default)]
pub struct FetchQuota(Mutex<Debt>);

/// In bytes and not in time, so that a new limit also applies to the downloads before it.
#[derive(Debug, Default)]
struct Debt {
    bytes: f64,
    at: Instant,
}

impl FetchQuota {
    /// Counts a download that begins now, or returns the time after which to ask again.
    pub(super) fn admit(&self, now: Instant, bytes: usize, bytes_per_second: u64) -> Result<(), Duration> {
        let rate = bytes_per_second.max(1) as f64;
        let mut debt = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        debt.bytes = (debt.bytes - now.saturating_since(debt.at).as_secs_f64() * rate).max(0.0);
        debt.at = debt.at.max(now);
        let seconds = debt.bytes / rate;
        if seconds > SLACK_SECONDS {
            return Err(Duration::from_secs_f64(seconds - SLACK_SECONDS / 2.0));
        }
        debt.bytes += bytes as f64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a replay takes the whole network, or gets much less than its quota.
    #[test]
    fn downloads_keep_the_rate() {
        let (quota, mut now) = (FetchQuota::default(), Instant::default());
        for _ in 0..101 {
            while let Err(wait) = quota.admit(now, 1_000_000, 10_000_000) {
                now += wait + Duration::from_millis(2);
            }
        }
        let took = now.saturating_since(Instant::default());
        assert!((9_900..10_100).contains(&took.as_millis()), "{took:?}");
    }

    /// Breaks in production: after a limit that was far too low, consumers wait for days.
    #[test]
    fn a_higher_limit_counts_at_once() {
        let (quota, start) = (FetchQuota::default(), Instant::default());
        assert_eq!(quota.admit(start, 1_000_000, 1), Ok(()));
        assert!(quota.admit(start + Duration::from_secs(1), 1, 1).is_err());
        assert_eq!(quota.admit(start + Duration::from_secs(2), 1, 1_000_000), Ok(()));
    }
}
