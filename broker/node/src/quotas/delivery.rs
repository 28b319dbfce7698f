//! Decides whether a consumer gets the records that were read for it. Pure: no clock.

use std::time::Duration;

use metadata::client_quota::Rate;
use reactor::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    Records,
    /// The records are more than the quota of a whole window. They never get fewer, so the client gets them now,
    /// and pays for them afterwards.
    Advance,
    /// The quota is used up: the client asks again later.
    Nothing,
}

/// `used` includes the records, which were counted at `now`. Returns also how long the client must wait.
pub fn decide(used: &Rate, now: Instant, bytes: u64, limit: f64) -> (Delivery, Duration) {
    let delay = used.delay(now, limit);
    if delay.is_zero() || bytes == 0 {
        return (Delivery::Records, delay);
    }
    let mut before = used.clone();
    before.record(now, -(bytes as f64));
    let until_unused = before.time_until_unused(now);
    if until_unused.is_zero() {
        (Delivery::Advance, delay)
    } else {
        (Delivery::Nothing, delay.min(until_unused))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a consumer that fetches again as soon as it may. Returns the arrival time of each answer.
    fn consume(batch_bytes: u64, limit: f64, time: Duration) -> Vec<Duration> {
        let began = Instant::default() + Duration::from_millis(100_500);
        let (mut used, mut now) = (Rate::default(), began);
        let mut delivered = Vec::new();
        while now < began + time {
            used.record(now, batch_bytes as f64);
            let (delivery, delay) = decide(&used, now, batch_bytes, limit);
            match delivery {
                Delivery::Records => {}
                Delivery::Advance => used.settle_at(now + delay, limit),
                Delivery::Nothing => used.record(now, -(batch_bytes as f64)),
            }
            if delivery != Delivery::Nothing {
                delivered.push(now.saturating_since(began));
            }
            now += delay.max(Duration::from_millis(1));
        }
        delivered
    }

    /// Breaks in production: a consumer whose quota is smaller than a batch stands still for ever.
    #[test]
    fn a_batch_above_the_quota_is_delivered_and_paid_for() {
        let delivered = consume(1_000_000, 1000.0, Duration::from_secs(5000));
        let seconds: Vec<u64> = delivered.iter().map(Duration::as_secs).collect();
        assert_eq!(seconds.len(), 6, "{seconds:?}");
        for gap in seconds.windows(2).map(|pair| pair[1] - pair[0]) {
            assert!((989..=1000).contains(&gap), "{seconds:?}");
        }
    }

    #[test]
    fn smaller_batches_use_the_quota() {
        let delivered = consume(1000, 10_000.0, Duration::from_secs(110));
        let bytes_per_second = delivered.len() as f64 * 1000.0 / 110.0;
        assert!(
            (9_000.0..=11_000.0).contains(&bytes_per_second),
            "{bytes_per_second}"
        );
    }
}
