//! Decides how much background work a disk may have in flight. Pure: the caller passes the time.
//!
//! A disk serves its queue in order, so a write that a producer waits for takes as long as all the work before it. A cloud disk with
//! 125 MiB/s needs 2 ms for 256 KiB once its quota is used up, and one such piece in flight keeps it busy. A faster disk needs more. So
//! the window begins at one piece, grows while it does not delay the writes, and shrinks when it does.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use crate::clock::Instant;

/// The least window, and the size in which background work reaches the disk.
pub const PIECE_BYTES: u64 = 256 << 10;
/// A smaller request counts as this size, because disks also limit their operations. AWS's default has one for each 43 KiB.
pub const OPERATION_BYTES: u64 = 64 << 10;

/// The mean delay of writes above which the window shrinks. A disk that is slow anyway gets half of its usual time instead.
const DELAY_MAX: Duration = Duration::from_millis(1);
/// The window grows by a quarter in this time, and is reset after as long without background work.
const GROW_EVERY: Duration = Duration::from_millis(100);
/// A turn leaves the window after this time. So a thread that loses its core holds up nobody for long.
pub(crate) const TURN_MAX: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(crate) struct DeviceQueue {
    /// The window's bytes beyond one piece.
    growth_bytes: u64,
    /// When the window last changed, or was reset.
    changed: Instant,
    /// Smoothed duration of a write without background work.
    alone: Option<Duration>,
    /// Smoothed delay of writes beside background work.
    delay: Duration,
    last_write: Instant,
    last_turn_end: Instant,
    running: Vec<Running>,
    /// The waiting requests, in the order of their numbers.
    waiting: VecDeque<Waiting>,
    next_number: u64,
    pub(crate) backlog_share_bytes: u64,
}

#[derive(Debug)]
struct Running {
    number: u64,
    bytes: u64,
    began: Instant,
}

#[derive(Debug)]
struct Waiting {
    number: u64,
    bytes: u64,
    is_backlog: bool,
    waker: Option<Waker>,
}

impl DeviceQueue {
    /// Records a write that a producer has waited for.
    pub(crate) fn note_write(&mut self, began: Instant, now: Instant) {
        let took = now.saturating_since(began);
        let is_alone = self.running.is_empty() && self.last_turn_end <= began;
        let alone = *self.alone.get_or_insert(took);
        self.last_write = now;
        // A quicker write counts in any case: the producers' load may fall while the background work continues.
        if is_alone || took < alone {
            self.alone = Some(smoothed(alone, took));
        }
        if is_alone {
            return;
        }
        // A single pause of the disk must not shrink the window.
        let delay = took.saturating_sub(alone).min(3 * self.delay_max());
        self.delay = smoothed(self.delay, delay);
        if self.delay > self.delay_max() {
            self.resize(self.window_bytes() / 2, now);
            self.delay = self.delay_max() * 3 / 4;
        }
    }

    /// Adds a turn to the end of the queue, and returns its number.
    pub(crate) fn push(&mut self, bytes: u64, now: Instant) -> u64 {
        let is_empty = self.running.is_empty() && self.waiting.is_empty();
        if is_empty && now.saturating_since(self.last_turn_end) >= GROW_EVERY {
            self.resize(PIECE_BYTES, now);
        }
        self.next_number += 1;
        self.waiting.push_back(Waiting {
            number: self.next_number,
            bytes: bytes.max(OPERATION_BYTES),
            is_backlog: false,
            waker: None,
        });
        self.next_number
    }

    /// Like [`DeviceQueue::push`], for a turn that may also begin while fewer than `backlog_share_bytes` are in flight.
    pub(crate) fn push_backlog(&mut self, bytes: u64, now: Instant) -> u64 {
        let number = self.push(bytes, now);
        self.waiting.back_mut().expect("it was just added").is_backlog = true;
        number
    }

    /// Begins the turns that fit into the window. Returns their wakers.
    pub(crate) fn admit(&mut self, now: Instant) -> Vec<Waker> {
        self.running.retain(|turn| now < turn.began + TURN_MAX);
        let mut wakers = Vec::new();
        while let Some(next) = self.waiting.front() {
            let (number, bytes) = (next.number, next.bytes);
            let share_bytes = if next.is_backlog {
                self.backlog_share_bytes
            } else {
                0
            };
            let running_bytes: u64 = self.running.iter().map(|turn| turn.bytes).sum();
            if running_bytes >= share_bytes.max(1) && running_bytes + bytes > self.window_bytes() {
                if !self.may_grow(now) {
                    break;
                }
                self.resize(
                    self.window_bytes() + PIECE_BYTES.max(self.window_bytes() / 4),
                    now,
                );
                continue;
            }
            wakers.extend(self.waiting.pop_front().and_then(|turn| turn.waker));
            let began = now;
            self.running.push(Running { number, bytes, began });
        }
        wakers
    }

    /// Whether the turn has begun. If not, [`DeviceQueue::admit`] will return `waker`.
    pub(crate) fn has_begun(&mut self, number: u64, waker: &Waker) -> bool {
        let Ok(index) = self.waiting.binary_search_by_key(&number, |turn| turn.number) else {
            return true;
        };
        self.waiting[index].waker = Some(waker.clone());
        false
    }

    /// Ends a turn, or its wait.
    pub(crate) fn remove(&mut self, number: u64, now: Instant) {
        self.waiting.retain(|turn| turn.number != number);
        self.running.retain(|turn| turn.number != number);
        self.last_turn_end = now;
    }

    /// Whether the least window is in use, and delays the writes too much to grow.
    pub(crate) fn is_saturated(&self) -> bool {
        self.growth_bytes == 0 && !self.running.is_empty() && self.delay > self.delay_max() / 2
    }

    fn window_bytes(&self) -> u64 {
        PIECE_BYTES + self.growth_bytes
    }

    fn resize(&mut self, window_bytes: u64, now: Instant) {
        self.growth_bytes = window_bytes.saturating_sub(PIECE_BYTES);
        self.changed = now;
    }

    /// Only a write shows whether the present window does harm.
    fn may_grow(&self, now: Instant) -> bool {
        now >= self.changed + GROW_EVERY
            && self.last_write > self.changed
            && self.delay <= self.delay_max() / 2
    }

    fn delay_max(&self) -> Duration {
        DELAY_MAX.max(self.alone.unwrap_or_default() / 2)
    }
}

fn smoothed(mean: Duration, sample: Duration) -> Duration {
    Duration::from_nanos(((mean.as_nanos() * 7 + sample.as_nanos()) / 8) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_us(us: u64) -> Instant {
        Instant::from_nanos(us * 1000)
    }

    fn running(queue: &DeviceQueue) -> Vec<u64> {
        queue.running.iter().map(|turn| turn.number).collect()
    }

    /// Readers keep 16 pieces waiting for five seconds, beside a write every 5 ms. Returns the mean number of pieces in flight during the
    /// last second, and whether the disk counts as saturated at the end.
    fn pieces_in_flight(alone_us: u64, piece_us: u64) -> (f64, bool) {
        let mut queue = DeviceQueue::default();
        queue.note_write(at_us(0), at_us(alone_us));
        let mut counts = Vec::new();
        for now_us in (100_000..5_100_000).step_by(5_000) {
            let now = at_us(now_us);
            running(&queue)
                .into_iter()
                .for_each(|turn| queue.remove(turn, now));
            while queue.waiting.len() < 16 {
                queue.push(PIECE_BYTES, now);
            }
            queue.admit(now);
            let pieces = queue.running.len() as u64;
            queue.note_write(at_us(now_us - alone_us - pieces * piece_us), now);
            counts.push(pieces);
        }
        let mean = counts.iter().rev().take(200).sum::<u64>() as f64 / 200.0;
        (mean, queue.is_saturated())
    }

    /// Breaks in production: readers of old records delay producers on a slow disk, or get a fraction of a fast one.
    #[test]
    fn the_window_follows_the_speed_of_the_disk() {
        let disks = [
            ("125 MiB/s", 1_000, 2_000, 1.0..=1.0),
            ("1,000 MiB/s", 1_000, 250, 2.0..=4.0),
            ("5,000 MiB/s", 50, 50, 10.0..=16.0),
            ("slow anyway", 20_000, 2_000, 3.0..=5.0),
        ];
        for (disk, alone_us, piece_us, expected) in disks {
            let (pieces, is_saturated) = pieces_in_flight(alone_us, piece_us);
            assert!(expected.contains(&pieces), "{disk}: {pieces}");
            assert_eq!(is_saturated, disk == "125 MiB/s", "{disk}");
        }
    }

    /// Breaks in production: small requests starve a large one, or use up the disk's operations.
    #[test]
    fn turns_begin_in_order_and_small_ones_count_as_operations() {
        let (mut queue, now) = (DeviceQueue::default(), at_us(0));
        let turns = [1, 1, 1, 1, 1, 4 * PIECE_BYTES, 1].map(|bytes| queue.push(bytes, now));
        for expected in [&turns[..4], &turns[4..5], &turns[5..6], &turns[6..]] {
            queue.admit(now);
            assert_eq!(running(&queue), expected);
            expected.iter().for_each(|turn| queue.remove(*turn, now));
        }
    }

    /// Breaks in production: beside producers that saturate the disk, a restarted broker never catches up.
    #[test]
    fn only_a_backlog_keeps_its_share_beyond_the_window() {
        let (mut queue, now) = (DeviceQueue::default(), at_us(0));
        let turns = [(); 4].map(|()| queue.push_backlog(PIECE_BYTES, now));
        queue.push(PIECE_BYTES, now);
        for (share_pieces, running_count) in [(0, 1), (3, 3), (8, 4)] {
            queue.backlog_share_bytes = share_pieces * PIECE_BYTES;
            queue.admit(now);
            assert_eq!(running(&queue), turns[..running_count]);
        }
    }

    /// Breaks in production: one helper thread without processor time stops all consumers of old records.
    #[test]
    fn a_turn_that_lasts_leaves_the_window() {
        let mut queue = DeviceQueue::default();
        let [_, second] = [(); 2].map(|()| queue.push(PIECE_BYTES, at_us(0)));
        queue.admit(at_us(0));
        assert!(!queue.has_begun(second, Waker::noop()));
        assert_eq!(queue.admit(at_us(19_999)).len(), 0);
        assert_eq!(queue.admit(at_us(20_000)).len(), 1);
        assert!(queue.has_begun(second, Waker::noop()));
    }
}
