//! Lets the writes that producers wait for go first at a disk. All other work takes turns, in pieces.
//!
//! All threads of the process share one [`DeviceQueue`] for each file system. Reads for clients and backlogs always take turns.
//! Other turns begin at once while nobody produces.

use std::future::{Future, poll_fn};
use std::os::unix::fs::MetadataExt;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Wake, Waker};
use std::thread::Thread;
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::core;
use crate::device_queue::{DeviceQueue, PIECE_BYTES, TURN_MAX};
use crate::sync::{ExpiringFlag, OwnCacheLine, lock};
use crate::timers::sleep;

/// Each write makes other work take turns for this much longer. So a few writes a second leave most of the disk to that work.
const BUSY_PER_WRITE: Duration = Duration::from_millis(50);
/// The longest pause between bursts of writes that keeps the turns. Also how long reads count as waiting. A guess.
const REMEMBERED_MAX: Duration = Duration::from_secs(1);
/// One write in this time counts, so that busy shards do not contend for the time of the last one.
const SAMPLE_EVERY: Duration = Duration::from_micros(500);
/// The backlog that a quiet disk has in flight. The next producer waits for it: 8 ms on a cloud disk with 125 MiB/s.
const QUIET_BACKLOG_BYTES: u64 = 4 * PIECE_BYTES;
/// The time from the end of a write to the start of the next one: a few wake-ups.
const NEXT_WRITE_AFTER: Duration = Duration::from_micros(200);
/// Fewer writes would help readers only if they have a third of the readers' bytes or more. A guess.
const WRITE_WEIGHT: i64 = 3;
/// That comparison covers about this many bytes.
const WRITES_LEAD_MAX: i64 = 16 << 20;
/// A simulated disk is quiet and busy in turns, so that seeds reach the code for both.
const SIMULATED_PHASE_NANOS: u64 = 7_000_000;

/// The disk under a file system. A simulated one has no queue.
#[derive(Clone, Copy, Debug, Default)]
pub struct Device(Option<&'static Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// The end of the last sampled write. All times are in nanoseconds.
    written: AtomicU64,
    busy_until: AtomicU64,
    /// The bytes of producers' writes in flight.
    writing_bytes: AtomicU64,
    /// The weighted bytes of producers' writes, minus those of reads.
    writes_lead: AtomicI64,
    queue: Mutex<DeviceQueue>,
    /// Every append reads it, and every write changes the other fields.
    reads_wait: OwnCacheLine<ExpiringFlag>,
}

/// The right to give the disk some bytes of background work. Drop it when the disk has done them.
#[derive(Debug)]
#[must_use = "the turn ends when this is dropped"]
pub struct Turn(Option<(&'static Shared, u64)>);

/// A write that a producer waits for. Drop it when it has ended.
pub(crate) struct Writing {
    shared: &'static Shared,
    bytes: u64,
}

impl Device {
    pub(crate) fn of(file: &std::fs::File) -> Device {
        static ALL: Mutex<Vec<(u64, &'static Shared)>> = Mutex::new(Vec::new());
        let Ok(id) = file.metadata().map(|metadata| metadata.dev()) else {
            return Device(None);
        };
        let mut all = lock(&ALL);
        let known = all.iter().find(|(known, _)| *known == id);
        Device(Some(known.map(|(_, shared)| *shared).unwrap_or_else(|| {
            let shared = &*Box::leak(Box::default());
            all.push((id, shared));
            shared
        })))
    }

    pub(crate) fn begin_write(self, bytes: u64) -> Option<Writing> {
        let shared = self.0?;
        shared.writing_bytes.fetch_add(bytes, Relaxed);
        shared
            .writes_lead
            .fetch_add(WRITE_WEIGHT * bytes.cast_signed(), Relaxed);
        Some(Writing { shared, bytes })
    }

    /// Whether no producer would wait behind a full queue.
    pub fn is_quiet(self) -> bool {
        match self.0 {
            Some(shared) => now().as_nanos() >= shared.busy_until.load(Relaxed),
            None => !core::is_simulated() || (now().as_nanos() / SIMULATED_PHASE_NANOS).is_multiple_of(2),
        }
    }

    /// Whether reads have lately waited for their turns because they and the producers saturate the disk.
    pub fn has_waiting_reads(self) -> bool {
        self.0.is_some_and(|shared| shared.reads_wait.0.is_set())
    }

    /// Like [`Device::turn`], for a read that a client waits for.
    pub(crate) async fn turn_to_read(self, bytes: u64) -> Turn {
        let Some(shared) = self.0 else { return Turn(None) };
        // A race with a write forgets that write.
        let lead = shared.writes_lead.load(Relaxed) - bytes.cast_signed();
        shared
            .writes_lead
            .store(lead.clamp(-WRITES_LEAD_MAX, WRITES_LEAD_MAX), Relaxed);
        let (number, is_saturated) = {
            let mut queue = lock(&shared.queue);
            (queue.push(bytes), queue.speed.is_saturated(now()))
        };
        if is_saturated && lead > 0 {
            shared.reads_wait.0.set_until(now() + REMEMBERED_MAX);
        }
        Turn(Some((shared, number))).begun().await
    }

    /// Call it at the start of a read's turn. On a full disk, a write ends just after the piece before it. The producers' next write would
    /// always find the next piece in the queue, and wait for all of it.
    pub(crate) async fn let_writes_pass(self) {
        let is_full = |shared: &Shared| lock(&shared.queue).speed.is_full_with_one_piece(now());
        if !self.is_quiet() && self.0.is_some_and(is_full) {
            sleep(NEXT_WRITE_AFTER).await;
        }
    }

    pub(crate) fn window_bytes(self) -> u64 {
        self.0.map_or(PIECE_BYTES, |shared| {
            lock(&shared.queue).speed.window_bytes(now())
        })
    }

    /// Waits until the disk may get `bytes` of background work. Keep them at [`PIECE_BYTES`](crate::disk::PIECE_BYTES) or below.
    pub async fn turn(self, bytes: u64) -> Turn {
        self.queue(bytes).begun().await
    }

    /// Like [`Device::turn`], for a replica that catches up. It would fill any queue for minutes, so it takes turns on a quiet disk, too.
    pub(crate) async fn turn_for_backlog(self, bytes: u64) -> Turn {
        let queue = |shared: &'static Shared| (shared, lock(&shared.queue).push_backlog(bytes));
        Turn(self.0.map(queue)).begun().await
    }

    /// Like [`Device::turn`], for helper threads. A reactor's thread does not wait, because its own tasks may have the earlier turns.
    pub(crate) fn turn_blocking(self, bytes: u64) -> Turn {
        if core::with(|_| ()).is_some() {
            return Turn(None);
        }
        let (turn, waker) = (self.queue(bytes), Arc::new(Parked(std::thread::current())).into());
        while !turn.has_begun(&waker) {
            std::thread::park_timeout(TURN_MAX);
        }
        turn
    }

    fn queue(self, bytes: u64) -> Turn {
        let shared = self.0.filter(|_| !self.is_quiet());
        Turn(shared.map(|shared| (shared, lock(&shared.queue).push(bytes))))
    }
}

impl Shared {
    /// A backlog may have half as many bytes in flight as the producers, which is a third of a saturated disk.
    fn admit(&self, queue: &mut DeviceQueue, now: Instant) -> Vec<Waker> {
        queue.backlog_share_bytes = match now.as_nanos() >= self.busy_until.load(Relaxed) {
            true => QUIET_BACKLOG_BYTES,
            false => self.writing_bytes.load(Relaxed) / 2,
        };
        queue.admit(now)
    }

    fn note_write(&self, now: Instant) {
        if now >= Instant::from_nanos(self.written.load(Relaxed)) + SAMPLE_EVERY {
            self.written.store(now.as_nanos(), Relaxed);
            let busy_until = Instant::from_nanos(self.busy_until.load(Relaxed)).max(now) + BUSY_PER_WRITE;
            let busy_until = busy_until.min(now + REMEMBERED_MAX);
            self.busy_until.store(busy_until.as_nanos(), Relaxed);
        }
    }
}

impl Drop for Writing {
    fn drop(&mut self) {
        self.shared.writing_bytes.fetch_sub(self.bytes, Relaxed);
        self.shared.note_write(now());
    }
}

impl Turn {
    /// Ends a turn whose work was one operation of the disk, which measures its speed.
    pub(crate) fn end_measured(self, bytes: u64, began: Instant) {
        if let Some((shared, _)) = self.0 {
            lock(&shared.queue).speed.note(bytes, began, now());
        }
    }

    async fn begun(self) -> Turn {
        let mut timer = None;
        poll_fn(|cx| {
            while !self.has_begun(cx.waker()) {
                if Pin::new(timer.insert(sleep(TURN_MAX))).poll(cx).is_pending() {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
        self
    }

    fn has_begun(&self, waker: &Waker) -> bool {
        let Some((shared, number)) = self.0 else {
            return true;
        };
        let mut queue = lock(&shared.queue);
        let (admitted, has_begun) = (shared.admit(&mut queue, now()), queue.has_begun(number, waker));
        drop(queue);
        admitted.into_iter().for_each(Waker::wake);
        has_begun
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Some((shared, number)) = self.0 else { return };
        let (mut queue, now) = (lock(&shared.queue), now());
        queue.remove(number, now);
        let admitted = shared.admit(&mut queue, now);
        drop(queue);
        admitted.into_iter().for_each(Waker::wake);
    }
}

struct Parked(Thread);

impl Wake for Parked {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written_device() -> Device {
        let shared: &'static Shared = Box::leak(Box::default());
        shared.busy_until.store(u64::MAX, Relaxed);
        Device(Some(shared))
    }

    /// Breaks in production: each shard and each helper thread fills the disk's queue as if it were alone, or one waits for ever.
    #[test]
    fn reactors_and_helper_threads_share_one_queue() {
        let device = written_device();
        let _never_ends = device.turn_blocking(PIECE_BYTES);
        let helper = std::thread::spawn(move || device.turn_blocking(PIECE_BYTES));
        let of_reactor = crate::run(crate::Config::default(), device.turn(PIECE_BYTES));
        let mut numbers = [helper.join().unwrap(), of_reactor.unwrap()].map(|turn| {
            let (shared, number) = turn.0.expect("a place in the queue");
            assert!(lock(&shared.queue).has_begun(number, Waker::noop()));
            number
        });
        numbers.sort_unstable();
        assert_eq!(numbers, [2, 3]);
    }

    /// Breaks in production: two writes a second leave compaction a third of the disk, or a burst of writes protects none that follow.
    #[test]
    fn the_turns_last_as_long_as_the_writes_are_many() {
        let (shared, start) = (Shared::default(), Instant::from_nanos(1_000_000_000));
        let busy_after = |at: Instant| {
            shared.note_write(at);
            Instant::from_nanos(shared.busy_until.load(Relaxed)).saturating_since(at)
        };
        assert_eq!(busy_after(start), BUSY_PER_WRITE);
        let burst = (500..600).map(|ms| busy_after(start + Duration::from_millis(ms)));
        let burst: Vec<_> = burst.collect();
        assert_eq!((burst[0], burst[99]), (BUSY_PER_WRITE, REMEMBERED_MAX));
    }

    #[test]
    fn a_disk_without_writes_has_no_queue() {
        let device = Device(Some(Box::leak(Box::default())));
        assert!(device.turn_blocking(PIECE_BYTES).0.is_none());
        assert!(written_device().turn_blocking(PIECE_BYTES).0.is_some());
    }
}
