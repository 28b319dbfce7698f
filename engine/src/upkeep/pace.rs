//! Limits background work to a number of bytes per second.

use std::time::Duration;

use reactor::Instant;

/// Longest wait for one slice, for rates near zero.
const WAIT_MAX: Duration = Duration::from_secs(3600);
/// Size of a slice of background work: small enough that other tasks of the thread get their turn, large enough to be
/// worth one.
const SLICE_MIN_BYTES: u64 = 64 << 10;
const SLICE_MAX_BYTES: u64 = 4 << 20;

/// A rate limit, and the time until which it is used up.
#[derive(Debug)]
pub(crate) struct Pace {
    bytes_per_second: f64,
    used_until: Instant,
}

impl Pace {
    /// There is no limit unless the rate is a positive, finite number.
    pub(crate) fn new(bytes_per_second: f64) -> Pace {
        Pace {
            bytes_per_second,
            used_until: reactor::now(),
        }
    }

    /// Bytes to process in one slice: half a second's worth, but at most some milliseconds of a disk with 1 GB/s.
    pub(crate) fn slice_bytes(&self) -> u64 {
        if self.is_limited() {
            ((self.bytes_per_second / 2.0) as u64).clamp(SLICE_MIN_BYTES, SLICE_MAX_BYTES)
        } else {
            SLICE_MAX_BYTES
        }
    }

    /// Waits until the limit allows `bytes` more. Unused time does not add up.
    pub(super) async fn spend(&mut self, bytes: u64) {
        if !self.is_limited() {
            return;
        }
        let now = reactor::now();
        let took = Duration::try_from_secs_f64(bytes as f64 / self.bytes_per_second).unwrap_or(WAIT_MAX);
        self.used_until = self.used_until.max(now) + took.min(WAIT_MAX);
        reactor::sleep(self.used_until.saturating_since(now)).await;
    }

    pub(super) fn is_limited(&self) -> bool {
        self.bytes_per_second.is_finite() && self.bytes_per_second > 0.0
    }
}
