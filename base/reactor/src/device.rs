//! Lets the writes that producers wait for go first at a disk. All other work takes turns, in pieces.
//!
//! All threads of the process share one [`DeviceQueue`] for each file system. While nobody produces, a turn begins at once.

use std::future::{Future, poll_fn};
use std::os::unix::fs::MetadataExt;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Wake, Waker};
use std::thread::Thread;
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::core;
use crate::device_queue::{DeviceQueue, TURN_MAX};
use crate::sync::lock;
use crate::timers::sleep;

/// Without a write for this time, nobody produces. A guess.
const QUIET_AFTER: Duration = Duration::from_secs(1);
/// The queue learns of one write in this time, so that busy shards do not contend for its lock.
const SAMPLE_EVERY: Duration = Duration::from_micros(500);
/// A simulated disk is quiet and busy in turns, so that seeds reach the code for both.
const SIMULATED_PHASE_NANOS: u64 = 7_000_000;

/// The disk under a file system. A simulated one has no queue.
#[derive(Clone, Copy, Debug, Default)]
pub struct Device(Option<&'static Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// The end of the last sampled write, in nanoseconds. 0: there was none.
    written: AtomicU64,
    queue: Mutex<DeviceQueue>,
}

/// The right to give the disk some bytes of background work. Drop it when the disk has done them.
#[derive(Debug)]
#[must_use = "the turn ends when this is dropped"]
pub struct Turn(Option<(&'static Shared, u64)>);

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

    /// Records the end of a write that a producer has waited for.
    pub(crate) fn note_write(self, began: Instant) {
        let (Some(shared), now) = (self.0, now()) else {
            return;
        };
        if shared.since_write(now).is_none_or(|since| since >= SAMPLE_EVERY) {
            shared.written.store(now.as_nanos(), Relaxed);
            lock(&shared.queue).note_write(began, now);
        }
    }

    /// Whether no producer would wait behind a full queue.
    pub fn is_quiet(self) -> bool {
        match self.0 {
            Some(shared) => shared.since_write(now()).is_none_or(|since| since >= QUIET_AFTER),
            None => !core::is_simulated() || (now().as_nanos() / SIMULATED_PHASE_NANOS).is_multiple_of(2),
        }
    }

    /// Waits until the disk may get `bytes` of background work. Keep them at [`PIECE_BYTES`](crate::disk::PIECE_BYTES) or below.
    pub async fn turn(self, bytes: u64) -> Turn {
        let (turn, mut timer) = (self.queue(bytes), None);
        poll_fn(|cx| {
            while !turn.has_begun(cx.waker()) {
                if Pin::new(timer.insert(sleep(TURN_MAX))).poll(cx).is_pending() {
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
        turn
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
        Turn(shared.map(|shared| (shared, lock(&shared.queue).push(bytes, now()))))
    }
}

impl Shared {
    fn since_write(&self, now: Instant) -> Option<Duration> {
        let written = Some(self.written.load(Relaxed)).filter(|nanos| *nanos > 0)?;
        Some(now.saturating_since(Instant::from_nanos(written)))
    }
}

impl Turn {
    fn has_begun(&self, waker: &Waker) -> bool {
        let Some((shared, number)) = self.0 else {
            return true;
        };
        let mut queue = lock(&shared.queue);
        let (admitted, has_begun) = (queue.admit(now()), queue.has_begun(number, waker));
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
        let admitted = queue.admit(now);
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
    use crate::device_queue::PIECE_BYTES;

    fn written_device() -> Device {
        let shared: &'static Shared = Box::leak(Box::default());
        shared.written.store(u64::MAX, Relaxed);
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

    #[test]
    fn a_disk_without_writes_has_no_queue() {
        let device = Device(Some(Box::leak(Box::default())));
        assert!(device.turn_blocking(PIECE_BYTES).0.is_none());
        assert!(written_device().turn_blocking(PIECE_BYTES).0.is_some());
    }
}
