//! Decides how much background work a disk may have in flight. Pure: the caller passes the time.
//!
//! A disk serves its queue in order, so a write that a producer waits for takes as long as all the work before it. A cloud disk with
//! 125 MiB/s needs 2 ms for 256 KiB once its quota is used up, and one such piece in flight keeps it busy. A faster or more distant disk
//! needs more: [`DiskSpeed`] sizes the window.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use crate::clock::Instant;
use crate::disk_speed::DiskSpeed;

/// The least window, and the size in which background work reaches the disk.
pub const PIECE_BYTES: u64 = 256 << 10;
/// A smaller request counts as this size, because disks also limit their operations. AWS's default has one for each 43 KiB.
pub const OPERATION_BYTES: u64 = 64 << 10;

/// A turn leaves the window after this time and twice the disk's latency. So a thread that loses its core holds up nobody for long.
pub(crate) const TURN_MAX: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(crate) struct DeviceQueue {
    pub(crate) speed: DiskSpeed,
    last_turn_end: Instant,
    running: Vec<Running>,
    /// The waiting requests, the next one first.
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
    /// Adds a turn to the queue, and returns its number. Such turns alternate with those of backlogs, which have one for each log.
    /// Behind all of these, a new journal file or a checkpoint would make producers wait.
    pub(crate) fn push(&mut self, bytes: u64) -> u64 {
        let after_others = self
            .waiting
            .iter()
            .rposition(|turn| !turn.is_backlog)
            .map_or(0, |at| at + 1);
        self.insert(self.waiting.len().min(after_others + 1), bytes, false)
    }

    /// Like [`DeviceQueue::push`], for a turn that may also begin while fewer than `backlog_share_bytes` are in flight.
    pub(crate) fn push_backlog(&mut self, bytes: u64) -> u64 {
        self.insert(self.waiting.len(), bytes, true)
    }

    fn insert(&mut self, index: usize, bytes: u64, is_backlog: bool) -> u64 {
        self.next_number += 1;
        let turn = Waiting {
            number: self.next_number,
            bytes: bytes.max(OPERATION_BYTES),
            is_backlog,
            waker: None,
        };
        self.waiting.insert(index, turn);
        self.next_number
    }

    /// Begins the turns that fit into the window. Returns their wakers.
    pub(crate) fn admit(&mut self, now: Instant) -> Vec<Waker> {
        let turn_max = TURN_MAX + 2 * self.speed.latency();
        self.running.retain(|turn| now < turn.began + turn_max);
        let mut wakers = Vec::new();
        if let Some(rest) = self.speed.rest(now) {
            if !self.running.is_empty() || now < self.last_turn_end + rest {
                return wakers;
            }
            self.speed = DiskSpeed::default();
        }
        let window_bytes = self.speed.window_bytes(now);
        while let Some(next) = self.waiting.front() {
            let (number, bytes) = (next.number, next.bytes);
            let share_bytes = if next.is_backlog {
                self.backlog_share_bytes
            } else {
                0
            };
            let running_bytes: u64 = self.running.iter().map(|turn| turn.bytes).sum();
            if running_bytes >= share_bytes.max(1) && running_bytes + bytes > window_bytes {
                break;
            }
            wakers.extend(self.waiting.pop_front().and_then(|turn| turn.waker));
            let began = now;
            self.running.push(Running { number, bytes, began });
        }
        wakers
    }

    /// Whether the turn has begun. If not, [`DeviceQueue::admit`] will return `waker`.
    pub(crate) fn has_begun(&mut self, number: u64, waker: &Waker) -> bool {
        let Some(turn) = self.waiting.iter_mut().rfind(|turn| turn.number == number) else {
            return true;
        };
        turn.waker = Some(waker.clone());
        false
    }

    /// Ends a turn, or its wait.
    pub(crate) fn remove(&mut self, number: u64, now: Instant) {
        self.waiting.retain(|turn| turn.number != number);
        self.running.retain(|turn| turn.number != number);
        self.last_turn_end = now;
    }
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

    /// A disk that limits bytes with a credit of 0.1 s, and then takes a constant time.
    struct Disk {
        piece_us: u64,
        latency_us: u64,
        /// Seven of eight completions wait this long for a core.
        core_wait_us: u64,
        /// A cache answers the first 300 pieces, and then every fourth.
        has_cache_hit: bool,
    }

    const CLOUD: Disk = Disk {
        piece_us: 2_000,
        latency_us: 1_000,
        core_wait_us: 0,
        has_cache_hit: false,
    };

    /// Readers keep 32 pieces waiting for eight seconds. Returns the percentage of the disk's rate and the most pieces in flight during
    /// the last two seconds, and whether the disk counts as saturated at the end.
    fn replay(disk: &Disk) -> (u64, usize, bool) {
        let (mut queue, mut in_flight) = (DeviceQueue::default(), Vec::<(u64, u64, u64)>::new());
        let (mut now_us, mut quota_at_us, mut done_count, mut most) = (1_000_000, 0, 0, 0);
        while now_us < 9_000_000 {
            for (number, began_us, _) in in_flight.extract_if(.., |(.., end_us)| *end_us <= now_us) {
                queue.speed.note(PIECE_BYTES, at_us(began_us), at_us(now_us));
                queue.remove(number, at_us(now_us));
                done_count += u64::from(now_us >= 7_000_000);
            }
            while queue.waiting.len() < 32 {
                queue.push(PIECE_BYTES);
            }
            let first = queue.waiting[0].number;
            queue.admit(at_us(now_us));
            for number in first..first + 32 - queue.waiting.len() as u64 {
                quota_at_us = quota_at_us.max(now_us - 100_000) + disk.piece_us;
                let end_us = match disk.has_cache_hit && (number <= 300 || number % 4 == 0) {
                    true => now_us + 50,
                    false => quota_at_us.max(now_us) + disk.latency_us,
                };
                in_flight.push((
                    number,
                    now_us,
                    end_us + disk.core_wait_us * u64::from(number % 8 != 1),
                ));
            }
            most = in_flight.len().max(if now_us < 7_000_000 { 0 } else { most });
            now_us = in_flight
                .iter()
                .map(|(.., end_us)| *end_us)
                .min()
                .unwrap_or(now_us + 20_000);
        }
        (
            done_count * disk.piece_us / 20_000,
            most,
            queue.speed.is_saturated(at_us(now_us)),
        )
    }

    /// Breaks in production: readers of old records delay producers on a slow disk, or get a fraction of a fast or distant one.
    #[test]
    fn the_window_follows_the_speed_of_the_disk() {
        for (piece_us, latency_us, has_cache_hit, pieces_max) in [
            (2_000, 1_000, false, 1),
            (250, 1_000, false, 9),
            (50, 100, false, 23),
            (1_000, 4_000, false, 7),
            (1_000, 4_000, true, 32),
            (2_000, 15_000, false, 12),
        ] {
            let disk = Disk {
                piece_us,
                latency_us,
                has_cache_hit,
                ..CLOUD
            };
            let (percent, pieces, _) = replay(&disk);
            let disk = format!("{piece_us} µs for a piece, {latency_us} µs away");
            assert!(
                percent >= 95 && pieces <= pieces_max,
                "{disk}: {percent} %, {pieces} pieces"
            );
        }
    }

    /// Breaks in production: all consumers with a small `max.partition.fetch.bytes` together have four reads in flight.
    #[test]
    fn small_reads_measure_the_disk_while_there_are_no_others() {
        let mut speed = DiskSpeed::default();
        for ms in 2_000..2_020 {
            (0..4).for_each(|_| speed.note(4096, at_us(ms * 1_000), at_us(ms * 1_000 + 1_000)));
        }
        let now = at_us(2_020_000);
        assert!(speed.window_bytes(now) > 2 * PIECE_BYTES);
        speed.note(PIECE_BYTES, now, now);
        assert_eq!(speed.window_bytes(now), PIECE_BYTES);
    }

    /// Breaks in production: on busy cores, all batches leave the journal of a disk that is far from its limits.
    #[test]
    fn a_wait_for_a_core_does_not_saturate_the_disk() {
        let busy_cores = Disk {
            piece_us: 50,
            latency_us: 100,
            core_wait_us: 3_000,
            ..CLOUD
        };
        assert_eq!([replay(&CLOUD).2, replay(&busy_cores).2], [true, false]);
    }

    /// Breaks in production: small requests starve a large one, or use up the disk's operations.
    #[test]
    fn turns_begin_in_order_and_small_ones_count_as_operations() {
        let (mut queue, now) = (DeviceQueue::default(), at_us(0));
        let turns = [1, 1, 1, 1, 1, 4 * PIECE_BYTES, 1].map(|bytes| queue.push(bytes));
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
        let turns = [(); 4].map(|()| queue.push_backlog(PIECE_BYTES));
        for (share_pieces, running_count) in [(0, 1), (3, 3), (8, 4)] {
            queue.backlog_share_bytes = share_pieces * PIECE_BYTES;
            queue.admit(now);
            assert_eq!(running(&queue), turns[..running_count]);
        }
        let [first, second, third] = [(); 3].map(|()| queue.push_backlog(PIECE_BYTES));
        let others = [(); 2].map(|()| queue.push(PIECE_BYTES));
        queue.admit(now);
        let waiting = Vec::from_iter(queue.waiting.iter().map(|turn| turn.number));
        assert_eq!(running(&queue)[4..], [first]);
        assert_eq!(waiting, [others[0], second, others[1], third]);
    }

    /// Breaks in production: one helper thread without processor time stops all consumers of old records.
    #[test]
    fn a_turn_that_lasts_leaves_the_window() {
        let mut queue = DeviceQueue::default();
        let [_, second] = [(); 2].map(|()| queue.push(PIECE_BYTES));
        queue.admit(at_us(0));
        assert!(!queue.has_begun(second, Waker::noop()));
        assert_eq!(queue.admit(at_us(19_999)).len(), 0);
        assert_eq!(queue.admit(at_us(20_000)).len(), 1);
        assert!(queue.has_begun(second, Waker::noop()));
    }
}
