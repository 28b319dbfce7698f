//! Values that many threads read without a lock.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::clock::{Instant, now};

/// Keeps a field that changes often from slowing the readers of its neighbours.
#[derive(Debug, Default)]
#[repr(align(128))]
pub struct OwnCacheLine<T>(pub T);

/// A flag that clears itself at a given time. It is a hint: a thread may miss a change that another makes at the same moment.
#[derive(Debug, Default)]
pub struct ExpiringFlag {
    /// 0: the flag is clear, and readers need no clock.
    until_nanos: AtomicU64,
}

impl ExpiringFlag {
    pub fn set_until(&self, until: Instant) {
        self.until_nanos.store(until.as_nanos(), Relaxed);
    }

    #[inline]
    pub fn is_set(&self) -> bool {
        let until = self.until_nanos.load(Relaxed);
        let has_expired = until > 0 && now().as_nanos() >= until;
        if has_expired {
            self.until_nanos.store(0, Relaxed);
        }
        until > 0 && !has_expired
    }
}
