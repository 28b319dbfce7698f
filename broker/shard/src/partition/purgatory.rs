//! The consumers that wait for the next records of a partition.
//!
//! A read that reaches the end of the log leaves a [`FetchWaiter`] with the partition. The partition never drops a waiter without raising
//! its [`Signal`]. So the result of that read holds until then, also for the consumer's later fetches.

use std::sync::{Arc, Weak};

use super::signal::Signal;

/// One source of a [`Signal`]. Partitions forget it when its reader has dropped it.
pub struct FetchWaiter {
    signal: Arc<Signal>,
    source: usize,
}

impl FetchWaiter {
    pub fn new(signal: Arc<Signal>, source: usize) -> Arc<FetchWaiter> {
        Arc::new(FetchWaiter { signal, source })
    }

    /// Returns a waiter for a single wait, and the future that resolves when it has any records.
    pub fn once() -> (Arc<FetchWaiter>, impl Future<Output = ()>) {
        let waiter = FetchWaiter::new(Arc::default(), 0);
        waiter.signal.take(1, drop);
        (waiter.clone(), async move { waiter.signal.wait().await })
    }

    fn raise(&self, bytes: u64) -> bool {
        self.signal.raise(self.source, bytes)
    }
}

/// A download wakes the fetch as an error does: Kafka answers with remote records whatever `min_bytes` is.
impl std::task::Wake for FetchWaiter {
    fn wake(self: Arc<Self>) {
        self.raise(Signal::URGENT);
    }
}

/// The offset below which a reader may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadableEnd {
    HighWatermark,
    /// For `read_committed`.
    LastStableOffset,
}

/// The waiters of one partition.
#[derive(Default)]
pub struct Watchers {
    waiters: Vec<(Weak<FetchWaiter>, ReadableEnd)>,
    /// Fetches that wait for a download from the bucket. New records do not wake them.
    downloading: Vec<(Weak<FetchWaiter>, ReadableEnd)>,
}

impl Watchers {
    pub fn watch(&mut self, waiter: Arc<FetchWaiter>, end: ReadableEnd) {
        push(&mut self.waiters, &waiter, end);
    }

    /// Only [`Watchers::fire_all`] wakes this fetch.
    pub fn watch_during_download(&mut self, waiter: Arc<FetchWaiter>) {
        push(&mut self.downloading, &waiter, ReadableEnd::HighWatermark);
    }

    /// The high watermark has risen by at most `bytes`, and the last stable offset by at most `stable_bytes`. Only the waiters that need
    /// more stay.
    pub fn readable(&mut self, bytes: u64, stable_bytes: u64) {
        self.waiters.retain(|(waiter, end)| {
            let bytes = match end {
                ReadableEnd::HighWatermark => bytes,
                ReadableEnd::LastStableOffset => stable_bytes,
            };
            waiter.upgrade().is_some_and(|waiter| waiter.raise(bytes))
        });
    }

    /// The partition is closing or has failed: every fetch reads again, and finds the error.
    pub fn fire_all(&mut self) {
        let all = self.waiters.drain(..).chain(self.downloading.drain(..));
        for waiter in all.filter_map(|(waiter, _)| waiter.upgrade()) {
            waiter.raise(Signal::URGENT);
        }
    }

    /// Whether a fetch waits right now. A consumer that has paused does not count.
    pub fn has_waiting_fetch(&self) -> bool {
        let all = self.waiters.iter().chain(&self.downloading);
        all.filter_map(|(waiter, _)| waiter.upgrade())
            .any(|waiter| waiter.signal.is_awaited())
    }
}

/// The log has closed, and will know no waiters when it opens again.
impl Drop for Watchers {
    fn drop(&mut self) {
        self.fire_all();
    }
}

/// Removes the dropped waiters before the list grows.
fn push(waiters: &mut Vec<(Weak<FetchWaiter>, ReadableEnd)>, waiter: &Arc<FetchWaiter>, end: ReadableEnd) {
    if waiters.len() == waiters.capacity() {
        waiters.retain(|(waiter, _)| waiter.strong_count() > 0);
        waiters.reserve_exact(waiters.len() + 1);
    }
    waiters.push((Arc::downgrade(waiter), end));
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// Breaks in production: consumers with a large fetch.min.bytes poll in a busy loop, or wait forever.
    #[test]
    fn a_fetch_wakes_when_all_partitions_together_have_enough() {
        let signal = Arc::<Signal>::default();
        signal.take(100, drop);
        let waiters = [3, 40].map(|source| FetchWaiter::new(signal.clone(), source));
        let (mut one, mut other) = (Watchers::default(), Watchers::default());
        one.watch(waiters[0].clone(), ReadableEnd::HighWatermark);
        other.watch(waiters[1].clone(), ReadableEnd::LastStableOffset);
        one.readable(30, 0);
        one.readable(30, 0);
        other.readable(500, 0);
        assert!(signal.wait().now_or_never().is_none());
        other.readable(1, 40);
        assert!(signal.wait().now_or_never().is_some());
        one.readable(1, 1);
        assert!(one.waiters.is_empty() && other.waiters.is_empty());
        let mut changed = Vec::new();
        signal.take(0, |source| changed.push(source));
        assert_eq!(changed, [3, 40]);
    }

    /// Breaks in production: while the bucket is away, a consumer of old records polls as often as the producers write. Or a consumer
    /// misses the records of a log that has closed and opened again.
    #[test]
    fn a_fetch_that_waits_for_a_download_wakes_for_a_closed_log_but_not_for_records() {
        let (waiter, woken) = FetchWaiter::once();
        let (mut watchers, mut woken) = (Watchers::default(), Box::pin(woken));
        watchers.watch_during_download(waiter);
        watchers.readable(100, 100);
        assert!(!watchers.has_waiting_fetch());
        assert!(woken.as_mut().now_or_never().is_none() && watchers.has_waiting_fetch());
        drop(watchers);
        assert!(woken.now_or_never().is_some());
    }

    /// Breaks in production: a partition without new data keeps every fetch that ever waited for it.
    #[test]
    fn an_idle_partition_removes_ended_waiters() {
        let mut idle = Watchers::default();
        for _ in 0..10_000 {
            let (waiter, _woken) = FetchWaiter::once();
            idle.watch_during_download(waiter.clone());
            idle.watch(waiter, ReadableEnd::HighWatermark);
        }
        assert_eq!((idle.waiters.len(), idle.downloading.len()), (1, 1));
    }
}
