//! Closes idle logs, and opens them now and then for work that is due by time alone.

use std::rc::Rc;
use std::time::Duration;

use node::log_dirs::{ClosedPartition, LastState};
use types::{ErrorCode, Offset, Timestamp, TopicIdPartition};

use super::Shard;
use super::image_changes::apply_after_truncation;
use super::maintenance::{clean_partition, retain_partition, scrub_partition, scrub_rules};
use super::open_queue::OpenQueue;
use super::opening::open_for_queue;
use super::partitions::Slot;
use super::topic_config;
use crate::partition::Partition;
use crate::replication::damage;
use crate::stalls::Work;

/// How often to look for logs that are idle, or due for maintenance.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Closed logs opened per look, one after the other. A guess: ten thousand take ten minutes, with seconds of
/// work for the shard.
const VISITS_PER_CHECK: usize = 16;

/// How often a closed compacted log is opened. Its dirty ratio and its compaction lags change with time; this
/// interval covers all of them.
const COMPACTED_VISIT_MS: i64 = 60 * 60 * 1000;

/// Closes logs that were unused for `ringlog.log.idle.ms`, unless the cache keeps their records for a consumer.
pub async fn close_idle(shard: Rc<Shard>) {
    let idle = Duration::from_millis(shard.node.config.log.idle_ms);
    while !shard.partitions.is_stopping() {
        reactor::sleep(CHECK_EVERY).await;
        let now = reactor::now();
        for key in shard
            .partitions
            .idle_keys(|partition| partition.idle_for(now) >= idle)
        {
            close(&shard, &key, |partition| {
                partition.idle_for(reactor::now()) >= idle
            })
            .await;
        }
    }
}

/// Opens closed logs that are due, for retention, compaction and scrubbing. A log that a crash left unclean
/// is recovered before a client needs it.
pub async fn visit_closed(shard: Rc<Shard>) {
    while !shard.partitions.is_stopping() {
        reactor::sleep(CHECK_EVERY).await;
        for key in shard.partitions.due_for_a_visit(reactor::wall_ms()) {
            let Ok(partition) = shard.visit(&key).await else {
                continue;
            };
            if partition.is_busy() {
                continue; // a follower opened the log meanwhile, and truncates it
            }
            let busy = partition.mark_busy();
            if is_compacted(&shard, &partition) {
                // Without space for the roll, the closed segments are compacted all the same.
                let rolled = partition.log.roll_if_overdue(Timestamp(reactor::wall_ms())).await;
                if rolled.is_err() {
                    shard.disk_failed(&partition);
                }
                clean_partition(&shard, &partition, rolled.err()).await;
            }
            if let Some(rules) = scrub_rules(&shard) {
                scrub_partition(&shard, &partition, rules).await;
            }
            drop(busy);
            drop(partition);
            close_if_unused(&shard, &key).await;
        }
        for key in shard.partitions.due_for_retry() {
            drop(shard.visit(&key).await);
        }
    }
}

/// Ends a visit: closes the log unless a client has used it since it was opened.
pub async fn close_if_unused(shard: &Rc<Shard>, key: &TopicIdPartition) {
    close(shard, key, Partition::is_unused).await;
}

/// Closes a log if `may` allows it and nobody holds the partition. If a caller comes meanwhile, the log is
/// opened again.
async fn close(shard: &Rc<Shard>, key: &TopicIdPartition, may: impl Fn(&Partition) -> bool) {
    let Some(partition) = shard.partitions.opened(key) else {
        return;
    };
    retain_partition(shard, &partition).await;
    // A closed log has no configuration that could show this.
    if !is_compacted(shard, &partition) {
        shard.work_ended(Work::Compaction, key);
    }
    // Only an open log begins a repair. Damage that was just found would otherwise wait for the next visit.
    damage::check(shard, &partition);
    drop(partition);
    let may = |partition: &Partition| partition.is_at_rest() && may(partition);
    let Some((queue, partition)) = shard.partitions.block_if_unused(key, may) else {
        return;
    };
    let visit_ms = next_visit_ms(shard, &partition);
    let is_closed = partition.has_unchanged_files() || close_log(&partition).await;
    // A response that was made while the log was closing lacks the last upload. Without it, the followers keep their segments.
    partition.announce_remote_part();
    // a change of the configuration reaches open logs and closed ones, but not this one while it closes
    let is_outdated = topic_config::is_outdated(shard, &partition);
    // The cleaner may have been busy with other logs, or only the close has synced the last segments.
    let has_unseen_segments =
        is_compacted(shard, &partition) && partition.log.cleanable_end() > partition.cleaner_seen.get();
    if !is_closed {
        if is_outdated {
            topic_config::update(shard, &partition);
        }
        // Timeline of the loss otherwise: there is no descriptor or no space for a file, so the segment lacks
        // records that the journal has. The log is dropped, and the journal discards the records as no longer
        // needed.
        partition.mark_used(); // so that the next attempt does not follow within a second
        queue.open(partition.clone());
        return apply_after_truncation(shard, partition);
    }
    drop(partition);
    {
        let mut closed = queue.closed.borrow_mut();
        if let Some(last_state) = &mut closed.last_state {
            last_state.state.clean = true;
            last_state.state.recovery_point = last_state.end.map(|(end, _)| end);
            let is_due = is_outdated || has_unseen_segments;
            last_state.visit_ms = if is_due { 0 } else { visit_ms };
        }
    }
    reopen(shard, *key, queue);
}

async fn close_log(partition: &Partition) -> bool {
    let closed = partition.log.close().await;
    if let Err(error) = &closed {
        tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, %error, "cannot close an idle log");
    }
    closed.is_ok()
}

/// Removes the queue. If a caller has joined it meanwhile, opens the log for that caller.
pub(super) fn reopen(shard: &Rc<Shard>, key: TopicIdPartition, queue: Rc<OpenQueue>) {
    if queue.has_waiters() && !queue.is_deleted() {
        reactor::spawn(open_for_queue(shard.clone(), key, queue)).detach();
        return;
    }
    let mut slots = shard.partitions.slots.borrow_mut();
    if let Some(slot) = slots.get_mut(&key).filter(|slot| slot.waits_in(&queue)) {
        *slot = Slot::Closed(
            queue
                .closed
                .replace_with(|closed| ClosedPartition::new(closed.dir)),
        );
    }
    drop(slots);
    // A caller can only be waiting if the partition is being deleted.
    queue.refuse(ErrorCode::UnknownTopicOrPartition);
}

fn is_compacted(shard: &Shard, partition: &Partition) -> bool {
    partition.config().cleanup_policy.compact && shard.node.config.log.cleaner_enabled
}

fn next_visit_ms(shard: &Shard, partition: &Partition) -> i64 {
    let log = &partition.log;
    if log.size_bytes() == 0 {
        return i64::MAX;
    }
    let now = reactor::wall_ms();
    let regular_ms = now.saturating_add(COMPACTED_VISIT_MS);
    let compaction = match is_compacted(shard, partition) {
        true => regular_ms.min(partition.cleaner_due_ms.get()),
        false => i64::MAX,
    };
    let check_ms = i64::try_from(shard.node.config.log.retention_check_interval_ms).unwrap_or(i64::MAX);
    let expiry = match log.next_expiry() {
        Ok(expiry) => expiry.map_or(i64::MAX, |at| at.0),
        Err(_) => now,
    };
    let scrub = match scrub_rules(shard) {
        Some(rules) if log.segment_count() > 1 || log.is_replicated() => {
            now.saturating_add(rules.interval_ms)
        }
        _ => i64::MAX,
    };
    // Retention and scrubbing wait at least `log.retention.check.interval.ms`. Compaction does not: that pause would begin
    // anew with each upload that opens the log.
    let others = expiry.min(scrub).max(now.saturating_add(check_ms));
    others.min(compaction)
}

impl super::Partitions {
    fn idle_keys(&self, is_idle: impl Fn(&Partition) -> bool) -> Vec<TopicIdPartition> {
        let mut slots = self.slots.borrow_mut();
        let mut idle = Vec::new();
        for (key, slot) in slots.iter_mut() {
            slot.settle();
            if let Slot::Open(partition) = slot {
                partition.update_idle_time();
                if is_idle(partition) && partition.is_at_rest() && !partition.log.has_cached_backlog() {
                    idle.push(*key);
                }
            }
        }
        idle
    }

    /// Makes the logs of these topics that are closed or opening due for maintenance, because their configuration has changed.
    pub fn visit_soon(&self, is_concerned: impl Fn(uuid::Uuid) -> bool) {
        self.for_each_closed(|key, closed| {
            if let Some(last_state) = &mut closed.last_state
                && is_concerned(key.topic_id)
            {
                last_state.visit_ms = 0;
            }
        });
    }

    /// The start, the end and the cleaned offset of a closed log, if it was open in this run.
    pub fn closed_offsets(&self, key: &TopicIdPartition) -> Option<(Offset, Offset, Option<Offset>)> {
        self.slots.borrow().get(key)?.with_closed(|closed| {
            let last_state = closed.last_state.as_ref()?;
            Some((
                last_state.state.log_start?,
                last_state.end?.0,
                last_state.state.cleaned,
            ))
        })?
    }

    fn due_for_a_visit(&self, now_ms: i64) -> Vec<TopicIdPartition> {
        let slots = self.slots.borrow();
        let is_due = |last_state: &LastState| last_state.visit_ms <= now_ms;
        let due = slots.iter().filter(|(_, slot)| match slot {
            Slot::Closed(closed) => closed.last_state.as_deref().is_some_and(is_due),
            _ => false,
        });
        due.map(|(key, _)| *key).take(VISITS_PER_CHECK).collect()
    }
}
