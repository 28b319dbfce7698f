//! Limits a reactor's cold reads, because its synced writes share the device's queue.
//!
//! A device serves its queue in order, so a synced write waits for every large read before it. Measured on the virtio
//! disk of docs/reference/performance.md, with reads of 512 KiB beside a 16 KiB write every millisecond: 1, 2, 4 and 8 parallel
//! reads give 0.88, 0.91, 0.95 and 1.0 GB/s. The median write takes 0.9, 1.9, 7 and 15 ms, and 0.2 ms without reads.
//! One read of 256 KiB at a time gives 0.85 GB/s and 0.5 ms. A cloud disk with a byte quota delays both reads and
//! writes, for a second and more, once the reads have used up the quota. So reads also pause while writes take much
//! longer beside reads than alone.

use std::cell::Cell;
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::sync::{Budget, Reservation};
use crate::timers::sleep;

/// Parallel reads while there are no synced writes.
const READS_MAX: usize = 4;
/// After a synced write, another one is expected for this time. A guess.
const WRITING_FOR: Duration = Duration::from_millis(20);
/// Without a synced write for this time, nobody produces. A guess.
const QUIET_AFTER: Duration = Duration::from_secs(1);
/// Beside reads, a write counts as slow if it takes more than this many times its duration alone, and more than
/// `SLOW_MIN`. A guess.
const SLOWER_MAX: u32 = 4;
const SLOW_MIN: Duration = Duration::from_millis(2);
/// Bounds of the pause between two reads. With the longest pause, reads of 256 KiB still give 5 MB/s.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// One reactor's share of the device's queue.
pub(crate) struct DeviceQueue {
    slots: Budget,
    /// When the last synced write began or ended.
    written: Cell<Option<Instant>>,
    /// Smoothed duration of a synced write without parallel reads.
    alone: Cell<Option<Duration>>,
    /// Pause before the next read.
    pause: Cell<Duration>,
}

impl Default for DeviceQueue {
    fn default() -> DeviceQueue {
        DeviceQueue {
            slots: Budget::new(READS_MAX),
            written: Cell::new(None),
            alone: Cell::new(None),
            pause: Cell::default(),
        }
    }
}

/// A running synced write.
pub(crate) struct Write {
    began: Instant,
    is_beside_reads: bool,
}

impl DeviceQueue {
    pub(crate) fn begin_write(&self) -> Write {
        let began = now();
        self.written.set(Some(began));
        Write {
            began,
            is_beside_reads: self.is_read(),
        }
    }

    pub(crate) fn end_write(&self, write: Write) {
        let ended = now();
        self.written.set(Some(ended));
        let took = ended.saturating_since(write.began);
        if write.is_beside_reads || self.is_read() {
            self.pause.set(self.pause_after(took));
        } else {
            let alone = self.alone.get().map_or(took, |alone| (alone * 7 + took) / 8);
            self.alone.set(Some(alone));
        }
    }

    /// The next pause: longer if writes are slow beside reads, otherwise shorter.
    fn pause_after(&self, took: Duration) -> Duration {
        let slow = (self.alone.get().unwrap_or_default() * SLOWER_MAX).max(SLOW_MIN);
        let pause = self.pause.get();
        if took > slow {
            (pause * 2).clamp(PAUSE_MIN, PAUSE_MAX)
        } else if pause > PAUSE_MIN / 8 {
            pause * 7 / 8
        } else {
            Duration::ZERO
        }
    }

    fn is_read(&self) -> bool {
        self.slots.available() < self.slots.total()
    }

    /// Whether there are synced writes, which wait behind reads.
    pub(crate) fn is_written_to(&self) -> bool {
        self.was_written_within(WRITING_FOR)
    }

    /// Whether not even occasional writes would wait behind a full queue.
    pub(crate) fn is_quiet(&self) -> bool {
        !self.was_written_within(QUIET_AFTER)
    }

    fn was_written_within(&self, time: Duration) -> bool {
        self.written
            .get()
            .is_some_and(|at| now().saturating_since(at) < time)
    }

    /// Waits until a read may start.
    pub(crate) async fn slot(&self) -> Reservation {
        if !self.is_written_to() {
            let slot = self.slots.reserve(1).await;
            // Writes may have begun during the wait.
            if !self.is_written_to() {
                return slot;
            }
        }
        let all = self.slots.reserve(READS_MAX).await;
        if !self.pause.get().is_zero() {
            sleep(self.pause.get()).await;
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(queue: &DeviceQueue, took: &[u64]) -> Duration {
        for ms in took {
            queue.pause.set(queue.pause_after(Duration::from_millis(*ms)));
        }
        queue.pause.get()
    }

    /// Breaks in production: a consumer of old data uses up the quota of a slow disk, and every producer waits for it.
    #[test]
    fn reads_pause_while_writes_are_slow() {
        let queue = DeviceQueue::default();
        queue.alone.set(Some(Duration::from_micros(300)));
        assert_eq!(after(&queue, &[1, 1, 2]), Duration::ZERO);
        assert_eq!(after(&queue, &[9]), PAUSE_MIN);
        assert_eq!(after(&queue, &[9; 20]), PAUSE_MAX);
        assert_eq!(after(&queue, &[1; 100]), Duration::ZERO);
    }

    /// Breaks in production: on a disk that is always slow, no consumer can catch up.
    #[test]
    fn a_write_is_slow_only_compared_with_its_time_alone() {
        let queue = DeviceQueue::default();
        queue.alone.set(Some(Duration::from_millis(10)));
        assert_eq!(after(&queue, &[40; 20]), Duration::ZERO);
        assert_eq!(after(&queue, &[41]), PAUSE_MIN);
    }
}
