//! Whether the backups of the metadata and of the groups' offsets are up to date. Any thread may read it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reactor::Instant;

use super::counters::Counter;

/// A backup that has been due for so long is late, like an upload.
const LATE_AFTER: Duration = Duration::from_secs(10 * 60);

#[derive(Debug, Default)]
pub struct BackupStatus {
    pub errors: Counter,
    /// The shards that have begun a round of backups and not completed it, by their index.
    behind: Mutex<BTreeMap<usize, Behind>>,
}

#[derive(Debug)]
struct Behind {
    since: Instant,
    last_error: Option<String>,
}

impl BackupStatus {
    /// The shard looks for backups that are due. Its lag grows from the first call until [`BackupStatus::complete`], so a
    /// request that hangs shows as well as one that fails.
    pub fn begin(&self, shard: usize, now: Instant) {
        self.lock().entry(shard).or_insert(Behind {
            since: now,
            last_error: None,
        });
    }

    pub fn fail(&self, shard: usize, error: String) {
        self.errors.add(1);
        if let Some(behind) = self.lock().get_mut(&shard) {
            behind.last_error = Some(error);
        }
    }

    /// The shard has no backup to write.
    pub fn complete(&self, shard: usize) {
        self.lock().remove(&shard);
    }

    /// The longest time that a shard has been behind.
    pub fn lag(&self, now: Instant) -> Duration {
        let since = self.lock().values().map(|behind| behind.since).min();
        since.map_or(Duration::ZERO, |since| now.saturating_since(since))
    }

    /// Why the backups fail or are late. `None` if they are up to date.
    pub fn problem(&self, now: Instant) -> Option<String> {
        let error = self.lock().values().find_map(|behind| behind.last_error.clone());
        let lag = self.lag(now);
        error.or_else(|| {
            (lag >= LATE_AFTER).then(|| format!("none was written for {} minutes", lag.as_secs() / 60))
        })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<usize, Behind>> {
        self.behind.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a backup that hangs, or that fails on one shard only, is noticed at the restore.
    #[test]
    fn a_shard_is_behind_until_it_completes_a_round() {
        let (status, start) = (BackupStatus::default(), Instant::default());
        let later = start + LATE_AFTER;
        status.begin(0, start);
        assert_eq!(status.problem(start), None);
        status.begin(0, later);
        assert_eq!(status.lag(later), LATE_AFTER);
        assert!(status.problem(later).is_some());
        status.begin(1, later);
        status.fail(1, "denied".to_owned());
        status.complete(0);
        assert_eq!(status.problem(later).as_deref(), Some("denied"));
        status.complete(1);
        assert_eq!((status.problem(later), status.lag(later)), (None, Duration::ZERO));
    }
}
