//! The size of a fetch, and how far a mirror's leader runs ahead of its followers.

use std::time::Duration;

use reactor::Instant;

/// The limits of the fetches on one connection. They grow while responses are full and quick, and shrink on a slow network, where
/// a large response would delay all other partitions, and in the end exceed its timeout.
#[derive(Clone, Copy, Debug)]
pub struct FetchSize {
    response_bytes: usize,
    /// Partitions of the last response that have more records waiting.
    backlog_count: usize,
}

/// Above 16 MiB, a response holds up its shard for more than a few milliseconds. The lower bound is a guess.
const RESPONSE_BYTES: (usize, usize) = (256 << 10, 16 << 20);
/// Kafka's `max.partition.fetch.bytes`.
const PARTITION_BYTES_MIN: usize = 1 << 20;
const QUICK_RESPONSE: Duration = Duration::from_secs(1);
const SLOW_RESPONSE: Duration = Duration::from_secs(2);

impl Default for FetchSize {
    fn default() -> FetchSize {
        FetchSize {
            response_bytes: 2 * PARTITION_BYTES_MIN,
            backlog_count: 0,
        }
    }
}

impl FetchSize {
    pub fn handle_response(&mut self, took: Duration, record_bytes: usize, backlog_count: usize) {
        self.backlog_count = backlog_count;
        if took >= SLOW_RESPONSE {
            self.response_bytes = (self.response_bytes / 2).max(RESPONSE_BYTES.0);
        } else if took <= QUICK_RESPONSE && record_bytes >= self.response_bytes / 4 {
            self.response_bytes = (self.response_bytes * 2).min(RESPONSE_BYTES.1);
        }
    }

    pub fn response_bytes(&self) -> usize {
        self.response_bytes
    }

    /// The partitions with a backlog leave room for one more. So each response serves more of them, down to the least share.
    pub fn partition_bytes(&self) -> usize {
        (self.response_bytes / (self.backlog_count.max(1) + 1)).max(PARTITION_BYTES_MIN)
    }
}

/// The appends since the high watermark last reached the log end.
///
/// No fetch waits for an fsync or a follower. But a follower that never reaches its leader's end leaves the ISR. So a full window
/// waits until all in-sync replicas have everything.
#[derive(Debug)]
pub(super) struct Window {
    opened: Instant,
    bytes: usize,
}

/// Eight of the largest fetches of one partition, so that the wait costs little.
const WINDOW_BYTES: usize = 64 << 20;
/// Far below `replica.lag.time.max.ms`.
const WINDOW_TIME: Duration = Duration::from_secs(2);

impl Window {
    pub fn new(now: Instant) -> Window {
        Window {
            opened: now,
            bytes: 0,
        }
    }

    /// Counts an append. Returns whether the window is full.
    pub fn fill(&mut self, now: Instant, bytes: usize) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        self.bytes >= WINDOW_BYTES || now.saturating_since(self.opened) >= WINDOW_TIME
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the first copy crawls on a fast network, or every response times out on a slow one.
    #[test]
    fn fetches_grow_while_they_are_full_and_quick() {
        let mut size = FetchSize::default();
        size.handle_response(Duration::ZERO, 100, 0);
        assert_eq!(size.response_bytes(), 2 << 20);
        for _ in 0..10 {
            size.handle_response(Duration::ZERO, size.partition_bytes(), 1);
        }
        assert_eq!(
            (size.response_bytes(), size.partition_bytes()),
            (16 << 20, 8 << 20)
        );
        size.handle_response(Duration::ZERO, 16 << 20, 100);
        assert_eq!(size.partition_bytes(), 1 << 20);
        for _ in 0..10 {
            size.handle_response(SLOW_RESPONSE, size.response_bytes(), 1);
        }
        assert_eq!(size.response_bytes(), 256 << 10);
    }
}
