//! Remembers that the disk was behind, for a multiple of the time for which it was. Pure: the caller passes the time.
//!
//! With `acks=all`, the producers' bytes wait only at the slowest replica. Once that writes each byte once, another one is the slowest, and
//! the first has little to wait for. If it went back to the journal then, no two replicas would ever be fast together.

use std::time::Duration;

use reactor::Instant;

/// More than the number of replicas, each of which is the slowest in turn.
const FACTOR: u32 = 6;
const REMEMBERED_MAX: Duration = Duration::from_secs(2);
/// A longer time between two commits is a pause of the disk or of the producers, and no overload.
const COMMIT_GAP_MAX: Duration = Duration::from_millis(5);

#[derive(Debug, Default)]
pub(super) struct Overload {
    last_commit: Instant,
    until: Instant,
}

impl Overload {
    /// A commit has ended. If the disk is behind, returns until when that counts.
    pub(super) fn note_commit(&mut self, is_behind: bool, now: Instant) -> Option<Instant> {
        let elapsed = now.saturating_since(std::mem::replace(&mut self.last_commit, now));
        is_behind.then(|| {
            self.until =
                (self.until.max(now) + FACTOR * elapsed.min(COMMIT_GAP_MAX)).min(now + REMEMBERED_MAX);
            self.until
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For how many of ten seconds the overload counts, if each second begins with `behind_ms` of it.
    fn remembered_ms(behind_ms: u64) -> usize {
        let (mut overload, mut until) = (Overload::default(), Instant::default());
        let counts = |ms: &u64| {
            let now = Instant::from_nanos(ms * 1_000_000);
            until = overload.note_commit(ms % 1_000 < behind_ms, now).unwrap_or(until);
            now < until
        };
        (1..=10_000).filter(counts).count()
    }

    /// Breaks in production: three replicas get 60 % of one broker's throughput, or a short stall keeps all batches out of the journal.
    #[test]
    fn a_disk_that_is_often_behind_counts_as_behind_all_the_time() {
        assert_eq!((remembered_ms(200), remembered_ms(10)), (10_000, 595));
    }
}
