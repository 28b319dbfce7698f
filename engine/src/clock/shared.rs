//! The clock that all threads of a broker share.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use reactor::Instant;
use reactor::sync::lock;
use types::Timestamp;

use super::majority::MajorityTime;
use super::sources::{Sources, agree, time_at};
use crate::planted::{self, Bug};

/// Corrects readings of the machine's clock, without a lock. The default corrects nothing: it is for logs outside a broker.
#[derive(Clone, Debug, Default)]
pub struct Clock(Option<Arc<Shared>>);

#[derive(Debug)]
struct Shared {
    sources: Mutex<Sources>,
    earliest_origin_ms: AtomicI64,
    latest_origin_ms: AtomicI64,
    skew_ms: AtomicI64,
}

impl Clock {
    /// Nothing expires by this clock until [`Clock::compare`] has confirmed the time.
    pub fn unconfirmed() -> Clock {
        Clock(Some(Arc::new(Shared {
            sources: Mutex::default(),
            earliest_origin_ms: AtomicI64::new(i64::MIN),
            latest_origin_ms: AtomicI64::new(i64::MIN),
            skew_ms: AtomicI64::new(0),
        })))
    }

    /// The time by which data expires, if the machine's clock shows `own`.
    pub fn earliest(&self, own: Timestamp) -> Timestamp {
        self.bounds(reactor::now(), own).0
    }

    /// The timestamp from which a retention will count, if the machine's clock shows `own`.
    pub fn latest(&self, own: Timestamp) -> Timestamp {
        self.bounds(reactor::now(), own).1
    }

    /// [`Clock::earliest`] and [`Clock::latest`].
    pub fn bounds(&self, now: Instant, own: Timestamp) -> (Timestamp, Timestamp) {
        let Some(shared) = &self.0 else { return (own, own) };
        let read = |origin_ms: &AtomicI64, bug| {
            let time = time_at(now, origin_ms.load(Ordering::Relaxed)).max(Timestamp(0));
            if agree(time.0, own.0) || planted::is(bug) {
                own
            } else {
                time
            }
        };
        (
            own.min(read(&shared.earliest_origin_ms, Bug::ExpiryByOwnClock)),
            own.max(read(&shared.latest_origin_ms, Bug::TimestampByOwnClock)),
        )
    }

    /// The cluster's time so far, without a recent jump.
    pub fn trusted(&self, now: Instant) -> Option<Timestamp> {
        lock(&self.0.as_ref()?.sources).trusted(now)
    }

    /// By how much the machine's clock is ahead of the majority. 0 while they agree.
    pub fn skew_ms(&self) -> i64 {
        self.0
            .as_ref()
            .map_or(0, |shared| shared.skew_ms.load(Ordering::Relaxed))
    }

    /// Call it with each answer of the controller, and about once a second with [`MajorityTime::Unknown`].
    pub fn compare(&self, majority: MajorityTime) {
        let Some(shared) = &self.0 else { return };
        let mut sources = lock(&shared.sources);
        let (now, had_jumped) = (reactor::now(), sources.jump_ms().is_some());
        sources.handle_reading(now, Timestamp(reactor::wall_ms()), majority);
        if let Some((earliest_ms, latest_ms)) = sources.bounds_ms() {
            shared.earliest_origin_ms.store(earliest_ms, Ordering::Relaxed);
            shared.latest_origin_ms.store(latest_ms, Ordering::Relaxed);
        }
        if let Some(jump_ms) = sources.jump_ms().filter(|_| !had_jumped) {
            tracing::info!(
                jump_ms,
                "the time of day has jumped: retention uses the earlier time for an hour"
            );
        }
        let ahead_ms = sources.skew_ms(now).unwrap_or(0);
        let had_skew = shared.skew_ms.swap(ahead_ms, Ordering::Relaxed) != 0;
        match (had_skew, ahead_ms != 0) {
            (false, true) => {
                tracing::warn!(ahead_ms, "this broker's clock differs from that of most brokers")
            }
            (true, false) => {
                tracing::info!("this broker's clock no longer differs from that of most brokers")
            }
            (false, false) | (true, true) => {}
        }
    }
}

impl PartialEq for Clock {
    fn eq(&self, other: &Clock) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }
}
