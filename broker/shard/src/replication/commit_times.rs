//! Decides how long a fetcher waits for the commits of a response. Pure.
//!
//! Commits that end together should share the fetch that acknowledges them. But a slow log or a slow directory must not delay the other
//! partitions of the connection. So a *late* commit continues in its own task, and a later fetch acknowledges it.

use std::time::Duration;

use node::log_dirs::DirIndex;
use reactor::Instant;

/// A commit is late after this multiple of a round trip and a commit in the fastest directory, within the limits below.
const LATE_FACTOR: u32 = 3;
/// A fetch cannot wait for less than a millisecond, which would be too much on top of a shorter commit.
const LATE_AFTER_MIN: Duration = Duration::from_millis(4);
const LATE_AFTER_MAX: Duration = Duration::from_millis(200);
const COMMITS_IN_MEAN: u32 = 8;
/// Only the next fetch can acknowledge a late commit. So each fetch waits for only this part of the commit's time.
const POLLS_PER_COMMIT: u32 = 8;

/// A directory without commits for this time has no producers to protect.
const UNUSED_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct CommitTimes {
    /// For each log directory, the mean time of a commit and the end of the last one.
    means: Vec<Option<(Duration, Instant)>>,
    /// The shortest time of a fetch. The acknowledgement of a late commit may lose that much.
    round_trip: Option<Duration>,
}

impl CommitTimes {
    pub(super) fn note_commit(&mut self, dir: DirIndex, began: Instant, now: Instant) {
        if self.means.len() <= dir.index() {
            self.means.resize(dir.index() + 1, None);
        }
        for mean in &mut self.means {
            mean.take_if(|(_, ended)| *ended + UNUSED_AFTER <= now);
        }
        // One stall must not make a directory look slow for long.
        let took = now.saturating_since(began).min(2 * LATE_AFTER_MAX);
        let before = self.means[dir.index()].map_or(took, |(mean, _)| mean);
        self.means[dir.index()] = Some(((before * (COMMITS_IN_MEAN - 1) + took) / COMMITS_IN_MEAN, now));
    }

    pub(super) fn note_fetch(&mut self, took: Duration) {
        self.round_trip = Some(self.round_trip.map_or(took, |known| known.min(took)));
    }

    /// Zero before the directory's first commit.
    fn mean(&self, dir: DirIndex) -> Duration {
        self.means
            .get(dir.index())
            .copied()
            .flatten()
            .unwrap_or_default()
            .0
    }

    /// The time after which a commit in this directory is late. Zero if most of them are.
    pub(super) fn late_after(&self, dir: DirIndex) -> Duration {
        let fastest = self.means.iter().flatten().map(|(mean, _)| *mean).min();
        let cycle = fastest.unwrap_or(LATE_AFTER_MAX) + self.round_trip.unwrap_or_default();
        let limit = (cycle * LATE_FACTOR).clamp(LATE_AFTER_MIN, LATE_AFTER_MAX);
        if self.mean(dir) > limit {
            Duration::ZERO
        } else {
            limit
        }
    }

    /// The longest wait of a fetch beside a late commit of this age.
    pub(super) fn fetch_wait(&self, dir: DirIndex, age: Duration) -> Duration {
        self.mean(dir).max(age) / POLLS_PER_COMMIT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: ordinary commits on a slow disk, or beside a distant leader, cost further fetches.
    #[test]
    fn a_commit_is_late_only_after_several_usual_cycles() {
        let (ms, start) = (Duration::from_millis, Instant::default());
        for (commit_ms, round_trip_ms, late_ms) in [(1, 0, 4), (20, 1, 63), (1, 30, 93), (100, 1, 200)] {
            let mut times = CommitTimes::default();
            times.note_commit(DirIndex::FIRST, start, start + ms(300));
            times.note_commit(
                DirIndex::FIRST,
                start + ms(70_000),
                start + ms(70_000 + commit_ms),
            );
            times.note_fetch(ms(round_trip_ms));
            times.note_fetch(ms(500));
            assert_eq!(times.late_after(DirIndex::FIRST), ms(late_ms));
        }
    }
}
