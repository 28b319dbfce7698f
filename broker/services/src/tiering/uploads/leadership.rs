//! One leader epoch of one partition: its rules, when it is due, and its status for metrics.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::TopicConfig;
use engine::log::Log;
use engine::planted::{self, Bug};
use net::tiers::Tail;
use node::remote::counters::PartitionStatus;
use node::remote::topic_folder;
use node::remote::upload_rounds::Round;
use shard::partition::Partition;
use tiered::catalog::Catalog;
use tiered::format::Writer;
use tiered::rules::{Action, Lag, LogFacts, Mode, Outcome, Policy, Uploader};
use types::{LeaderEpoch, Offset, ProducerId, Timestamp, TopicIdPartition};

use super::error::ActionError;
use super::limits::Limits;

/// The broker logs one failure in this time. The status of each partition has its own last error.
const LOG_FAILURE_EVERY: Duration = Duration::from_secs(60);
/// After a restore, the id of a schema that the bucket lacks is given again, although uploaded records may name it. Schemas change
/// seldom, so early uploads cost little.
const SCHEMAS_ROLL_MS: u64 = 10_000;

/// Shared by the scan and the partition's job. The scan leaves it alone while the job runs.
pub(super) struct Leadership {
    pub(super) key: TopicIdPartition,
    pub(super) topic: Arc<str>,
    pub(super) writer: Writer,
    pub(super) catalog: Catalog,
    pub(super) has_job: Cell<bool>,
    /// `None` until the log is open for the first time.
    uploader: RefCell<Option<Box<Uploader>>>,
    due_at: Cell<Option<Timestamp>>,
    /// The start, the end and the cleaned offset of the log, when `due_at` was computed.
    seen: Cell<Option<(Offset, Offset, Option<Offset>)>>,
    /// The first offset that the bucket lacked at the last look. `None`: unknown, or the bucket has other records than the log.
    next: Cell<Option<Offset>>,
    /// The end of the log when this leader learnt of a round of `ringlog cluster upload`.
    urgent: Cell<Option<(Round, Offset)>>,
    last_error: RefCell<Option<String>>,
    published: RefCell<Option<PartitionStatus>>,
    has_ended: Cell<bool>,
}

/// The state of a partition in a round of `ringlog cluster upload`.
pub(super) enum Progress {
    /// `has_grown`: the log has newer records, which the bucket lacks.
    Uploaded {
        has_grown: bool,
    },
    Missing(Tail),
}

pub(super) fn mode_of(config: &TopicConfig) -> Mode {
    match (config.remote.is_tiered, config.remote.has_backup) {
        (true, _) => Mode::Tiered,
        (false, true) => Mode::Backup,
        (false, false) => Mode::Off,
    }
}

/// The machine's time, and by how much it may be ahead of the true time.
fn now_and_doubt_ms(limits: &Limits) -> (Timestamp, u64) {
    let now = wall_now();
    if planted::is(Bug::RemoteExpiryByOwnClock) {
        return (now, 0);
    }
    let earliest = limits.shard.node.session.clock().earliest(now);
    (now, now.0.abs_diff(earliest.0))
}

pub(super) fn wall_now() -> Timestamp {
    Timestamp(reactor::wall_ms())
}

impl Leadership {
    pub(super) fn new(
        limits: &Limits,
        key: TopicIdPartition,
        topic: &Arc<str>,
        leader_epoch: LeaderEpoch,
        config: &TopicConfig,
    ) -> Leadership {
        let folder = topic_folder(&limits.shard.node.cluster_id, topic, key.topic_id, config);
        let generation = config
            .remote
            .restored
            .as_ref()
            .map_or(0, |restored| restored.generation);
        Leadership {
            key,
            topic: topic.clone(),
            writer: Writer {
                generation,
                leader_epoch,
            },
            catalog: Catalog::new(limits.remote.bucket.clone(), folder.partition(key.partition)),
            has_job: Cell::new(false),
            uploader: RefCell::new(None),
            due_at: Cell::new(Some(wall_now())),
            seen: Cell::new(None),
            next: Cell::new(None),
            urgent: Cell::new(None),
            last_error: RefCell::new(None),
            published: RefCell::new(None),
            has_ended: Cell::new(false),
        }
    }

    /// Whether the replica leads in this epoch, and is in service.
    pub(super) fn holds(&self, partition: &Partition) -> bool {
        let is_led = partition.leads() && partition.leader_epoch() == self.writer.leader_epoch.0;
        is_led && !self.has_ended.get() && partition.log.fault().is_none()
    }

    /// The partition, if its log is open and this leadership lasts.
    pub(super) fn opened(&self, limits: &Limits) -> Option<Rc<Partition>> {
        limits
            .shard
            .partitions
            .opened(&self.key)
            .filter(|partition| self.holds(partition))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    pub(super) fn end(&self, limits: &Limits) {
        self.publish(limits, None);
        self.has_ended.set(true);
    }

    /// The configuration has changed, so a closed log must be opened again.
    pub(super) fn look_soon(&self) {
        self.seen.set(None);
    }

    /// The log could not be opened. Other closed logs go first.
    pub(super) fn postpone(&self) {
        self.due_at.set(Some(wall_now()));
    }

    /// Since when the closed log has to be opened. It may have changed after the last look, or without one.
    pub(super) fn closed_due_at(&self, limits: &Limits, now: Timestamp) -> Option<Timestamp> {
        let partitions = &limits.shard.partitions;
        let due_at = || self.due_at.get().filter(|at| *at <= now);
        match self.seen.get() {
            Some(seen @ (_, end, _)) if partitions.closed_offsets(&self.key) == Some(seen) => {
                if self.join_round(limits, end) && self.next.get() < Some(end) {
                    self.due_at.set(Some(now));
                }
                due_at().filter(|_| limits.may_write())
            }
            _ => partitions.has_records(&self.key).then(|| due_at().unwrap_or(now)),
        }
    }

    /// The offset up to which the current round waits for this partition. `None` until the leader has joined the round.
    fn urgent_below(&self, limits: &Limits) -> Option<Offset> {
        let (round, end) = self.urgent.get()?;
        (limits.round.get() == Some(round)).then_some(end)
    }

    /// Returns whether there is a round, and it is new to this leader.
    fn join_round(&self, limits: &Limits, end: Offset) -> bool {
        let is_new = limits.round.get().is_some() && self.urgent_below(limits).is_none();
        if is_new {
            self.urgent.set(limits.round.get().map(|round| (round, end)));
        }
        is_new
    }

    pub(super) fn progress(&self, limits: &Limits) -> Progress {
        let (next, below) = (self.next.get(), self.urgent_below(limits));
        if !limits.shard.partitions.has_records(&self.key) || (below.is_some() && next >= below) {
            let has_grown = self.seen.get().is_some_and(|(_, end, _)| next < Some(end));
            return Progress::Uploaded { has_grown };
        }
        Progress::Missing(Tail {
            topic: self.topic.to_string(),
            partition: self.key.partition.0,
            from: next.map(|next| next.0),
            below: below.map(|below| below.0),
            cause: self.published.borrow().as_ref().and_then(PartitionStatus::cause),
        })
    }

    /// Uploads and their pauses follow the machine's clock. The retention is longer by as much as that clock may be ahead.
    fn policy(&self, limits: &Limits, partition: &Partition, doubt_ms: u64) -> Policy {
        self.join_round(limits, partition.log.end_offset());
        let policy = policy_of(limits, partition);
        Policy {
            retention_ms: policy.retention_ms.map(|ms| ms.saturating_add(doubt_ms)),
            urgent_below: self.urgent_below(limits).unwrap_or(Offset::ZERO),
            ..policy
        }
    }

    /// Shows the open log to the rules, and publishes the status. Returns whether an action is due.
    pub(super) fn look(&self, limits: &Limits, partition: &Partition) -> bool {
        let (now, doubt_ms) = now_and_doubt_ms(limits);
        let (log, policy) = (&partition.log, self.policy(limits, partition, doubt_ms));
        let facts = LogFacts::of(log);
        let mut uploader = self.uploader.borrow_mut();
        let uploader =
            uploader.get_or_insert_with(|| Box::new(Uploader::new(now, self.writer, reactor::random_u64())));
        let lag = uploader.handle_tick(now, &facts, &policy);
        let mut due_at = uploader.next_deadline(now, &facts, &policy);
        if doubt_ms > 0 {
            // The doubt may end while the log is closed.
            let check_ms = limits.shard.node.config.log.retention_check_interval_ms;
            due_at = due_at.map(|at| at.min(Timestamp(now.0.saturating_add_unsigned(check_ms))));
        }
        self.due_at.set(due_at);
        self.seen
            .set(Some((facts.log_start, facts.end, log.cleaned_offset())));

        let is_due = due_at.is_some_and(|at| at <= now);
        let refusal = uploader.refusal().map(ToString::to_string);
        let next = lag.part.end.max(facts.log_start);
        self.next
            .set((refusal.is_none() && next <= facts.end).then_some(next));
        let problem = || {
            is_due
                .then(|| limits.remote.problem())
                .flatten()
                .map(|problem| problem.to_string())
        };
        let error = refusal
            .or_else(problem)
            .or_else(|| self.last_error.borrow().clone());
        let is_of_interest =
            policy.mode != Mode::Off || lag.part.segment_count + lag.garbage_count > 0 || error.is_some();
        self.publish(
            limits,
            is_of_interest.then(|| self.status(log, &policy, &lag, error)),
        );
        is_due && limits.may_write()
    }

    /// The next action, and the policy under which it was decided.
    pub(super) fn poll_action(&self, limits: &Limits, partition: &Partition) -> Option<(Action, Policy)> {
        if !self.look(limits, partition) {
            return None;
        }
        let (now, doubt_ms) = now_and_doubt_ms(limits);
        let policy = self.policy(limits, partition, doubt_ms);
        let mut uploader = self.uploader.borrow_mut();
        let uploader = uploader.as_mut()?;
        let action = uploader.poll_action(now, &LogFacts::of(&partition.log), &policy);
        if let Some(refusal) = uploader.refusal() {
            self.log_failure(limits, refusal);
        }
        Some((action?, policy))
    }

    pub(super) fn handle_result(
        &self,
        limits: &Limits,
        policy: &Policy,
        action: Action,
        result: Result<Outcome, ActionError>,
    ) {
        let outcome = result.unwrap_or_else(|error| {
            self.log_failure(limits, &error);
            self.last_error.replace(Some(error.to_string()));
            Outcome::Failed
        });
        if let Some(uploader) = self.uploader.borrow_mut().as_mut() {
            uploader.handle_outcome(wall_now(), policy, action, outcome);
            if !uploader.is_failing() {
                self.last_error.take();
            }
        }
    }

    fn log_failure(&self, limits: &Limits, error: &dyn std::fmt::Display) {
        let (topic, partition) = (&*self.topic, self.key.partition.0);
        if !self.has_ended.get()
            && limits
                .remote
                .counters
                .may_log_failure(reactor::now(), LOG_FAILURE_EVERY)
        {
            tracing::warn!(topic, partition, %error, "uploads or deletions wait; further failures are not logged for a minute");
        } else {
            tracing::debug!(topic, partition, %error, "uploads or deletions wait");
        }
    }

    fn status(&self, log: &Log, policy: &Policy, lag: &Lag, last_error: Option<String>) -> PartitionStatus {
        PartitionStatus {
            topic: self.topic.clone(),
            is_backup: policy.mode == Mode::Backup,
            end: (lag.part.end > Offset::ZERO).then_some(lag.part.end),
            remote_bytes: lag.part.size_bytes,
            remote_segments: lag.part.segment_count,
            lag_bytes: lag.size_bytes,
            lag_segments: lag.segment_count,
            oldest_pending: lag.oldest_pending,
            due_since: lag.due_since,
            open_transaction: lag.is_unstable.then(|| oldest_transaction(log)).flatten(),
            delete_lag_segments: lag.garbage_count,
            delete_lag_bytes: lag.garbage_bytes,
            last_error,
        }
    }

    /// Takes the broker's lock only for a change.
    fn publish(&self, limits: &Limits, status: Option<PartitionStatus>) {
        if !self.has_ended.get() && *self.published.borrow() != status {
            limits.remote.counters.set_partition(self.key, status.clone());
            self.published.replace(status);
        }
    }
}

fn policy_of(limits: &Limits, partition: &Partition) -> Policy {
    let config = partition.config();
    let mut policy = Policy::new(mode_of(&config), &config, &limits.remote.config);
    if limits.shard.node.registry.is_some() && *partition.topic == *registry::TOPIC {
        policy.roll_ms = policy.roll_ms.min(SCHEMAS_ROLL_MS);
    }
    policy
}

/// The transaction that holds the last stable offset. `None` if the high watermark holds it.
fn oldest_transaction(log: &Log) -> Option<(ProducerId, Offset)> {
    let start = log.last_stable_offset();
    if start == log.high_watermark() {
        return None;
    }
    let mut producers = log.producers().into_iter();
    let producer = producers.find(|producer| {
        producer
            .current_transaction_start
            .is_some_and(|first| first <= start)
    })?;
    Some((producer.producer_id, producer.current_transaction_start?))
}
