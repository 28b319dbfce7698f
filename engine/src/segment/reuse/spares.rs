//! Decides which deleted segments of a log wait for reuse, and for how long.
//!
//! A spare keeps the name that retention gave it, `*.log.deleted`, so every start removes it. It serves only its own log: the
//! records of one topic never lie in the files of another.

use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::time::Duration;

use reactor::Instant;
use reactor::disk::Space;

use super::space::{Claim, ReuseSpace};
use crate::segment::trash;
use types::Offset;

/// A log that takes longer to fill a segment gains little, and would keep deleted records on the disk for long. No segment is
/// reused for longer, either.
pub(super) const FILL_MAX: Duration = Duration::from_secs(3600);
/// A log keeps spares for the segments of this time: two of retention's default intervals.
const SUPPLY: Duration = Duration::from_secs(600);
/// A log without appends for this time gives its space back.
const IDLE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Spare {
    pub(crate) path: PathBuf,
    pub(super) claim: Claim,
    since: Instant,
}

#[derive(Debug, Default)]
pub(crate) struct Spares {
    /// The oldest first. The newest is used next, so that a surplus grows old.
    waiting: Vec<Spare>,
    /// The time that the last segment took to fill. `None`: the log would not gain from reuse.
    fill: Option<Duration>,
    /// The end of the log, and since when it is there.
    seen: (Offset, Instant),
    ban: Weak<ReuseBan>,
    /// Bytes of the batches in the active segment that bypassed the journal, or would in a reused segment.
    large_bytes: u64,
}

/// While this exists, no roll starts the reuse of segments. A close that fails or is cancelled drops it.
#[derive(Debug)]
pub(crate) struct ReuseBan;

impl Spares {
    #[must_use]
    pub(crate) fn ban(&mut self) -> Rc<ReuseBan> {
        let ban = self.ban.upgrade().unwrap_or_else(|| Rc::new(ReuseBan));
        self.ban = Rc::downgrade(&ban);
        ban
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn take(&mut self) -> Option<Spare> {
        self.waiting.pop()
    }

    pub(crate) fn has_room(&self) -> bool {
        let supplied = |fill: Duration| fill.saturating_mul(self.waiting.len() as u32);
        self.fill.is_some_and(|fill| supplied(fill) < SUPPLY)
    }

    fn remove_oldest(&mut self, count: usize) {
        let removed = self.waiting.drain(..count);
        trash::unlink_later(removed.map(|spare| spare.path).collect(), 0);
    }

    /// Whether the log would gain from reuse.
    pub(crate) fn are_wanted(&self) -> bool {
        self.fill.is_some()
    }

    pub(crate) fn note_large_batch(&mut self, bytes: u64) {
        self.large_bytes += bytes;
    }

    /// The active segment closes with `size_bytes`, after `fill_ms`. Small batches go through the journal in any case.
    pub(crate) fn judge(&mut self, size_bytes: u64, fill_ms: i64) {
        let fill = Duration::from_millis(fill_ms.max(1) as u64);
        let has_large_batches = 2 * std::mem::take(&mut self.large_bytes) > size_bytes;
        self.fill = (has_large_batches && fill <= FILL_MAX && self.ban.strong_count() == 0).then_some(fill);
    }

    /// Returns whether `space` has room for the file, which then waits.
    pub(crate) fn keep(&mut self, path: PathBuf, bytes: u64, space: &ReuseSpace, disk: Space) -> bool {
        let since = reactor::now();
        let Some(claim) = space.claim(bytes, disk) else {
            return false;
        };
        self.waiting.push(Spare { path, claim, since });
        true
    }

    /// Whether the log has ended at `end_offset` for a long time.
    pub(crate) fn is_idle(&mut self, end_offset: Offset, now: Instant) -> bool {
        if self.seen.0 != end_offset {
            self.seen = (end_offset, now);
        }
        now.saturating_since(self.seen.1) > IDLE_MAX
    }

    /// Removes the spares that have waited too long, or whose space the disk needs.
    pub(crate) fn trim(&mut self, space: &ReuseSpace, disk: Space, now: Instant) {
        let wait_max = SUPPLY + self.fill.unwrap_or_default();
        let is_old = |spare: &Spare| now.saturating_since(spare.since) > wait_max;
        self.remove_oldest(self.waiting.partition_point(is_old));
        while space.is_exceeded(disk) && !self.is_empty() {
            self.remove_oldest(1);
        }
    }

    /// Returns the files of all spares, which the caller removes. No further one is wanted until the next roll.
    #[must_use]
    pub(crate) fn give_up(&mut self) -> Vec<PathBuf> {
        self.fill = None;
        self.waiting.drain(..).map(|spare| spare.path).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a log of small batches, or one that closes, keeps deleted records on the disk for nothing.
    #[test]
    fn only_logs_that_fill_segments_quickly_with_large_batches_want_spares() {
        let mut spares = Spares::default();
        let mut judge = |large_bytes, fill_ms| {
            spares.note_large_batch(large_bytes);
            spares.judge(100, fill_ms);
            spares.are_wanted()
        };
        assert_eq!(
            [judge(51, 10), judge(50, 10), judge(100, 3_600_001)],
            [true, false, false]
        );
        let _ban = spares.ban();
        spares.note_large_batch(100);
        spares.judge(100, 10);
        assert!(!spares.are_wanted());
    }
}
