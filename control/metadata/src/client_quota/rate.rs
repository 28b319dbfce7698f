//! Kafka's rate: the sum of 11 samples of one second, divided by the time that they cover.

use std::time::Duration;

use reactor::Instant;

use super::Usage;

/// The length of a sample.
pub const SAMPLE: Duration = Duration::from_secs(1);
/// The shortest time over which a rate is measured: all samples but the current one.
pub const WINDOW: Duration = Duration::from_secs(SAMPLES as u64 - 1);
const SAMPLES: usize = 11;

/// How much was used in the last seconds. Rates of several shards add up.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rate {
    /// The usage in each second, indexed by the second modulo the number of samples.
    samples: [f64; SAMPLES],
    /// The second of the newest sample, on the clock that all shards share.
    second: u64,
    /// More than a whole window's worth was used at once. It is paid for at this time.
    settled_at: Instant,
    /// The quota by which `settled_at` was computed.
    settled_limit: f64,
}

fn second_of(now: Instant) -> u64 {
    now.saturating_since(Instant::default()).as_secs()
}

/// The time that the samples cover.
fn window(now: Instant) -> Duration {
    let since_start = now.saturating_since(Instant::default());
    WINDOW + (since_start - Duration::from_secs(since_start.as_secs()))
}

impl Rate {
    /// Counts `amount`. A negative one takes back what was counted at the same time.
    pub fn record(&mut self, at: Instant, amount: f64) {
        let second = second_of(at);
        self.advance(second);
        self.add(second, amount);
    }

    /// Adds what was counted elsewhere.
    pub fn merge(&mut self, other: &Rate) {
        self.advance(other.second);
        for second in (other.second + 1).saturating_sub(SAMPLES as u64)..=other.second {
            self.add(second, other.samples[second as usize % SAMPLES]);
        }
        self.settle_at(other.settled_at, other.settled_limit);
    }

    /// The sum of the samples.
    pub fn sum(&self, now: Instant) -> f64 {
        let oldest = (second_of(now) + 1).saturating_sub(SAMPLES as u64);
        let seconds = oldest.max((self.second + 1).saturating_sub(SAMPLES as u64))..=self.second;
        seconds
            .map(|second| self.samples[second as usize % SAMPLES])
            .sum()
    }

    /// How long the entity must pause until its rate is `limit` per second. Zero: it is not above.
    pub fn delay(&self, now: Instant, limit: f64) -> Duration {
        let excess_seconds = self.sum(now) / limit - window(now).as_secs_f64();
        let excess = Duration::try_from_secs_f64(excess_seconds.max(0.0)).unwrap_or(DELAY_MAX);
        // Kafka counts in milliseconds, too.
        let excess = Duration::from_millis((excess.min(DELAY_MAX).as_secs_f64() * 1000.0).round() as u64);
        // Another quota than that of the debt applies at once.
        let debt = self.settled_at.saturating_since(now);
        excess.max(debt.mul_f64((self.settled_limit / limit).clamp(0.0, 1.0)))
    }

    /// Time until everything that was counted so far has left the window.
    pub fn time_until_unused(&self, now: Instant) -> Duration {
        let used = (0..SAMPLES as u64).find(|age| {
            let second = self.second.checked_sub(*age);
            second.is_some_and(|second| self.samples[second as usize % SAMPLES] > 0.0)
        });
        let unused_at = used.map_or(Instant::default(), |age| {
            Instant::default() + Duration::from_secs(self.second - age + SAMPLES as u64)
        });
        unused_at.max(self.settled_at).saturating_since(now)
    }

    /// The entity got more than the quota of a whole window at once, because it could get no less. It pauses
    /// until that is paid for, also if the samples end before.
    pub fn settle_at(&mut self, at: Instant, limit: f64) {
        if at > self.settled_at {
            (self.settled_at, self.settled_limit) = (at, limit);
        }
    }

    fn add(&mut self, second: u64, amount: f64) {
        let has_ended = second + SAMPLES as u64 <= self.second;
        if !has_ended {
            self.samples[second as usize % SAMPLES] += amount;
        }
    }

    /// Begins new samples up to `second`.
    fn advance(&mut self, second: u64) {
        let passed = second.saturating_sub(self.second).min(SAMPLES as u64);
        for new in second + 1 - passed..=second {
            self.samples[new as usize % SAMPLES] = 0.0;
        }
        self.second = self.second.max(second);
    }
}

/// A year: no client waits longer, and times do not overflow.
const DELAY_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

impl Usage for Rate {
    fn weight(&self, now: Instant) -> f64 {
        self.sum(now) + self.settled_at.saturating_since(now).as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(100_000 + ms)
    }

    /// Breaks in production: the throttle times of a client differ from Kafka's.
    #[test]
    fn a_burst_delays_as_in_kafka() {
        let mb = 1e6;
        let mut rate = Rate::default();
        rate.record(at(0), 100.0 * mb);
        assert_eq!(
            rate.delay(at(0), 10.0 * mb),
            Duration::ZERO,
            "ten seconds' worth at once"
        );
        rate.record(at(0), 10.0 * mb);
        assert_eq!(rate.delay(at(0), 10.0 * mb), Duration::from_secs(1));
        assert_eq!(rate.delay(at(600), 10.0 * mb), Duration::from_millis(400));
        // 110 MB in 11 s are allowed, and then the burst leaves the window
        assert_eq!(rate.delay(at(10_999), 10.0 * mb), Duration::from_millis(1));
        assert_eq!(rate.sum(at(11_000)), 0.0);
    }

    #[test]
    fn samples_end_one_by_one() {
        let mut rate = Rate::default();
        for second in 0..30 {
            rate.record(at(second * 1000), 1.0);
        }
        assert_eq!(rate.sum(at(29_000)), 11.0);
        assert_eq!(rate.sum(at(33_999)), 7.0);
        assert_eq!(rate.time_until_unused(at(29_000)), Duration::from_secs(11));
        rate.record(at(60_000), 1.0);
        assert_eq!(rate.sum(at(60_000)), 1.0);
        rate.record(at(60_000), -1.0);
        assert_eq!(rate.time_until_unused(at(60_000)), Duration::ZERO);
    }

    /// Breaks in production: each core gives a client the whole quota.
    #[test]
    fn rates_of_shards_add_up() {
        let (mut total, mut early, mut late) = (Rate::default(), Rate::default(), Rate::default());
        early.record(at(0), 3.0);
        early.record(at(2000), 4.0);
        late.record(at(11_500), 5.0);
        total.merge(&late);
        total.merge(&early);
        assert_eq!(total.sum(at(11_500)), 9.0, "the first sample has ended");
        let mut other_order = early.clone();
        other_order.merge(&late);
        assert_eq!(other_order, total);
    }

    /// Breaks in production: a consumer whose quota is smaller than a batch gets it again every 11 seconds.
    #[test]
    fn a_batch_above_the_quota_is_paid_for() {
        let mut rate = Rate::default();
        rate.record(at(0), 1000.0);
        let delay = rate.delay(at(0), 1.0);
        assert_eq!(delay, Duration::from_secs(990));
        rate.settle_at(at(0) + delay, 1.0);
        assert_eq!(rate.delay(at(500_000), 1.0), Duration::from_secs(490));
        assert_eq!(rate.time_until_unused(at(500_000)), Duration::from_secs(490));
        assert_eq!(rate.delay(at(990_000), 1.0), Duration::ZERO);
        // The operator has corrected the quota.
        assert_eq!(rate.delay(at(500_000), 490.0), Duration::from_secs(1));
    }

    #[test]
    fn tiny_quotas_do_not_overflow() {
        let mut rate = Rate::default();
        rate.record(at(0), f64::MAX);
        assert_eq!(rate.delay(at(0), f64::MIN_POSITIVE), DELAY_MAX);
    }
}
