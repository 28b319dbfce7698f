//! Decides when failures of background work are a stall. Pure: no clock.
//!
//! ```text
//! (no entry) --failure--> failing --failure at the same offset, a minute later--> stalled
//!      ^                     |                                                       |
//!      +---------------------+------ progress, or the end of the work ---------------+
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use reactor::Instant;
use types::{Offset, TopicIdPartition};

/// A guess: longer than a restart, an election, and the 30 s after which a damaged range is given up.
const STALL_AFTER: Duration = Duration::from_secs(60);

/// This length is enough for a path and an error of the system.
const CAUSE_BYTES_MAX: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Compaction,
    Retention,
    /// A follower copies its leader's log.
    Replication,
    /// The balancer moves a replica to another log directory.
    Move,
    /// A log closes its active segment, and creates the next one.
    Roll,
    /// The leader of a mirror copies its source.
    Mirror,
}

impl Work {
    pub(super) const ALL: [Work; 6] = [
        Work::Compaction,
        Work::Retention,
        Work::Replication,
        Work::Move,
        Work::Roll,
        Work::Mirror,
    ];

    /// The label of the metric, which never changes.
    pub fn name(self) -> &'static str {
        match self {
            Work::Compaction => "compaction",
            Work::Retention => "retention",
            Work::Replication => "replication",
            Work::Move => "move",
            Work::Roll => "roll",
            Work::Mirror => "mirror",
        }
    }
}

pub(super) type Task = (Work, TopicIdPartition);

/// The tasks whose last attempt has failed. Healthy work has no entry, and a partition has at most one for each kind of work.
#[derive(Debug, Default)]
pub(super) struct Failures(BTreeMap<Task, Failure>);

/// Consecutive failures at one offset.
#[derive(Debug)]
pub(super) struct Failure {
    /// How far the work has come. `None` if it has no position.
    pub(super) offset: Option<Offset>,
    /// The cause of the last failure.
    pub(super) cause: String,
    first_at: Instant,
    pub(super) last_at: Instant,
}

impl Failure {
    /// Time alone makes no stall: the next attempt may succeed.
    pub(super) fn is_stall(&self) -> bool {
        self.last_at.saturating_since(self.first_at) >= STALL_AFTER
    }
}

/// The change that a failure makes to the state of its task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    BeganToFail,
    Stalled,
    Nothing,
}

impl Failures {
    pub(super) fn handle_failure(
        &mut self,
        now: Instant,
        task: Task,
        offset: Option<Offset>,
        cause: &str,
    ) -> Change {
        let earlier = self.0.get(&task).filter(|earlier| earlier.offset == offset);
        let failure = Failure {
            offset,
            cause: cause[..cause.floor_char_boundary(CAUSE_BYTES_MAX)].to_owned(),
            first_at: earlier.map_or(now, |earlier| earlier.first_at),
            last_at: now,
        };
        let change = match earlier {
            None => Change::BeganToFail,
            Some(earlier) if failure.is_stall() && !earlier.is_stall() => Change::Stalled,
            Some(_) => Change::Nothing,
        };
        self.0.insert(task, failure);
        change
    }

    /// The task has succeeded, made progress, or ended. Returns whether it was stalled.
    pub(super) fn handle_end(&mut self, task: &Task) -> bool {
        self.0.remove(task).is_some_and(|failure| failure.is_stall())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Task, &Failure)> {
        self.0.iter()
    }

    pub(super) fn stalls(&self) -> impl Iterator<Item = (&Task, &Failure)> {
        self.iter().filter(|(_, failure)| failure.is_stall())
    }
}

#[cfg(test)]
mod tests {
    use types::PartitionId;
    use uuid::Uuid;

    use super::Change::{BeganToFail, Nothing, Stalled};
    use super::*;

    fn task(work: Work) -> Task {
        (work, TopicIdPartition::new(Uuid::nil(), PartitionId(0)))
    }

    /// Compaction fails at these seconds and offsets.
    fn fail<const N: usize>(failures: &mut Failures, start: Instant, at: [(u64, i64); N]) -> [Change; N] {
        at.map(|(second, offset)| {
            let (now, cause) = (start + Duration::from_secs(second), format!("at {second}"));
            failures.handle_failure(now, task(Work::Compaction), Some(Offset(offset)), &cause)
        })
    }

    /// Breaks in production: stopped work stays unnoticed, or each of its attempts logs a warning.
    #[test]
    fn a_minute_of_failures_at_one_offset_is_one_stall() {
        let (mut failures, start) = (Failures::default(), reactor::now());
        assert_eq!(
            fail(&mut failures, start, [(0, 7), (59, 7)]),
            [BeganToFail, Nothing]
        );
        assert_eq!(failures.stalls().count(), 0);
        assert_eq!(
            fail(&mut failures, start, [(60, 7), (900, 7)]),
            [Stalled, Nothing]
        );
        let causes = Vec::from_iter(failures.stalls().map(|(_, failure)| &*failure.cause));
        assert_eq!(causes, ["at 900"]);
    }

    /// Breaks in production: work that advances between its failures, as over a flaky link, pages an operator.
    #[test]
    fn progress_restarts_the_minute() {
        let mut failures = Failures::default();
        let changes = fail(
            &mut failures,
            reactor::now(),
            [(0, 7), (60, 8), (120, 8), (121, 9)],
        );
        assert_eq!(changes, [BeganToFail, BeganToFail, Stalled, BeganToFail]);
        assert_eq!(failures.stalls().count(), 0);
    }

    /// Breaks in production: two unrelated failures make a stall, or working retention hides stopped compaction.
    #[test]
    fn an_end_clears_only_its_own_task() {
        let (mut failures, start) = (Failures::default(), reactor::now());
        fail(&mut failures, start, [(0, 7)]);
        assert!(!failures.handle_end(&task(Work::Compaction)));
        assert_eq!(
            fail(&mut failures, start, [(60, 7), (120, 7)]),
            [BeganToFail, Stalled]
        );
        assert!(!failures.handle_end(&task(Work::Retention)));
        assert!(failures.handle_end(&task(Work::Compaction)));
        assert_eq!(failures.iter().count(), 0);
    }

    /// Breaks in production: a long error, such as a bucket's response, is kept for each of 10,000 partitions.
    #[test]
    fn a_long_cause_is_truncated_between_characters() {
        let mut failures = Failures::default();
        failures.handle_failure(reactor::now(), task(Work::Move), None, &"€".repeat(1_000));
        let lengths = Vec::from_iter(failures.iter().map(|(_, failure)| failure.cause.len()));
        assert_eq!(lengths, [510]);
    }
}
