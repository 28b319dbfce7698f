//! The leader of a mirror follows another cluster. These are the changes of its log that only followers make otherwise.
//!
//! The futures here must run to their end. A log whose truncation is abandoned stays unusable.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;

use engine::recovery::Purge;
use node::log_dirs::Truncated;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::repair::{self, Change, RepairError};
use super::{room, saved_records};
use crate::partition::Partition;
use crate::shard::Shard;

/// The facts of a log that the copy needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogState {
    pub start: Offset,
    pub end: Offset,
    /// The epoch of the last record; `NONE` if the log has no record.
    pub last_epoch: LeaderEpoch,
    pub high_watermark: Offset,
    pub has_open_transactions: bool,
}

/// The state of a replica's log, without opening it. `None` if only the open log can tell: after a restart, or while its high
/// watermark is below its end.
pub fn log_state(shard: &Shard, key: &TopicIdPartition) -> Option<LogState> {
    if let Some(partition) = shard.partitions.opened(key) {
        let log = &partition.log;
        return Some(LogState {
            start: log.start_offset(),
            end: log.end_offset(),
            last_epoch: partition.last_record_epoch(),
            high_watermark: log.high_watermark(),
            has_open_transactions: log.has_open_transactions(),
        });
    }
    let end = shard.partitions.settled_end(key, &shard.node.log_dirs)?;
    let (.., start) = shard.partitions.known_end(key)?;
    let known = shard
        .partitions
        .with_last_state(key, |last| (last.last_record_epoch, last.has_open_transactions));
    let (last_epoch, has_open_transactions) = known.unwrap_or((LeaderEpoch::NONE, false));
    Some(LogState {
        start,
        end,
        last_epoch,
        high_watermark: end,
        has_open_transactions,
    })
}

/// Whether the disk has room for these records. If so, they count as written.
pub fn has_room(shard: &Shard, partition: &Partition, records: &[u8]) -> bool {
    room::claim(shard, partition, records)
}

/// Lets an empty log begin at `start`: the base offset of the source's first batch, or its log start. The replica goes on leading, and
/// its followers start there, too.
pub async fn start_empty_at(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    epoch: LeaderEpoch,
    start: Offset,
) -> Result<(), RepairError> {
    let log = &partition.log;
    let _busy = repair::acquire(shard, partition).await?;
    if !partition.copies_in(epoch) {
        return Err(RepairError::Superseded);
    }
    if log.start_offset() < log.end_offset() {
        return Err(RepairError::NotEmpty);
    }
    if log.end_offset() == start {
        return Ok(());
    }
    let _no_new_role = partition.begin_truncation();
    let started = repair::change_log(shard, partition, Change::StartOverAt(start)).await;
    started.inspect_err(|_| shard.disk_failed(partition))?;
    repair::write_checkpoint(shard, partition).await
}

/// Whether the records that a truncation removes are saved.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Removed {
    Saved,
    Discarded,
}

/// Removes the records from `to` on, which the source lacks. If compaction may have removed older values of their keys, only a new copy
/// makes both logs equal.
pub async fn truncate_diverged(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    epoch: LeaderEpoch,
    to: Offset,
) -> Result<(), RepairError> {
    let log = &partition.log;
    if !may_be_compacted_beyond(partition, to) {
        truncate_leader(shard, partition, epoch, Change::TruncateTo(to), Removed::Saved).await?;
        // Compaction has relied on the removed markers, and the source may end these transactions the other way.
        if !(log.has_open_transactions() && may_be_compacted_beyond(partition, log.last_stable_offset())) {
            return Ok(());
        }
    }
    tracing::warn!(topic = %partition.topic, partition = partition.id.partition.0, diverged_at = %to,
        "copying a mirror anew: compaction may have removed values that its source still has");
    copy_anew(shard, partition, epoch, to, Removed::Saved).await
}

/// Compaction reads only closed segments. Its own progress does not decide, because a crash can forget it.
pub(super) fn may_be_compacted_beyond(partition: &Partition, offset: Offset) -> bool {
    let log = &partition.log;
    let is_closed = log.cleanable_end() > offset || log.segments_from(offset).len() > 1;
    (partition.config().cleanup_policy.compact && is_closed) || log.cleaned_offset() > Some(offset)
}

/// Empties the log. The new copy has the same epochs, so a purge tells the followers that are away to discard their logs, too.
///
/// A follower's log may end at `old_end`, beyond the leader's log end offset, also because a crash may have emptied the leader's log.
pub async fn copy_anew(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    epoch: LeaderEpoch,
    old_end: Offset,
    removed: Removed,
) -> Result<(), RepairError> {
    let earlier = partition
        .log
        .last_purge()
        .map_or(Offset::ZERO, |purge| purge.below);
    let purge = Purge {
        below: partition.log.end_offset().max(earlier).max(old_end).next(),
        id: reactor::random_u64(),
    };
    truncate_leader(
        shard,
        partition,
        epoch,
        Change::AfterPurge {
            purge,
            start: Offset::ZERO,
        },
        removed,
    )
    .await
}

/// Stops serving, and truncates the log. The replica leads again in the next leader epoch, for which the caller asks the controller.
///
/// After a crash in between, the stop is still recorded. The next leader repeats the truncation, or finds it done. Followers truncate
/// their logs by their epochs in either case.
pub async fn truncate_leader(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    epoch: LeaderEpoch,
    change: Change<'_>,
    removed: Removed,
) -> Result<(), RepairError> {
    let log = &partition.log;
    // No compaction may replace the segments between the copy and the truncation.
    let _busy = repair::acquire(shard, partition).await?;
    let (end, last_epoch) = (log.end_offset(), partition.last_record_epoch());
    let (removed_from, new_end) = match change {
        Change::TruncateTo(to) => (to, to),
        Change::ContinueAfter(_) => (end, end),
        Change::StartOverAt(start) | Change::AfterPurge { start, .. } => (Offset::ZERO, start),
        Change::AtTieredEnd { part, .. } => (Offset::ZERO, part.end),
    };
    let check = || check_truncation(partition, epoch, end, new_end);
    check()?;
    // The replica serves during the copy. So a full disk leaves everything as it was.
    let saved = match removed {
        Removed::Saved => save(shard, partition, removed_from, || check().is_ok()).await,
        Removed::Discarded => Ok(None),
    };
    if let Err(error) = check() {
        if let Ok(Some(path)) = saved {
            saved_records::discard(path).await;
        }
        return Err(error);
    }
    let saved = saved.map_err(RepairError::Save)?;

    partition.withdraw();
    shard.share_partitions.leave(&partition.id);
    let _no_new_role = partition.begin_truncation();
    let change = match change {
        Change::TruncateTo(to) if to < log.local_start_offset() => Change::StartOverAt(to),
        change => change,
    };
    let truncated = repair::change_log(shard, partition, change).await;
    let new_end = truncated.inspect_err(|_| shard.disk_failed(partition))?;
    // A new copy brings the same offsets again, so consumers must keep their positions.
    if new_end < end && !matches!(change, Change::AfterPurge { .. }) {
        partition.set_truncated(Some(Truncated {
            end: new_end,
            last_epoch,
        }));
    }
    if let Some(path) = &saved {
        tracing::warn!(topic = %partition.topic, partition = partition.id.partition.0, %end, %new_end, file = %path.display(),
            "truncated a mirror to follow its source; the file has the removed records");
    }
    repair::write_checkpoint(shard, partition).await
}

/// Whether the log, which ended at `end`, may still be truncated.
fn check_truncation(
    partition: &Partition,
    epoch: LeaderEpoch,
    end: Offset,
    new_end: Offset,
) -> Result<(), RepairError> {
    let is_repeated = partition.is_withdrawn() && partition.leader_epoch() == epoch.0;
    let has_role = partition.copies_in(epoch) || is_repeated;
    if !has_role || partition.log.end_offset() != end {
        return Err(RepairError::Superseded);
    }
    let tiered_end = partition.remote_tier().map(|tier| tier.tiered_end());
    match tiered_end.filter(|tiered_end| *tiered_end > new_end.max(partition.log.start_offset())) {
        Some(tiered_end) => Err(RepairError::Uploaded { tiered_end }),
        None => Ok(()),
    }
}

/// Leaves as much free space as producers do, and ends early unless the copy `is_wanted`.
async fn save(
    shard: &Shard,
    partition: &Partition,
    from: Offset,
    is_wanted: impl Fn() -> bool,
) -> io::Result<Option<PathBuf>> {
    // A copy that cannot fit must not fill the disk for the other partitions first.
    let segments = partition.log.segments_from(from).into_iter();
    let whole = segments.filter(|segment| segment.base_offset >= from);
    let least_bytes: u64 = whole.map(|segment| segment.size_bytes).sum();
    let dir = shard.node.log_dirs.get(partition.dir());
    if least_bytes > 0 && !dir.has_room(least_bytes, dir.reserved_bytes(shard.router.shard_count())) {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let admit = |records: &[u8]| match (is_wanted(), room::claim(shard, partition, records)) {
        (true, true) => Ok(()),
        (true, false) => Err(io::Error::from(io::ErrorKind::StorageFull)),
        (false, _) => Err(io::Error::from(io::ErrorKind::Interrupted)),
    };
    saved_records::save(&partition.log, from, admit).await
}
