//! Delays a client that has used up a quota (KIP-219). Its answers leave at once, and its next request waits.
//!
//! The connection looks at its throttle after the first poll of each handler, and at each answer. So the handler of a pipelined request
//! must charge the quota in its first poll. Otherwise all requests in flight would pass before the first delay.

use std::cell::Cell;
use std::fmt;
use std::time::Duration;

use reactor::Instant;
use reactor::sync::Notify;

/// The delays of one connection.
#[derive(Default)]
pub struct Throttle {
    /// The latest end of any delay so far.
    until: Cell<Instant>,
    hold_count: Cell<u32>,
    released: Notify,
    /// A delay or a hold has begun since the connection last looked.
    has_news: Cell<bool>,
}

impl Throttle {
    /// No further request begins for this time. Returns the time that this adds to the connection's wait, because delays can overlap.
    pub fn delay(&self, now: Instant, delay: Duration) -> Duration {
        self.has_news.set(true);
        let earlier_end = self.until.get().max(now);
        self.until.set(earlier_end.max(now + delay));
        self.until.get().saturating_since(earlier_end)
    }

    /// No further request begins until the result is dropped. For a handler that does not know its delay yet.
    pub fn hold(&self) -> impl Sized {
        self.has_news.set(true);
        self.hold_count.update(|count| count + 1);
        Hold(self)
    }

    /// When the quotas let a request begin that was read at `received`. Ask at its beginning, before it causes a delay of its own. The
    /// clock is read only after a delay.
    #[inline]
    pub fn release_time(&self, received: Instant, now: impl FnOnce() -> Instant) -> Instant {
        match self.until.get() {
            until if until <= received => received,
            until => until.min(now()),
        }
    }

    #[inline]
    pub(super) fn has_news(&self) -> bool {
        self.has_news.get()
    }

    /// Returns whether the next request must wait.
    pub(super) fn take_news(&self, now: Instant) -> bool {
        self.has_news.set(false);
        self.hold_count.get() > 0 || self.until.get() > now
    }

    /// Waits until the next request may begin.
    pub(super) async fn ended(&self) {
        while self.take_news(reactor::now()) {
            match self.hold_count.get() {
                0 => reactor::sleep_until(self.until.get()).await,
                _ => self.released.notified().await,
            }
        }
    }
}

impl fmt::Debug for Throttle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Throttle until {:?}", self.until.get())
    }
}

struct Hold<'a>(&'a Throttle);

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.0.hold_count.update(|count| count - 1);
        self.0.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Instant {
        Instant::default() + Duration::from_secs(second)
    }

    /// Breaks in production: the metrics show minutes of throttling after a few seconds.
    #[test]
    fn overlapping_delays_of_a_throttle_count_once() {
        let throttle = Throttle::default();
        let added = [(100, 5), (100, 7), (101, 2), (104, 6), (120, 1)]
            .map(|(second, delay)| throttle.delay(at(second), Duration::from_secs(delay)).as_secs());
        assert_eq!(added, [5, 2, 0, 3, 1]);
    }

    /// Breaks in production: one client above its quota raises the alert for a slow broker.
    #[test]
    fn the_latency_of_a_request_begins_after_the_throttle() {
        let throttle = Throttle::default();
        let release = |received, now| throttle.release_time(at(received), || at(now));
        assert_eq!(release(99, 100), at(99));
        throttle.delay(at(100), Duration::from_secs(5));
        assert_eq!(release(99, 107), at(105));
        assert_eq!(release(106, 107), at(106));
        // A broker that stops begins requests during the delay.
        assert_eq!(release(99, 101), at(101));
    }
}
