//! Periodic work of a shard: rolling segments, retention, compaction, scrubbing, expiry of idle producers,
//! and delivery of tasks that found a full mailbox.

use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use engine::clock::MajorityTime;
use engine::log::{DiskFault, ReadError};
use engine::planted::{self, Bug};
use engine::upkeep::{CompactError, Purging, ScrubRules};
use types::{Offset, Timestamp};

use super::log_directory::{erase_old_journals, open_journal};
use super::{Shard, ShardId, failed_logs, files, idle, orphan_journals, strays};
use crate::partition::Partition;
use crate::replication::damage;
use crate::stalls::{self, Work};

/// How often segments are rolled by time, synced by `flush.ms`, and idle files closed. Kafka's flush
/// scheduler runs every `log.flush.scheduler.interval.ms`; Kafka checks `segment.ms` in the append.
const UPKEEP_EVERY: Duration = Duration::from_secs(1);

/// How often to look for segments that are due for scrubbing. If none is, this costs a look at the segment
/// list. A shorter `ringlog.scrub.interval.ms` applies instead, down to [`UPKEEP_EVERY`].
const SCRUB_EVERY: Duration = Duration::from_secs(60);

/// Consecutive retention calls for one partition, so that others get their turn. A guess: each call deletes
/// 64 segments.
const RETENTION_CALLS_MAX: usize = 100;

/// Starts the periodic tasks. They end with the shard.
pub fn start(shard: &Rc<Shard>) {
    reactor::scale_upkeep(shard.router.shard_count());
    let overflow = shard.clone();
    reactor::spawn(async move { overflow.router.drain_overflow().await }).detach();
    reactor::spawn(upkeep(shard.clone())).detach();
    reactor::spawn(files::release(shard.clone())).detach();
    reactor::spawn(retain(shard.clone())).detach();
    reactor::spawn(idle::close_idle(shard.clone())).detach();
    reactor::spawn(idle::visit_closed(shard.clone())).detach();
    if shard.id() == ShardId(0) {
        for directory in shard.directories() {
            reactor::spawn(erase_old_journals(shard.clone(), directory.index())).detach();
        }
        reactor::spawn(orphan_journals::erase_when_unneeded(shard.clone())).detach();
        reactor::spawn(strays::delete_former_replicas(shard.clone())).detach();
    }
    if shard.node.config.log.cleaner_enabled {
        reactor::spawn(clean(shard.clone())).detach();
    }
    if let Some(rules) = scrub_rules(shard) {
        reactor::spawn(scrub(shard.clone(), rules)).detach();
    }
}

async fn upkeep(shard: Rc<Shard>) {
    let expire_every = Duration::from_millis(shard.node.config.log.producer_expiry_check_interval_ms);
    let mut expired_at = reactor::now();
    loop {
        reactor::sleep(UPKEEP_EVERY).await;
        if shard.id() == ShardId(0) {
            shard.node.session.clock().compare(MajorityTime::Unknown);
        }
        let is_expiry_due = reactor::now().saturating_since(expired_at) >= expire_every;
        if is_expiry_due {
            expired_at = reactor::now();
        }
        stalls::forget_ended(&shard);
        for directory in shard.directories() {
            directory.look();
            if directory.lacks_journal() {
                reactor::spawn(open_journal(shard.clone(), directory.index())).detach();
            }
        }
        for key in shard.partitions.opened_keys() {
            // One at a time: a partition cannot be closed or moved while somebody holds it.
            let Some(partition) = shard.partitions.opened(&key) else {
                continue;
            };
            if let Some(logs) = shard.directory(partition.dir()).logs() {
                logs.attach(&partition.log);
            }
            if partition.log.maintain(Timestamp(reactor::wall_ms())).is_err() {
                // The log is offline, and has logged why.
                shard.disk_failed(&partition);
            } else if let Some((segment, cause)) = partition.log.take_roll_failure() {
                shard.work_failed(Work::Roll, &key, Some(segment), &cause);
            }
            if is_expiry_due {
                partition.log.expire_producers(Timestamp(reactor::wall_ms()));
            }
            partition.complete_promotion();
            damage::check(&shard, &partition);
            drop(partition);
            failed_logs::close_if_failed(&shard, &key);
            reactor::yield_turn().await;
        }
    }
}

/// Deletes segments by age and size every `log.retention.check.interval.ms`.
async fn retain(shard: Rc<Shard>) {
    let every = Duration::from_millis(shard.node.config.log.retention_check_interval_ms);
    loop {
        reactor::sleep(every).await;
        for key in shard.partitions.opened_keys() {
            // One at a time: a partition cannot be closed or moved while somebody holds it.
            let Some(partition) = shard.partitions.opened(&key) else {
                continue;
            };
            retain_partition(&shard, &partition).await;
            reactor::yield_turn().await;
        }
    }
}

/// Repeats until no segment is left to delete. One call deletes few segments, or only rolls the active one.
/// If the rest waited for the next interval, small segments would be created faster than deleted.
pub(super) async fn retain_partition(shard: &Shard, partition: &Partition) {
    for _ in 0..RETENTION_CALLS_MAX {
        let now = Timestamp(reactor::wall_ms());
        // Retention must also run on a disk that takes no more writes: it makes room.
        let _best_effort = partition.log.prepare_retention(now).await;
        let start = partition.log.start_offset();
        let retained = partition.log.apply_retention(now);
        if partition.log.start_offset() != start {
            partition.wake_waiters();
        }
        match retained {
            Ok(retained) if retained.is_pending => {
                // the next call needs the directory synced; it also reports a fault
                partition.log.next_sync().await;
                reactor::yield_turn().await;
            }
            Ok(_) => break,
            // the log was closed, moved or deleted meanwhile
            Err(ReadError::Offline(fault)) if fault.is_gone() => return,
            Err(error) => {
                shard.disk_failed(partition);
                let offset = partition.log.local_start_offset();
                return shard.work_failed(Work::Retention, &partition.id, Some(offset), &error);
            }
        }
    }
    shard.work_ended(Work::Retention, &partition.id);
}

/// Compacts logs that are dirty enough, one at a time, every `log.cleaner.backoff.ms`.
async fn clean(shard: Rc<Shard>) {
    loop {
        reactor::sleep(Duration::from_millis(shard.dynamic().cleaner_backoff_ms)).await;
        for key in shard.partitions.opened_keys() {
            // One at a time: a partition cannot be closed or moved while somebody holds it.
            let Some(partition) = shard.partitions.opened(&key) else {
                continue;
            };
            if !partition.config().cleanup_policy.compact
                || shard.moves.get(&key).is_some()
                || partition.is_busy()
            {
                continue;
            }
            let _busy = partition.mark_busy();
            clean_partition(&shard, &partition, None).await;
        }
    }
}

/// `failed_roll` has kept overdue records in the active segment, where compaction does not reach them.
pub(super) async fn clean_partition(shard: &Shard, partition: &Partition, failed_roll: Option<DiskFault>) {
    partition.cleaner_due_ms.set(i64::MAX);
    partition.cleaner_seen.set(partition.log.cleanable_end());
    let now = Timestamp(reactor::wall_ms());
    let (purging, below) = (purging(shard, partition), compactable_end(shard, partition));
    match partition.log.compact_with(now, purging, below).await {
        Ok(Some(compacted)) => shard.metrics.upkeep.compacted(&compacted),
        Ok(None) => {}
        Err(CompactError::Offline(fault)) if fault.is_gone() => return,
        Err(error) => return compaction_failed(shard, partition, &error),
    }
    match (partition.log.uncleanable_segment(), failed_roll) {
        (Some(segment), _) => compaction_failed(
            shard,
            partition,
            &format_args!("segment {segment} has unreadable bytes"),
        ),
        (None, Some(fault)) => {
            compaction_failed(shard, partition, &format_args!("cannot roll: {}", fault.source))
        }
        (None, None) => shard.work_ended(Work::Compaction, &partition.id),
    }
}

/// An idle log tries again as often as retention does. Otherwise its stall would begin and end up to an hour late.
fn compaction_failed(shard: &Shard, partition: &Partition, cause: &dyn Display) {
    let (log, due_ms) = (&partition.log, &partition.cleaner_due_ms);
    let retry_ms =
        reactor::wall_ms().saturating_add_unsigned(shard.node.config.log.retention_check_interval_ms);
    due_ms.set(due_ms.get().min(retry_ms));
    let offset = log.cleaned_offset().unwrap_or(log.start_offset());
    shard.work_failed(Work::Compaction, &partition.id, Some(offset), cause);
}

/// The source of a mirror may have stopped compacting since its configs were copied.
fn compactable_end(shard: &Shard, partition: &Partition) -> Offset {
    match &partition.config().mirror {
        Some(mark) if mark.phase.is_read_only() => shard.replication.compactable.of(&partition.id),
        Some(_) | None => Offset(i64::MAX),
    }
}

/// Each purge would make a replica that catches up begin again, so a long copy would never end. A dead replica delays nothing.
fn purging(shard: &Shard, partition: &Partition) -> Purging {
    let image = shard.image();
    let has_late_replica = image
        .partition(partition.id.topic_id, partition.id.partition)
        .is_some_and(|state| {
            let late = state.replicas.iter().filter(|id| !state.isr.contains(id));
            late.filter_map(|id| image.broker(*id))
                .any(|broker| state.may_join_isr(broker))
        });
    if has_late_replica && !planted::is(Bug::PurgeNotPostponed) {
        Purging::Postponed
    } else {
        Purging::Allowed
    }
}

/// Verifies every log once per `ringlog.scrub.interval.ms`, one after the other. Starts at a random log.
/// Otherwise a broker that restarts often would never reach the last ones.
async fn scrub(shard: Rc<Shard>, rules: ScrubRules) {
    let mut skip = reactor::random_u64();
    let every = Duration::from_millis(rules.interval_ms.unsigned_abs()).clamp(UPKEEP_EVERY, SCRUB_EVERY);
    loop {
        reactor::sleep(every).await;
        let mut keys = shard.partitions.opened_keys();
        let first = usize::try_from(skip % keys.len().max(1) as u64).unwrap_or(0);
        skip = 0;
        keys.rotate_left(first);
        for key in keys {
            // One at a time: a partition cannot be closed or moved while somebody holds it.
            let Some(partition) = shard.partitions.opened(&key) else {
                continue;
            };
            if shard.moves.get(&key).is_none() && !partition.is_busy() {
                let _busy = partition.mark_busy();
                scrub_partition(&shard, &partition, rules).await;
            }
            reactor::yield_turn().await;
        }
    }
}

/// Interval and rate for scrubbing the logs of one shard. `None`: scrubbing is off.
pub(super) fn scrub_rules(shard: &Shard) -> Option<ScrubRules> {
    let log = &shard.node.config.log;
    let shards = shard.router.shard_count().max(1) as f64;
    Some(ScrubRules {
        interval_ms: i64::try_from(log.scrub_interval_ms?).unwrap_or(i64::MAX),
        bytes_per_second: log.scrub_bytes_per_second as f64 / shards,
    })
}

pub(super) async fn scrub_partition(shard: &Shard, partition: &Partition, rules: ScrubRules) {
    match partition.log.scrub(Timestamp(reactor::wall_ms()), rules).await {
        Ok(scrubbed) => shard.metrics.upkeep.scrubbed(&scrubbed),
        Err(error) => {
            tracing::debug!(topic = %partition.topic, partition = partition.id.partition.0, %error, "cannot verify a log")
        }
    }
}
