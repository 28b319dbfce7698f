//! This broker's registration, and its session: until when no other broker can lead its partitions.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use engine::clock::Clock;
use reactor::Instant;

use super::health::Health;
use types::{BrokerEpoch, DirectoryId};

/// Shared by all threads of the broker; written by the control thread. A read costs one load.
#[derive(Debug)]
pub struct Session {
    /// -1: not registered.
    epoch: AtomicI64,
    /// On the clock of [`reactor::now`], in nanoseconds.
    live_until: AtomicU64,
    /// According to the controller's last answer.
    fenced: AtomicBool,
    /// Log directories that cannot be used. Every heartbeat reports them.
    offline: Mutex<Vec<DirectoryId>>,
    clock: Clock,
    health: Health,
}

impl Default for Session {
    fn default() -> Session {
        Session {
            epoch: AtomicI64::new(-1),
            live_until: AtomicU64::new(0),
            fenced: AtomicBool::new(true),
            offline: Mutex::default(),
            clock: Clock::unconfirmed(),
            health: Health::default(),
        }
    }
}

impl Session {
    /// Broker epoch of the current registration; `None` before the first.
    pub fn broker_epoch(&self) -> Option<BrokerEpoch> {
        let epoch = self.epoch.load(Ordering::Acquire);
        (epoch >= 0).then_some(BrokerEpoch(epoch))
    }

    /// Whether the broker may answer acks=0, acks=1 and reads. Ask after the I/O is done. acks=all does not
    /// depend on it.
    #[inline]
    pub fn is_live(&self, now: Instant) -> bool {
        now.as_nanos() < self.live_until.load(Ordering::Acquire)
    }

    /// Whether the broker is fenced, as far as it knows.
    pub fn is_fenced(&self) -> bool {
        self.fenced.load(Ordering::Acquire)
    }

    /// This broker's clock, which each heartbeat compares with those of the others.
    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Whether clients are better off without this broker: its disk hangs, and others may lead its partitions.
    pub fn is_out_of_service(&self, now: Instant) -> bool {
        !self.is_live(now) && self.health.disks().is_hung
    }

    /// Reports unusable directories with every heartbeat. The controller then moves the leaderships of their
    /// partitions.
    pub fn set_offline(&self, directories: Vec<DirectoryId>) {
        *self.offline.lock().unwrap_or_else(PoisonError::into_inner) = directories;
    }

    pub(super) fn offline(&self) -> Vec<DirectoryId> {
        self.offline
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(super) fn registered(&self, epoch: BrokerEpoch) {
        self.epoch.store(epoch.0, Ordering::Release);
    }

    /// The controller has promised that no other broker leads this one's partitions before `until`.
    pub(super) fn extend(&self, until: Instant) {
        self.live_until.fetch_max(until.as_nanos(), Ordering::AcqRel);
    }

    pub(super) fn set_fenced(&self, fenced: bool) {
        self.fenced.store(fenced, Ordering::Release);
    }

    /// The broker is the cluster's only one: no other broker can lead its partitions.
    pub(super) fn set_unlimited(&self) {
        self.live_until.store(u64::MAX, Ordering::Release);
        self.set_fenced(false);
    }
}
