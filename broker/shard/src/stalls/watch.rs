//! The stalls of one shard: takes the reports of its background work, logs the changes, and finds the work that has ended.

use std::cell::RefCell;
use std::fmt::Display;
use std::time::Duration;

use node::metrics::Snapshot;
use types::{Offset, TopicIdPartition};

use super::failures::{Change, Failure, Failures, Task, Work};
use crate::shard::Shard;

/// Beyond its configured waits, a follower needs at most this long to connect, open a session or a log, and fail again.
const RECONNECT_MAX: Duration = Duration::from_secs(15);

/// Failing rolls and mirrors are reported every second, and on a busy shard less often. After this long a silence, they have ended.
const REPORT_GAP_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Stalls(RefCell<Failures>);

/// A stall, for operators.
pub struct Stall {
    pub work: Work,
    pub key: TopicIdPartition,
    pub offset: Option<Offset>,
    pub cause: String,
}

impl Stalls {
    pub fn all(&self) -> Vec<Stall> {
        let failures = self.0.borrow();
        let stalls = failures.stalls().map(|(&(work, key), failure)| Stall {
            work,
            key,
            offset: failure.offset,
            cause: failure.cause.clone(),
        });
        stalls.collect()
    }

    pub fn collect(&self, out: &mut Snapshot) {
        let failures = self.0.borrow();
        for work in Work::ALL {
            out.gauge(
                "stalled_partitions",
                "Partitions whose background work has failed at one place for a minute or longer.",
                &[("work", work.name())],
                failures.stalls().filter(|(task, _)| task.0 == work).count() as f64,
            );
        }
    }
}

impl Shard {
    /// An attempt has failed, and another will follow. `offset` says how far the work has come.
    pub fn work_failed(
        &self,
        work: Work,
        key: &TopicIdPartition,
        offset: Option<Offset>,
        cause: &dyn Display,
    ) {
        let (task, cause, now) = ((work, *key), cause.to_string(), reactor::now());
        let change = self
            .stalls
            .0
            .borrow_mut()
            .handle_failure(now, task, offset, &cause);
        let is_logged = match (change, work) {
            (Change::Stalled, _) | (Change::BeganToFail, Work::Compaction | Work::Retention) => true,
            // Each restart of a leader interrupts its followers, and a brief shortage delays a roll. Moves and mirrors log their failures.
            (Change::BeganToFail, Work::Replication | Work::Roll | Work::Move | Work::Mirror)
            | (Change::Nothing, _) => false,
        };
        if !is_logged || !self.node.stall_lines.admits(log_omitted) {
            return;
        }
        let topic = &*self.topic_name(key);
        let (work, partition, offset) = (work.name(), key.partition.0, offset.map(|offset| offset.0));
        if change == Change::Stalled {
            tracing::warn!(work, topic, partition, offset, %cause, "background work has stalled");
        } else {
            tracing::error!(work, topic, partition, offset, %cause, "background work has failed");
        }
    }

    /// A follower could not fetch or store its next records. It reports no success: [`forget_ended`] finds its progress.
    pub(crate) fn replication_failed(&self, key: &TopicIdPartition, cause: &dyn Display) {
        if is_catching_up(self, key) {
            self.work_failed(
                Work::Replication,
                key,
                self.replication.fetchers.fetch_offset(key),
                cause,
            );
        }
    }

    /// Whether a leader or a follower may log a failed attempt. Followers repeat it for each partition, as long as the cause lasts.
    pub(crate) fn admits_replication_line(&self) -> bool {
        let omitted = |count| tracing::warn!(count, "omitted further lines about failed replication");
        self.node.replication_lines.admits(omitted)
    }

    /// The work has succeeded, or is no longer needed.
    pub(crate) fn work_ended(&self, work: Work, key: &TopicIdPartition) {
        let was_stalled = self.stalls.0.borrow_mut().handle_end(&(work, *key));
        if was_stalled && self.node.stall_lines.admits(log_omitted) {
            let topic = &*self.topic_name(key);
            let (work, partition) = (work.name(), key.partition.0);
            tracing::info!(work, topic, partition, "background work is no longer stalled");
        }
    }
}

/// Forgets the failures of work that has ended without a report. So deletions, changes of roles and replicated records need no hooks.
pub(crate) fn forget_ended(shard: &Shard) {
    let failures = shard.stalls.0.borrow();
    let ended = failures
        .iter()
        .filter(|(task, failure)| !persists(shard, task, failure));
    let ended = Vec::from_iter(ended.map(|(task, _)| *task));
    drop(failures);
    for (work, key) in ended {
        shard.work_ended(work, &key);
    }
}

fn persists(shard: &Shard, (work, key): &Task, failure: &Failure) -> bool {
    // An offline directory has its own reason, and no work runs in it.
    shard.has_online_replica(key)
        && match work {
            Work::Compaction => {
                let opened = shard.partitions.opened(key);
                opened.is_none_or(|partition| partition.config().cleanup_policy.compact)
            }
            Work::Retention => true,
            Work::Replication => {
                is_catching_up(shard, key)
                    && shard.replication.fetchers.fetch_offset(key) == failure.offset
                    && reactor::now().saturating_since(failure.last_at) <= fetch_retry_max(shard)
            }
            Work::Move => shard.has_marked_move(key),
            Work::Roll | Work::Mirror => reactor::now().saturating_since(failure.last_at) <= REPORT_GAP_MAX,
        }
}

/// Only followers outside the ISR count. The leader removes one that stays behind, and an idle one shows its recovery only by rejoining.
fn is_catching_up(shard: &Shard, key: &TopicIdPartition) -> bool {
    let image = shard.image();
    let partition = image.partition(key.topic_id, key.partition);
    partition.is_some_and(|partition| !partition.isr.contains(&shard.node.id))
        && shard.replication.fetchers.follows(key)
}

/// A follower without a failure in this time has recovered, even if it gets no records: it may be throttled, or barred from the ISR.
fn fetch_retry_max(shard: &Shard) -> Duration {
    let config = &shard.node.config.replication;
    let waits_ms = [
        config.socket_timeout_ms,
        config.fetch_wait_max_ms,
        config.fetch_backoff_ms,
    ];
    Duration::from_millis(waits_ms.into_iter().map(u64::from).sum()) + RECONNECT_MAX
}

fn log_omitted(count: u64) {
    tracing::warn!(
        count,
        "omitted further lines about background work: `ringlog cluster health` lists the stalls"
    );
}
