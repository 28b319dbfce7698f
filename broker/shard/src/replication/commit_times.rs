//! Decides how long a fetcher waits for the commits of a response. Pure.
//!
//! Commits that end together should share the fetch that acknowledges them. But a slow log or a slow directory must not delay the other
//! partitions of the connection. So a *late* commit continues in its own task, and a later fetch acknowledges it.

use std::time::Duration;

use node::log_dirs::DirIndex;

/// A commit is late after this multiple of the mean time in the fastest directory, within the limits below.
const LATE_FACTOR: u32 = 3;
/// A fetch cannot wait for less than a millisecond, which would be too much on top of a shorter commit.
const LATE_AFTER_MIN: Duration = Duration::from_millis(4);
const LATE_AFTER_MAX: Duration = Duration::from_millis(200);
const COMMITS_IN_MEAN: u32 = 8;
/// Only the next fetch can acknowledge a late commit. So each fetch waits for only this part of the commit's time.
const POLLS_PER_COMMIT: u32 = 8;

/// The mean time of a commit in each log directory.
#[derive(Default)]
pub(super) struct CommitTimes(Vec<Option<Duration>>);

impl CommitTimes {
    pub(super) fn note(&mut self, dir: DirIndex, took: Duration) {
        if self.0.len() <= dir.index() {
            self.0.resize(dir.index() + 1, None);
        }
        // One stall must not make a directory look slow for long.
        let took = took.min(2 * LATE_AFTER_MAX);
        let mean = self.0[dir.index()].get_or_insert(took);
        *mean = (*mean * (COMMITS_IN_MEAN - 1) + took) / COMMITS_IN_MEAN;
    }

    /// Zero before the directory's first commit.
    pub(super) fn mean(&self, dir: DirIndex) -> Duration {
        self.0.get(dir.index()).copied().flatten().unwrap_or_default()
    }

    /// The time after which a commit in this directory is late. Zero if most of them are.
    pub(super) fn late_after(&self, dir: DirIndex) -> Duration {
        let fastest = self.0.iter().flatten().min().unwrap_or(&LATE_AFTER_MAX);
        let limit = (*fastest * LATE_FACTOR).clamp(LATE_AFTER_MIN, LATE_AFTER_MAX);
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
