//! Decides when a small frame may be written beside another one. Pure: the caller passes the time.
//!
//! On an idle disk, the first entry of a request starts a write at once. Its other entries come some microseconds later, from other shards
//! or other connections, and would wait for two writes in a row. So these *stragglers* get one frame beside the first. A busy disk begins
//! each frame when the last one ends, so it spends no further operation.

use std::time::Duration;

use reactor::Instant;

/// On a faster disk, the second frame would save little more than the time in which it gathers.
const WRITE_TIME_MIN: Duration = Duration::from_micros(500);
/// Stragglers are gathered for this time, and for a part of a write. A guess: a few wake-ups of other threads.
const GATHER_MIN: Duration = Duration::from_micros(150);
const GATHERED_PART: u32 = 16;
const WRITES_IN_MEAN: u32 = 8;

#[derive(Default)]
pub(super) struct Stragglers {
    /// When the last write ended.
    last_end: Instant,
    /// The mean time of a frame that began on an idle disk.
    write_time: Option<Duration>,
    /// The sequence and the start of such a frame, while it is in flight.
    first: Option<(u64, Instant)>,
    /// The sequence of the last frame of stragglers.
    second: Option<u64>,
}

impl Stragglers {
    /// When the group with this sequence may begin beside the frame before it. `None`: it is not a group of stragglers.
    pub(super) fn due(&self, sequence: u64, opened: Instant) -> Option<Instant> {
        let ((first, began), write_time) = (self.first?, self.write_time?);
        let is_in_time = sequence == first + 1 && opened <= began + write_time / 2;
        (is_in_time && write_time >= WRITE_TIME_MIN).then(|| opened + GATHER_MIN + write_time / GATHERED_PART)
    }

    /// Whether this frame has stragglers. The next one need not wait for it, or they would delay all later entries.
    pub(super) fn are_in(&self, sequence: u64) -> bool {
        self.second == Some(sequence)
    }

    /// The write of a group begins. `is_alone`: no other one is in flight.
    pub(super) fn handle_write(&mut self, now: Instant, sequence: u64, opened: Instant, is_alone: bool) {
        if self.due(sequence, opened).is_some() {
            self.second = Some(sequence);
        } else if is_alone && opened >= self.last_end {
            self.first = Some((sequence, now));
        }
    }

    pub(super) fn handle_written(&mut self, now: Instant, sequence: u64) {
        self.last_end = now;
        if let Some((_, began)) = self.first.take_if(|(first, _)| *first == sequence) {
            let took = now.saturating_since(began);
            let mean = self.write_time.unwrap_or(took);
            // One stall must not make the disk look slow.
            self.write_time = Some((mean * (WRITES_IN_MEAN - 1) + took.min(4 * mean)) / WRITES_IN_MEAN);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_us(us: u64) -> Instant {
        Instant::from_nanos(us * 1000)
    }

    /// The first frame has ended after `write_us`. The second one has its first entry at `opened_us`, and begins at 100 ms.
    fn second_frame(write_us: u64, opened_us: u64) -> Stragglers {
        let mut stragglers = Stragglers::default();
        stragglers.handle_write(at_us(0), 1, at_us(0), true);
        stragglers.handle_written(at_us(write_us), 1);
        stragglers.handle_write(at_us(100_000), 2, at_us(opened_us), true);
        stragglers
    }

    /// Breaks in production: a request for several partitions waits for two fsyncs, or a busy disk gets twice the operations.
    #[test]
    fn only_early_entries_on_an_idle_and_slow_disk_get_a_second_frame() {
        let mut idle = second_frame(1_600, 100_000);
        assert_eq!(idle.due(3, at_us(100_020)), Some(at_us(100_270)));
        assert_eq!(idle.due(3, at_us(100_801)), None, "the first frame ends soon");
        idle.handle_write(at_us(100_270), 3, at_us(100_020), false);
        assert!(idle.are_in(3) && idle.due(4, at_us(100_300)).is_none());
        assert_eq!(second_frame(1_600, 1_599).due(3, at_us(100_020)), None, "busy");
        assert_eq!(second_frame(400, 100_000).due(3, at_us(100_020)), None, "fast");
    }
}
