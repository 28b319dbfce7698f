//! Exponential backoff. The caller adds any jitter and does the waiting, so pure state machines can use it.

use std::time::Duration;

/// Delays that double from `first` up to `max`. To reset a backoff, assign its initial value again.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    pub first: Duration,
    pub max: Duration,
    step: u32,
}

impl Backoff {
    pub const fn new(first: Duration, max: Duration) -> Backoff {
        Backoff { first, max, step: 0 }
    }

    pub const fn from_millis(first: u64, max: u64) -> Backoff {
        Backoff::new(Duration::from_millis(first), Duration::from_millis(max))
    }

    /// The delay after `step` doublings, for callers that count their own attempts.
    pub fn delay_at(&self, step: u32) -> Duration {
        self.first.saturating_mul(2u32.saturating_pow(step)).min(self.max)
    }

    /// Returns the delay that is due, and doubles the following one.
    pub fn next_delay(&mut self) -> Duration {
        self.step = self.step.saturating_add(1);
        self.delay_at(self.step - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: retries flood a peer that is down, or a long outage overflows the delay.
    #[test]
    fn delays_double_up_to_the_maximum() {
        let mut backoff = Backoff::from_millis(20, 50);
        assert_eq!(
            [(); 4].map(|()| backoff.next_delay().as_millis()),
            [20, 40, 50, 50]
        );
        assert_eq!(backoff.delay_at(u32::MAX), backoff.max);
        assert_eq!(Backoff::from_millis(20, 5).next_delay().as_millis(), 5);
    }
}
