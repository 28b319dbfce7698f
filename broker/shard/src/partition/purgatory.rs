//! Fetches that wait for data. They wake when enough bytes are readable, or at their deadline.
//!
//! A [`FetchWaiter`] belongs to one fetch. It is registered with every partition of the fetch, on any shard.
//! Each partition adds the bytes that became readable after its read. When the sum reaches `min_bytes`, the
//! fetch wakes, once. A partition removes the waiters of ended fetches when it next adds bytes.
//!
//! The waiter also learns which partitions have changed, so that the fetch need not read the others again.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use reactor::oneshot;
use types::TopicIdPartition;

/// The part of a waiting fetch that partitions on all shards share.
pub struct FetchWaiter {
    missing_bytes: AtomicI64,
    /// The [`bit_of`] each partition that has changed.
    changed: AtomicU64,
    wake: Mutex<Option<oneshot::Sender<()>>>,
}

impl FetchWaiter {
    /// Returns a waiter for `min_bytes`, and the future that resolves when they are readable.
    pub fn new(min_bytes: i64) -> (Arc<FetchWaiter>, oneshot::Receiver<()>) {
        let (sender, receiver) = reactor::oneshot();
        let waiter = FetchWaiter {
            missing_bytes: AtomicI64::new(min_bytes),
            changed: AtomicU64::new(0),
            wake: Mutex::new(Some(sender)),
        };
        (Arc::new(waiter), receiver)
    }

    /// `bytes` more are readable for this fetch.
    pub fn add(&self, bytes: i64) {
        if self.missing_bytes.fetch_sub(bytes, Ordering::AcqRel) <= bytes {
            self.wake_fetch();
        }
    }

    /// Wakes the fetch at once: for an error, a deleted topic, or a moved log start.
    pub fn fire(&self) {
        self.changed.store(u64::MAX, Ordering::Release);
        self.wake_fetch();
    }

    /// False if the partition was unchanged when the fetch was woken.
    pub fn may_have_changed(&self, key: &TopicIdPartition) -> bool {
        self.changed.load(Ordering::Acquire) & bit_of(key) != 0
    }

    fn wake_fetch(&self) {
        let sender = self.wake.lock().ok().and_then(|mut wake| wake.take());
        if let Some(sender) = sender {
            let _fetch_may_be_over = sender.send(());
        }
    }

    pub fn is_satisfied(&self) -> bool {
        self.missing_bytes.load(Ordering::Acquire) <= 0
    }

    /// The fetch was woken, or has ended.
    fn is_over(&self) -> bool {
        self.wake
            .lock()
            .map_or(true, |wake| wake.as_ref().is_none_or(oneshot::Sender::is_closed))
    }
}

/// Partitions may share a bit, but not the first 64 of a topic.
fn bit_of(key: &TopicIdPartition) -> u64 {
    let of_topic = key.topic_id.as_u128() as u32; // random
    1_u64.rotate_left(of_topic.wrapping_add_signed(key.partition.0))
}

/// A download wakes the fetch as an error does: Kafka answers with remote records whatever `min_bytes` is.
impl std::task::Wake for FetchWaiter {
    fn wake(self: Arc<Self>) {
        self.fire();
    }
}

/// The waiters of one partition.
#[derive(Default)]
pub struct Watchers {
    waiters: Vec<Arc<FetchWaiter>>,
    /// These wait for the bucket, so new records are no reason to wake them.
    downloading: Vec<Arc<FetchWaiter>>,
    swept_at: usize,
}

/// With fewer waiters than this, ended ones are removed only when data arrives.
const SWEEP_FROM: usize = 64;

impl Watchers {
    pub fn watch(&mut self, waiter: Arc<FetchWaiter>) {
        self.sweep_if_grown();
        self.waiters.push(waiter);
    }

    /// Only [`Watchers::fire_all`] wakes this fetch.
    pub fn watch_during_download(&mut self, waiter: Arc<FetchWaiter>) {
        self.sweep_if_grown();
        self.downloading.push(waiter);
    }

    fn sweep_if_grown(&mut self) {
        if self.len() >= SWEEP_FROM.max(self.swept_at * 2) {
            self.sweep();
            self.swept_at = self.len();
        }
    }

    fn sweep(&mut self) {
        self.waiters.retain(|waiter| !waiter.is_over());
        self.downloading.retain(|waiter| !waiter.is_over());
    }

    /// The high watermark of this partition has risen, and `bytes` have become readable.
    pub fn readable(&mut self, key: &TopicIdPartition, bytes: i64) {
        self.waiters.retain(|waiter| {
            if waiter.is_over() {
                return false;
            }
            waiter.changed.fetch_or(bit_of(key), Ordering::AcqRel);
            waiter.add(bytes);
            !waiter.is_satisfied()
        });
    }

    /// The partition is closing or has failed: every fetch reads again, and finds the error.
    pub fn fire_all(&mut self) {
        for waiter in self.waiters.drain(..).chain(self.downloading.drain(..)) {
            waiter.fire();
        }
    }

    /// Whether no fetch waits. Ignores ended ones.
    pub fn is_empty(&mut self) -> bool {
        self.sweep();
        self.len() == 0
    }

    fn len(&self) -> usize {
        self.waiters.len() + self.downloading.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::PartitionId;

    fn key(index: i32) -> TopicIdPartition {
        TopicIdPartition::new(uuid::Uuid::from_u128(u128::MAX - 9), PartitionId(index))
    }

    /// Breaks in production: a consumer gets new records, or the news of another leader, only with its next fetch.
    #[test]
    fn a_woken_fetch_knows_the_partitions_to_read_again() {
        let changed =
            |waiter: &FetchWaiter| Vec::from_iter((0..64).filter(|at| waiter.may_have_changed(&key(*at))));
        let (waiter, _receiver) = FetchWaiter::new(100);
        for (index, bytes) in [(3, 0), (40, 100)] {
            let mut watchers = Watchers::default();
            watchers.watch(waiter.clone());
            watchers.readable(&key(index), bytes);
        }
        assert!(waiter.is_over());
        assert_eq!(changed(&waiter), [3, 40]);
        waiter.fire();
        assert_eq!(changed(&waiter).len(), 64);
    }

    /// Breaks in production: consumers with a large fetch.min.bytes poll in a busy loop, or wait forever.
    #[test]
    fn a_fetch_wakes_when_all_partitions_together_have_enough() {
        let (waiter, _receiver) = FetchWaiter::new(100);
        let (mut one, mut other) = (Watchers::default(), Watchers::default());
        one.watch(waiter.clone());
        other.watch(waiter.clone());
        one.readable(&key(0), 60);
        assert!(!waiter.is_satisfied());
        assert_eq!(one.len(), 1);
        other.readable(&key(1), 40);
        assert!(waiter.is_satisfied());
        assert_eq!(other.len(), 0);
        one.readable(&key(0), 1);
        assert_eq!(one.len(), 0, "an ended waiter is forgotten");
    }

    /// Breaks in production: while the bucket is away, a consumer of old records polls as often as the producers write.
    #[test]
    fn new_records_do_not_wake_a_fetch_that_waits_for_a_download() {
        let (waiter, _receiver) = FetchWaiter::new(1);
        let mut watchers = Watchers::default();
        watchers.watch_during_download(waiter.clone());
        watchers.readable(&key(0), 100);
        assert!(!waiter.is_over() && !watchers.is_empty());
        watchers.fire_all();
        assert!(waiter.is_over());
    }

    /// Breaks in production: a partition without new data keeps every fetch that ever waited for it.
    #[test]
    fn an_idle_partition_removes_ended_waiters() {
        let mut idle = Watchers::default();
        for _ in 0..10_000 {
            let (waiter, receiver) = FetchWaiter::new(1);
            idle.watch_during_download(waiter.clone());
            idle.watch(waiter);
            drop(receiver); // the fetch was answered at its deadline, or its client disconnected
        }
        assert!(idle.len() <= 2 * SWEEP_FROM);
    }
}
