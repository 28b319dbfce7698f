//! Learns from the durations of writes what limits the syncs of many logs. Pure: the caller passes the time.

use std::time::Duration;

use reactor::Instant;

/// A disk that has ever fsynced faster is local.
const ROUND_TRIP_MIN: Duration = Duration::from_micros(500);
/// Above this mean, the disk lacks operations. The 24 syncs that run together then end at a rate of 600 a second.
const SYNC_MAX: Duration = Duration::from_millis(40);
/// A larger sync may be slow because of its bytes.
const TIMED_BYTES_MAX: u64 = 64 << 10;
/// Only further syncs would show that the disk has recovered, so the verdict ends after this time.
const SLOW_FOR: Duration = Duration::from_secs(10);
const SYNCS_IN_MEAN: u32 = 128;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskKind {
    /// The core limits its syncs.
    Local,
    /// A network disk that keeps up with the syncs of many logs.
    Network,
    /// A hard disk, or a network disk with few operations.
    Slow,
}

#[derive(Debug, Default)]
pub(crate) struct DiskSpeed {
    is_local: bool,
    mean_sync: Duration,
    slow_until: Instant,
}

impl DiskSpeed {
    /// Records the duration of a write of the journal.
    pub(crate) fn note_frame(&mut self, took: impl FnOnce() -> Duration) {
        self.is_local = self.is_local || took() < ROUND_TRIP_MIN;
    }

    /// Records the duration of a log's own write and sync.
    pub(crate) fn note_sync(&mut self, bytes: u64, took: Duration, now: Instant) {
        if !(1..=TIMED_BYTES_MAX).contains(&bytes) {
            return;
        }
        // One pause of the disk delays all running syncs, and must not decide alone.
        self.mean_sync = (self.mean_sync * (SYNCS_IN_MEAN - 1) + took.min(2 * SYNC_MAX)) / SYNCS_IN_MEAN;
        if self.mean_sync > SYNC_MAX {
            (self.mean_sync, self.slow_until) = (SYNC_MAX * 3 / 4, now + SLOW_FOR);
        }
    }

    pub(crate) fn kind(&self, now: impl FnOnce() -> Instant) -> DiskKind {
        match self.is_local {
            true => DiskKind::Local,
            false if now() < self.slow_until => DiskKind::Slow,
            false => DiskKind::Network,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DiskKind::{Local, Network, Slow};
    use super::*;

    /// Breaks in production: a hard disk gets a sync for each batch, or a cloud disk gets each byte twice after one pause.
    #[test]
    fn only_many_slow_and_small_syncs_make_a_disk_slow() {
        let (mut speed, now) = (DiskSpeed::default(), Instant::default());
        speed.note_frame(|| Duration::from_millis(1));
        for (count, kib, ms, expected) in [
            (500, 30, 12, Network),
            (24, 30, 900, Network),
            (500, 300, 90, Network),
            (100, 30, 60, Slow),
        ] {
            (0..count).for_each(|_| speed.note_sync(kib << 10, Duration::from_millis(ms), now));
            assert_eq!(speed.kind(|| now), expected, "after {count} of {ms} ms");
        }
        assert_eq!(speed.kind(|| now + SLOW_FOR), Network);
        speed.note_frame(|| Duration::from_micros(140));
        assert_eq!(speed.kind(|| now), Local);
    }
}
