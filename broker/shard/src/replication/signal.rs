//! Tells the shard with a follower's connection that other shards have data for the follower.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use reactor::oneshot;

/// Belongs to one connection. Shards that own partitions set it; the shard that answers the follower reads
/// it.
#[derive(Default)]
pub struct Signal {
    /// One bit per shard that has data. Shards from the 64th on share the bits.
    ready: AtomicU64,
    wake: Mutex<Option<oneshot::Sender<()>>>,
}

impl Signal {
    fn bit(shard: usize) -> u64 {
        1 << (shard % 64)
    }

    /// Shard `shard` has data for the follower.
    pub fn raise(&self, shard: usize) {
        let before = self.ready.fetch_or(Signal::bit(shard), Ordering::AcqRel);
        if before & Signal::bit(shard) == 0 {
            self.fire();
        }
    }

    /// Makes the waiting fetch answer now.
    pub fn fire(&self) {
        let wake = self.wake.lock().ok().and_then(|mut wake| wake.take());
        if let Some(wake) = wake {
            let _fetch_may_be_over = wake.send(());
        }
    }

    /// Returns whether the shard has data, and clears its bit.
    pub fn take(&self, shard: usize) -> bool {
        self.ready.fetch_and(!Signal::bit(shard), Ordering::AcqRel) & Signal::bit(shard) != 0
    }

    pub fn is_raised_by(&self, shard: usize) -> bool {
        self.ready.load(Ordering::Acquire) & Signal::bit(shard) != 0
    }

    pub fn is_raised(&self) -> bool {
        self.ready.load(Ordering::Acquire) != 0
    }

    /// Resolves at the next [`Signal::raise`] or [`Signal::fire`]. After this call, check
    /// [`Signal::is_raised`] before waiting.
    pub fn arm(&self) -> oneshot::Receiver<()> {
        let (sender, receiver) = reactor::oneshot();
        if let Ok(mut wake) = self.wake.lock() {
            *wake = Some(sender);
        }
        receiver
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a follower waits half a second although records are ready.
    #[test]
    fn a_signal_before_or_after_arming_is_seen() {
        reactor::run(reactor::Config::default(), async {
            let signal = Signal::default();
            signal.raise(3);
            let armed = signal.arm();
            assert!(signal.is_raised());
            assert!(signal.take(3) && !signal.take(3));
            assert!(!signal.is_raised());
            signal.raise(1);
            assert_eq!(armed.await, Ok(()));
        })
        .unwrap();
    }
}
