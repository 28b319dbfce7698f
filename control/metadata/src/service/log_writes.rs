//! Whether the metadata log accepts writes, and when it took the last one. Reported to operators on every
//! broker.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use reactor::Instant;

/// Why the cluster's metadata cannot be changed at the moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub reason: String,
    /// When this broker noticed. Elections take a moment: only a refusal longer than a session is worth an
    /// alarm.
    pub since: Instant,
}

/// Shared by all threads of the broker; written by the control thread.
#[derive(Debug, Default)]
pub struct LogWrites {
    /// On the clock of [`reactor::now`], in nanoseconds; 0: never.
    appended_at: AtomicU64,
    /// Indexed by [`Obstacle`]. Each ends independently: a new controller makes no space in the store.
    obstacles: Mutex<[Option<Refusal>; 5]>,
}

/// Reasons why a request cannot reach the log. The first one is reported.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The log has ended, and the next store does not have it yet.
    Move,
    /// The store, or the other voters of the quorum, do not answer. The reason names them. See
    /// [`super::store_watch`].
    Store,
    /// The log rejects writes: no space, no permission, no answer.
    Refused,
    /// An append has been waiting for the store for long.
    SlowAppend,
    /// There is no controller, or it does not answer.
    Controller,
}

impl LogWrites {
    /// `None`: the metadata log accepts writes, as far as this broker knows.
    pub fn refusal(&self) -> Option<Refusal> {
        self.lock().iter().flatten().next().cloned()
    }

    /// When this broker last saw an append: acknowledged to it as the controller, or read by it as a
    /// follower. `None`: not since it started.
    pub fn last_append(&self) -> Option<Instant> {
        let nanos = self.appended_at.load(Ordering::Relaxed);
        (nanos > 0).then(|| Instant::from_nanos(nanos))
    }

    pub(super) fn appended(&self) {
        let now = reactor::now().as_nanos().max(1);
        self.appended_at.store(now, Ordering::Relaxed);
    }

    /// `None` clears the obstacle. One that continues keeps its start time and takes the latest reason.
    pub(super) fn set(&self, obstacle: Obstacle, reason: Option<&str>) {
        let mut obstacles = self.lock();
        let known = &mut obstacles[obstacle as usize];
        *known = reason.map(|reason| Refusal {
            reason: reason.to_owned(),
            since: known.as_ref().map_or_else(reactor::now, |known| known.since),
        });
    }

    fn lock(&self) -> MutexGuard<'_, [Option<Refusal>; 5]> {
        self.obstacles.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
