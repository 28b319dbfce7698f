//! Counts the bytes that a log gets while it is being copied. So many bytes pass on top of the copy's rate.
//!
//! The rate then applies to the backlog alone, and a copy ends however fast producers write.

use crate::planted::{self, Bug};

/// Most bytes of growth in one piece of the copy. It is enough for 200 MB/s at 20 ms for each piece.
const PIECE_BYTES_MAX: u32 = 4 << 20;

/// The growth of one log, as one copy sees it.
#[derive(Debug)]
pub struct Growth {
    seen_bytes: u64,
    /// The log has got these bytes, and the copy has not made up for them yet.
    pending_bytes: u64,
}

impl Growth {
    /// `total_bytes` grows with each append: a counter, or the size of the log.
    pub fn new(total_bytes: u64) -> Growth {
        Growth {
            seen_bytes: total_bytes,
            pending_bytes: 0,
        }
    }

    /// A smaller total counts as no growth: retention has deleted segments, or the counter has begun again.
    pub fn observe(&mut self, total_bytes: u64) {
        self.pending_bytes += total_bytes.saturating_sub(self.seen_bytes);
        self.seen_bytes = total_bytes;
    }

    /// The size of the next piece, given the bytes that the throttle has granted. `None`: it must wait for the throttle.
    pub fn piece_bytes(&self, granted_bytes: Option<u32>) -> Option<u32> {
        let free_bytes = self.pending_bytes.min(PIECE_BYTES_MAX.into()) as u32;
        match granted_bytes {
            Some(granted_bytes) => Some(granted_bytes.saturating_add(free_bytes)),
            None => (free_bytes == PIECE_BYTES_MAX).then_some(free_bytes),
        }
    }

    /// Counts `bytes` as copied. Returns the part that the throttle must not charge.
    pub fn take(&mut self, bytes: u64) -> u64 {
        let free_bytes = bytes.min(self.pending_bytes);
        self.pending_bytes -= free_bytes;
        match planted::is(Bug::GrowthCharged) {
            true => 0,
            false => free_bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a move never ends while producers write more than its rate, or it ignores the rate.
    #[test]
    fn the_backlog_shrinks_by_the_granted_bytes_alone() {
        for produced_bytes in [0, 2_000, 50 << 20] {
            let (mut total, mut copied, mut charged) = (1_000_000, 0, 0);
            let mut growth = Growth::new(total);
            for _ in 0..100 {
                total += produced_bytes;
                growth.observe(total);
                let mut granted = None;
                while granted.is_none() {
                    granted = growth.piece_bytes(None).is_none().then_some(1_000);
                    let bytes = u64::from(growth.piece_bytes(granted).unwrap());
                    copied += bytes;
                    charged += bytes - growth.take(bytes);
                }
            }
            assert_eq!((total - copied, charged), (900_000, 100_000), "{produced_bytes}");
        }
    }

    /// Breaks in production: after retention or a reopened log, the copy overflows or gets no growth any more.
    #[test]
    fn a_total_that_falls_is_no_growth() {
        let mut growth = Growth::new(500);
        growth.observe(100);
        growth.observe(130);
        assert_eq!(growth.take(1_000), 30);
    }
}
