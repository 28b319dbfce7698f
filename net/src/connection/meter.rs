//! The recent traffic of one connection.
//!
//! Each transfer moves the window on by itself, so an idle connection costs neither a timer nor a visit.

use std::cell::Cell;
use std::time::Duration;

use reactor::Instant;

/// A rate covers the running window and the one before it. That is long enough for a client that sends once a second.
const WINDOW_NS: u64 = 5_000_000_000;
/// The first request of a new connection must not look like a flood.
const SPAN_NS_MIN: u64 = 1_000_000_000;

/// Counts the bytes of one direction.
#[derive(Debug, Default)]
pub struct Meter {
    opened: Instant,
    window_end_ns: Cell<u64>,
    window_bytes: Cell<u64>,
    previous_bytes: Cell<u64>,
}

impl Meter {
    pub(super) fn new(now: Instant) -> Meter {
        Meter {
            opened: now,
            window_end_ns: Cell::new(now.as_nanos() + WINDOW_NS),
            ..Meter::default()
        }
    }

    #[inline]
    pub(super) fn add(&self, now: Instant, bytes: usize) {
        if now.as_nanos() >= self.window_end_ns.get() {
            self.advance(now);
        }
        self.window_bytes.set(self.window_bytes.get() + bytes as u64);
    }

    /// The average of the last 5 to 10 seconds.
    pub fn bytes_per_second(&self, now: Instant) -> u64 {
        self.add(now, 0);
        let start_ns = self.window_end_ns.get().saturating_sub(2 * WINDOW_NS);
        let span = now.saturating_since(Instant::from_nanos(start_ns).max(self.opened));
        let bytes = u128::from(self.previous_bytes.get() + self.window_bytes.get());
        (bytes * 1_000_000_000 / span.as_nanos().max(SPAN_NS_MIN.into())) as u64
    }

    /// The time since the connection was opened.
    pub fn age(&self, now: Instant) -> Duration {
        now.saturating_since(self.opened)
    }

    #[cold]
    fn advance(&self, now: Instant) {
        let end_ns = self.window_end_ns.get();
        let idle_count = (now.as_nanos() - end_ns) / WINDOW_NS;
        let ended_bytes = self.window_bytes.take();
        self.previous_bytes
            .set(if idle_count == 0 { ended_bytes } else { 0 });
        self.window_end_ns.set(end_ns + (idle_count + 1) * WINDOW_NS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client that was busy yesterday heads the list, or a new or steady one shows a wrong rate.
    #[test]
    fn a_rate_covers_only_the_last_seconds() {
        let at = |ms: u64| Instant::from_nanos((100_000 + ms) * 1_000_000);
        let meter = Meter::new(at(0));
        for ms in (0..60_000).step_by(100) {
            meter.add(at(ms), 200);
            let expected = if ms < 1000 { 200 + 2 * ms } else { 2000 };
            assert_eq!(meter.bytes_per_second(at(ms + 100)), expected, "at {ms} ms");
        }
        assert_eq!(meter.bytes_per_second(at(62_500)), 1333);
        assert_eq!(meter.bytes_per_second(at(65_000)), 0);
        meter.add(at(66_000), 1 << 30);
        assert_eq!(meter.bytes_per_second(at(86_400_000)), 0);
    }
}
