//! The time of an event. The host passes it in; a coordinator never reads a clock.

use types::Timestamp;

/// Milliseconds of a clock that never goes back. Sessions and rebalances use it, so that a jump of the wall
/// clock expires no member.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct MonotonicMs(pub u64);

impl MonotonicMs {
    /// The time `ms` later. A negative value, which a client can send, counts as 0.
    pub fn after_ms(self, ms: i64) -> MonotonicMs {
        MonotonicMs(self.0.saturating_add(u64::try_from(ms).unwrap_or(0)))
    }
}

/// The monotonic clock and the wall clock at the time of an event.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Default)]
pub struct Now {
    pub monotonic: MonotonicMs,
    /// Stored in records: when an offset was committed, when a group became empty.
    pub wall: Timestamp,
    /// By how much `wall` may be ahead of the true time. 0 while the clocks of the brokers agree.
    pub doubt_ms: i64,
}

impl Now {
    /// The time by which offsets and transactional ids expire.
    pub fn earliest(self) -> Timestamp {
        Timestamp(self.wall.0.saturating_sub(self.doubt_ms))
    }
}
