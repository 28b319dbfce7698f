//! Tells a fetch which of its sources have news. Consumers and followers wait in the same way.

use std::future::poll_fn;
use std::sync::Mutex;
use std::task::{Poll, Waker};

use reactor::sync::lock;

/// Belongs to one reader, and outlasts its fetches. Any shard may raise it. The reader numbers its sources: they are the partitions of a
/// consumer, or the shards of a follower's leader.
#[derive(Default)]
pub struct Signal(Mutex<News>);

#[derive(Default)]
struct News {
    /// One bit for each source with news.
    sources: Vec<u64>,
    /// The fetch wakes when no bytes are missing.
    missing_bytes: u64,
    waker: Option<Waker>,
}

impl Signal {
    /// News of this size end any wait.
    pub const URGENT: u64 = u64::MAX;

    /// Adds news of at most `bytes` from a source. Returns whether the fetch needs more.
    pub fn raise(&self, source: usize, bytes: u64) -> bool {
        self.add(Some(source), bytes)
    }

    /// Counts bytes that the fetch has found itself.
    pub fn count(&self, bytes: u64) {
        self.add(None, bytes);
    }

    /// Ends the wait without news.
    pub fn interrupt(&self) {
        self.add(None, Signal::URGENT);
    }

    fn add(&self, source: Option<usize>, bytes: u64) -> bool {
        let mut news = lock(&self.0);
        if let Some(source) = source {
            if news.sources.len() <= source / 64 {
                news.sources.resize(source / 64 + 1, 0);
            }
            news.sources[source / 64] |= 1 << (source % 64);
        }
        news.missing_bytes = news.missing_bytes.saturating_sub(bytes);
        let needs_more = news.missing_bytes > 0;
        let waker = news.waker.take_if(|_| !needs_more);
        drop(news);
        waker.into_iter().for_each(Waker::wake);
        needs_more
    }

    /// Withdraws the news of a source that is being read.
    pub fn clear(&self, source: usize) {
        if let Some(word) = lock(&self.0).sources.get_mut(source / 64) {
            *word &= !(1 << (source % 64));
        }
    }

    /// Passes the sources with news to `each`, and clears them. The next wait ends after `wanted_bytes` of later news.
    pub fn take(&self, wanted_bytes: u64, mut each: impl FnMut(usize)) {
        let mut news = lock(&self.0);
        news.missing_bytes = wanted_bytes;
        for (index, mut word) in news.sources.drain(..).enumerate() {
            while word != 0 {
                each(index * 64 + word.trailing_zeros() as usize);
                word &= word - 1;
            }
        }
    }

    /// Waits for the bytes that the last [`Signal::take`] has asked for.
    pub async fn wait(&self) {
        struct Waiting<'s>(&'s Signal);
        impl Drop for Waiting<'_> {
            fn drop(&mut self) {
                lock(&self.0.0).waker = None;
            }
        }
        let _waiting = Waiting(self);
        poll_fn(|cx| {
            let mut news = lock(&self.0);
            if news.missing_bytes == 0 {
                return Poll::Ready(());
            }
            news.waker = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    pub(super) fn is_awaited(&self) -> bool {
        lock(&self.0).waker.is_some()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// Breaks in production: a reader waits half a second although records are ready, also on a broker with more than 64 shards.
    #[test]
    fn news_before_and_during_a_wait_are_seen() {
        let (signal, mut sources) = (Signal::default(), Vec::new());
        for source in [3, 67, 5_000, 3] {
            signal.raise(source, 1);
        }
        signal.clear(3);
        signal.take(100, |source| sources.push(source));
        assert_eq!(sources, [67, 5_000]);
        signal.count(30);
        assert!(signal.raise(1, 69) && signal.wait().now_or_never().is_none() && !signal.is_awaited());
        assert!(!signal.raise(2, 1) && signal.wait().now_or_never().is_some());
        signal.take(1, |source| sources.push(source));
        assert_eq!(sources, [67, 5_000, 1, 2]);
    }
}
