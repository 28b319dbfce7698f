//! Makes producers wait before their append while a shard has more bytes that are not durable than its disk takes in a short time.
//! Pure: the caller passes the clock.
//!
//! Without this, a producer that waits for no answer would fill the memory, and all others would wait behind its bytes. Connections
//! take turns by their bytes (self-clocked fair queueing). So a heavy one waits, a light one does not, and each keeps its order.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::task::Waker;
use std::time::Duration;

use hashbrown::HashMap;
use reactor::Instant;

/// A shard may be ahead by the bytes that became durable in this time. In less, the logs of a saturated disk would gather too little
/// for each write.
const AHEAD: Duration = Duration::from_millis(100);
/// The shards of a disk may be ahead by this much more, together. It lets a burst begin, and keeps a share of the disk for producers
/// while followers fill its queue. The journal writes as much at once.
const BASE_BYTES: u64 = 4 << 20;
/// The least part of one shard: a request of Kafka's default size.
const SHARD_BASE_BYTES_MIN: u64 = 1 << 20;
/// A connection that is at most so many bytes ahead of the others does not wait.
const LIGHT_BYTES: u64 = 16 << 10;
/// So many bytes of light connections pass until the next batch is durable. Every new connection is light, and its batch keeps a whole
/// receive buffer alive. So clients that reconnect while the disk hangs would hold many times the backlog's limit.
const LIGHT_BYTES_PER_COMMIT: u64 = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct Admission {
    /// Bytes that are not durable, or admitted and about to be appended.
    backlog_bytes: u64,
    /// A smaller backlog makes nobody wait.
    base_bytes: u64,
    /// At this backlog all connections wait. Heavy ones wait at three quarters of it.
    backlog_bytes_max: u64,
    /// Bytes that became durable since `sampled`.
    recent_bytes: u64,
    sampled: Instant,
    /// Bytes that became durable in [`AHEAD`], on average until `sampled`.
    window_bytes: u64,
    /// The connections that have come since producers began to wait.
    lanes: HashMap<u64, Lane>,
    /// Batches that are not admitted, by the end of their turn, with their connection.
    turns: BinaryHeap<Reverse<(u64, u64)>>,
    /// The start of the last admitted turn. Turns are counted in bytes.
    clock: u64,
    waiter_count: usize,
    /// The bytes of light connections that have passed since a batch last became durable.
    light_bytes: u64,
}

#[derive(Debug, Default)]
struct Lane {
    /// The end of the connection's last turn.
    end: u64,
    /// In the order of their ends.
    waiters: VecDeque<Waiter>,
}

#[derive(Debug)]
struct Waiter {
    end: u64,
    bytes: u64,
    is_admitted: bool,
    waker: Option<Waker>,
}

/// A batch's place in the queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ticket {
    connection: u64,
    end: u64,
}

impl Admission {
    pub(super) fn new(backlog_bytes_max: u64, shard_count: usize) -> Admission {
        Admission {
            base_bytes: SHARD_BASE_BYTES_MIN.max(BASE_BYTES / shard_count as u64),
            backlog_bytes_max: backlog_bytes_max.max(2 * BASE_BYTES),
            ..Admission::default()
        }
    }

    /// Whether any batch may be appended at once.
    #[inline]
    pub(super) fn is_open(&mut self, now: &impl Fn() -> Instant) -> bool {
        self.waiter_count == 0 && self.has_room(now)
    }

    #[inline]
    fn has_room(&mut self, now: &impl Fn() -> Instant) -> bool {
        self.backlog_bytes < self.base_bytes
            || self.backlog_bytes < self.backlog_bytes_max / 4 * 3
                && self.backlog_bytes < self.base_bytes + self.window(now())
    }

    fn window(&mut self, now: Instant) -> u64 {
        let passed = now.saturating_since(self.sampled);
        if passed >= AHEAD {
            let bytes = std::mem::take(&mut self.recent_bytes);
            (self.window_bytes, self.sampled) = ((bytes as f64 * AHEAD.div_duration_f64(passed)) as u64, now);
        }
        self.window_bytes.max(self.recent_bytes)
    }

    #[inline]
    pub(super) fn appended(&mut self, bytes: u64) {
        self.backlog_bytes += bytes;
    }

    /// These bytes are durable, or never will be.
    #[inline]
    pub(super) fn ended(&mut self, bytes: u64, now: &impl Fn() -> Instant) {
        self.backlog_bytes -= bytes;
        self.recent_bytes += bytes;
        if !self.lanes.is_empty() {
            self.light_bytes = 0;
            self.admit(now);
        }
    }

    pub(super) fn is_waiting(&self, connection: u64) -> bool {
        self.lanes
            .get(&connection)
            .is_some_and(|lane| !lane.waiters.is_empty())
    }

    /// Queues a batch. `None`: its connection is light, and the batch may be appended at once.
    pub(super) fn push(&mut self, connection: u64, bytes: u64, now: &impl Fn() -> Instant) -> Option<Ticket> {
        if self.lanes.len() == self.lanes.capacity() {
            self.lanes
                .retain(|_, lane| lane.end > self.clock || !lane.waiters.is_empty());
        }
        let lane = self.lanes.entry(connection).or_default();
        let end = lane.end.max(self.clock) + bytes;
        lane.end = end;
        let is_light = lane.waiters.is_empty() && end <= self.clock + LIGHT_BYTES;
        if is_light
            && self.light_bytes < LIGHT_BYTES_PER_COMMIT
            && self.backlog_bytes < self.backlog_bytes_max
        {
            self.light_bytes += bytes;
            return None;
        }
        lane.waiters.push_back(Waiter {
            end,
            bytes,
            is_admitted: false,
            waker: None,
        });
        self.waiter_count += 1;
        self.turns.push(Reverse((end, connection)));
        self.admit(now);
        Some(Ticket { connection, end })
    }

    /// Whether the batch is admitted, and the earlier ones of its connection have left. If not, wakes `waker` when that holds.
    pub(super) fn has_turn(&mut self, ticket: Ticket, waker: &Waker) -> bool {
        let Some((waiters, index)) = self.find(ticket) else {
            return true;
        };
        waiters[index].waker = Some(waker.clone());
        index == 0 && waiters[index].is_admitted
    }

    /// Removes a batch from the queue, because it is appended or dropped.
    pub(super) fn remove(&mut self, ticket: Ticket, now: &impl Fn() -> Instant) {
        let Some((waiters, index)) = self.find(ticket) else {
            return;
        };
        let admitted = waiters.remove(index).filter(|waiter| waiter.is_admitted);
        waiters.front_mut().into_iter().for_each(Waiter::wake_if_admitted);
        self.backlog_bytes -= admitted.map_or(0, |waiter| waiter.bytes);
        self.waiter_count -= 1;
        self.admit(now);
    }

    /// Admits the batches for which there is room.
    fn admit(&mut self, now: &impl Fn() -> Instant) {
        while self.has_room(now) {
            let Some(Reverse((end, connection))) = self.turns.pop() else {
                if self.waiter_count == 0 {
                    self.lanes.clear();
                }
                return;
            };
            let Some((waiters, index)) = self.find(Ticket { connection, end }) else {
                continue;
            };
            waiters[index].is_admitted = true;
            let bytes = waiters[index].bytes;
            waiters[0].wake_if_admitted();
            self.backlog_bytes += bytes;
            self.clock = self.clock.max(end - bytes);
        }
    }

    fn find(&mut self, ticket: Ticket) -> Option<(&mut VecDeque<Waiter>, usize)> {
        let waiters = &mut self.lanes.get_mut(&ticket.connection)?.waiters;
        let index = waiters
            .binary_search_by_key(&ticket.end, |waiter| waiter.end)
            .ok()?;
        Some((waiters, index))
    }
}

impl Waiter {
    fn wake_if_admitted(&mut self) {
        if self.is_admitted {
            self.waker.take().into_iter().for_each(Waker::wake);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const HEAVY: u64 = 1;

    /// The only shard of a disk.
    struct Shard {
        admission: Admission,
        now: Instant,
        /// The connection and size of each appended batch that is not durable.
        appended: VecDeque<(u64, u64)>,
        waiting: Vec<(Ticket, u64)>,
    }

    impl Shard {
        fn new() -> Shard {
            Shard {
                admission: Admission::new(32 * MIB, 1),
                now: Instant::default(),
                appended: VecDeque::new(),
                waiting: Vec::new(),
            }
        }

        fn clock(&self) -> impl Fn() -> Instant + use<> {
            let now = self.now;
            move || now
        }

        fn append(&mut self, connection: u64, bytes: u64) {
            self.admission.appended(bytes);
            self.appended.push_back((connection, bytes));
        }

        /// Returns whether the batch was appended at once.
        fn offer(&mut self, connection: u64, bytes: u64) -> bool {
            let now = self.clock();
            let is_open = self.admission.is_open(&now);
            let ticket = (!is_open)
                .then(|| self.admission.push(connection, bytes, &now))
                .flatten();
            match ticket {
                Some(ticket) => self.waiting.push((ticket, bytes)),
                None => self.append(connection, bytes),
            }
            ticket.is_none()
        }

        /// Makes the oldest batch durable, at this throughput. The waiting batches are polled in reverse order.
        fn write(&mut self, mib_per_second: u64) -> u64 {
            let (connection, bytes) = self.appended.pop_front().expect("the disk is never idle");
            self.now += Duration::from_secs_f64(bytes as f64 / (mib_per_second * MIB) as f64);
            self.admission.ended(bytes, &self.clock());
            while let Some(index) =
                (self.waiting.iter()).rposition(|(ticket, _)| self.admission.has_turn(*ticket, Waker::noop()))
            {
                let (ticket, bytes) = self.waiting.remove(index);
                let is_overtaken = |(other, _): &(Ticket, u64)| other.connection == ticket.connection;
                assert!(!self.waiting[..index].iter().any(is_overtaken));
                self.append(ticket.connection, bytes);
                self.admission.remove(ticket, &self.clock());
            }
            connection
        }

        /// The connection sends until eight of its batches wait.
        fn flood(&mut self, connection: u64, bytes: u64) {
            let is_own = |(ticket, _): &&(Ticket, u64)| ticket.connection == connection;
            while self.waiting.iter().filter(is_own).count() < 8 {
                self.offer(connection, bytes);
            }
        }
    }

    /// Breaks in production: a producer with `acks=0` fills the memory, or the disk's queue for seconds. Or a fast disk is idle.
    #[test]
    fn the_backlog_is_a_tenth_of_a_second_within_its_bounds() {
        for (mib_per_second, expected_mib) in [(5, 4), (125, 16), (2_000, 24)] {
            let mut shard = Shard::new();
            for _ in 0..3_000 {
                shard.flood(HEAVY, 100 << 10);
                shard.write(mib_per_second);
            }
            assert_eq!(
                shard.admission.backlog_bytes / MIB,
                expected_mib,
                "at {mib_per_second} MiB/s"
            );
        }
    }

    /// Breaks in production: while followers or other shards keep the disk busy, a producer gets one batch for each round trip.
    #[test]
    fn a_long_queue_of_others_leaves_a_shard_its_base() {
        let mut shard = Shard::new();
        shard.admission = Admission::new(32 * MIB, 16);
        for _ in 0..10 {
            shard.now += Duration::from_secs(1);
            assert!((0..60).all(|_| shard.offer(HEAVY, 16 << 10)));
            while !shard.appended.is_empty() {
                shard.write(125);
            }
        }
    }

    /// Breaks in production: a quiet producer waits behind a flood, or the producer with the larger batches gets the whole disk.
    #[test]
    fn a_light_connection_never_waits_and_heavy_ones_share_the_bytes() {
        let (mut shard, mut written) = (Shard::new(), [0_u64; 3]);
        for number in 0..4_000 {
            shard.flood(HEAVY, 400 << 10);
            shard.flood(2, 50 << 10);
            assert!(number % 10 > 0 || shard.offer(0, 500));
            written[shard.write(125) as usize] += 1;
        }
        assert!((7..=8).contains(&(written[2] / written[1])), "{written:?}");
    }

    /// Breaks in production: the disk hangs, and clients that connect for each record fill the memory.
    #[test]
    fn light_connections_have_a_bound_too() {
        let mut shard = Shard::new();
        let passed_count = (0..4_000)
            .filter(|connection| shard.offer(*connection, 16 << 10))
            .count();
        assert_eq!(
            passed_count as u64,
            (BASE_BYTES + LIGHT_BYTES_PER_COMMIT) / (16 << 10)
        );
    }

    /// Breaks in production: after a request was dropped in the queue, its connection waits for ever.
    #[test]
    fn a_dropped_batch_leaves_nothing_behind() {
        let mut shard = Shard::new();
        shard.flood(HEAVY, MIB);
        let (_, bytes) = shard.appended.pop_front().unwrap();
        shard.admission.ended(bytes, &shard.clock());
        for (ticket, _) in shard.waiting.drain(..3).collect::<Vec<_>>() {
            shard.admission.remove(ticket, &shard.clock());
        }
        while !shard.appended.is_empty() {
            shard.write(125);
        }
        assert!(shard.waiting.is_empty() && shard.admission.lanes.is_empty());
        assert_eq!(shard.admission.backlog_bytes, 0);
    }
}
