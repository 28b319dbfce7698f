//! An only replica whose folder or segments are missing stays offline, because its files may come back. Timeline of the loss otherwise: a
//! backup lacks a folder, and the log starts again at offset 0. Groups skip the new records, and the folder can no longer be put back.
//!
//! An operator gives the records up with `unclean.leader.election.enable`, as for a replica that can recover from the bucket. The proofs
//! for a topic in the bucket are in [`find_with_bucket`], and those for all others are here:
//!
//! | missing | proof | why a sound log never looks like that |
//! |---|---|---|
//! | the folder, or all segments | a checkpoint has records of this topic id, and the metadata names this broker | a folder is synced before its first checkpoint. A log that starts over leaves a truncation note |
//! | the first segments | the first one begins after the log start | the start is that of a clean stop, or the one that retention stores before it removes a segment, unless an earlier release has opened the log since |
//! | a segment in the middle | a gap at a boundary that was seamless | a roll leaves no gap, and a log that was ever compacted is not checked |
//! | the last segments | the log ends below its synced offset, and recovery has found no damage | a truncation leaves a note. After damage there is nothing to put back, so that log continues |

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;

use config::TopicConfig;
use engine::directory::{Listing, closed_log};
use engine::log::Log;
use engine::planted::{self, Bug};
use engine::recovery::RecoveryReport;
use metadata::image::{ConfigResource, TopicImage};
use node::log_dirs::{ClosedPartition, DirIndex, LastState};
use types::{Offset, PartitionId, TopicIdPartition};

use super::{Shard, topic_config};

/// Files that keep a log closed.
#[derive(Debug)]
pub(super) struct Absence {
    pub(super) folder: PathBuf,
    pub(super) missing: Missing,
    pub(super) other_copy: OtherCopy,
}

/// The part of a log that is missing.
#[derive(Debug)]
pub(super) enum Missing {
    /// The folder, or all of its segments.
    Folder,
    /// Segments before the last one.
    Segments(Range<Offset>),
    /// Records that were synced or uploaded, from the end of the log on.
    End(Range<Offset>),
}

/// The place that may have the records which a replica lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OtherCopy {
    Replica,
    Bucket,
    None,
}

impl OtherCopy {
    pub(super) fn of(shard: &Shard, topic: &TopicImage, partition: PartitionId) -> OtherCopy {
        let partition = topic.partitions.get(&partition);
        if partition.is_some_and(|partition| partition.replicas.len() > 1) {
            OtherCopy::Replica
        } else if topic_config::is_in_bucket(&shard.node.config, &shard.image(), topic) {
            OtherCopy::Bucket
        } else {
            OtherCopy::None
        }
    }
}

impl Absence {
    /// Whether the controller must still count on the replica's records. Those after a gap may be newer than the bucket's.
    pub(super) fn has_records(&self) -> bool {
        self.other_copy == OtherCopy::Bucket && matches!(self.missing, Missing::Segments(_))
    }

    /// Keeps the finding for the next attempt to open the log.
    pub(super) fn note_in(&self, closed: &mut ClosedPartition, has_other_replicas: bool) {
        match &self.missing {
            Missing::Folder => closed.mark_gone(has_other_replicas),
            Missing::Segments(offsets) | Missing::End(offsets) => {
                // Recovery may have removed the only other proof of a lost end.
                if self.other_copy == OtherCopy::None
                    && let Some(last) = &mut closed.last_state
                {
                    last.state.recovery_point = last.state.recovery_point.max(Some(offsets.end));
                }
            }
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SET_UNCLEAN: &str = "set unclean.leader.election.enable=true for the topic";
        const NOT_UPLOADED: &str = "the records that were not uploaded, and go on with those in the bucket";
        const RESTART: &str = "If the log was open in this run, also restart the broker";
        write!(f, "{} ", self.folder.display())?;
        match &self.missing {
            Missing::Folder => write!(f, "is missing or has no segment")?,
            Missing::Segments(offsets) | Missing::End(offsets) => {
                let (first, last) = (offsets.start, offsets.end.saturating_add(-1));
                write!(f, "lacks the segments with the offsets {first} to {last}")?;
            }
        }
        match (self.other_copy, &self.missing) {
            (OtherCopy::Replica, _) => write!(f, ": the replica starts empty when another one leads"),
            (OtherCopy::Bucket, Missing::Folder) => write!(
                f,
                ": restore it. To give up {NOT_UPLOADED}, {SET_UNCLEAN}. {RESTART}"
            ),
            (OtherCopy::Bucket, Missing::Segments(_)) => write!(
                f,
                ": restore them. If Kafka's cleaner has left this gap, stop the broker, and remove the partition's file \
                 ringlog-seamless-from-*. To give up {NOT_UPLOADED}, stop the broker, remove the partition's directory, and {SET_UNCLEAN}"
            ),
            (OtherCopy::Bucket, Missing::End(_)) => write!(f, ": it will recover from the bucket"),
            (OtherCopy::None, Missing::Folder) => write!(
                f,
                ", and no other replica exists: restore it. To give up its records, {SET_UNCLEAN}. {RESTART}"
            ),
            (OtherCopy::None, Missing::Segments(_) | Missing::End(_)) => write!(
                f,
                ", and no other replica exists: restore all their files. To give up these records, {SET_UNCLEAN}"
            ),
        }
    }
}

/// Whether the partition's directory is missing, or has no segment although it had records.
///
/// Timeline of the loss otherwise: somebody removes the directory of a leader, or all its files. The leader starts again with an empty
/// log. The followers truncate their logs to match.
pub(super) async fn is_gone(
    directory: PathBuf,
    last: &LastState,
    other_copy: OtherCopy,
) -> std::io::Result<bool> {
    let is_shared = other_copy == OtherCopy::Replica;
    let had_records = !remembered(last).is_empty();
    reactor::background(move || {
        if !reactor::disk::is_there(&directory)? || is_shared && closed_log::is_disowned(&directory)? {
            return Ok(true);
        }
        if !had_records {
            return Ok(false);
        }
        // A replica that was starting over must leave the ISR all the same.
        Listing::of(&directory).map(|listing| listing.is_emptied() || is_shared && !listing.has_segment)
    })
    .await
}

/// Whether the operator has agreed that the topic continues without absent records.
pub(super) fn may_give_up(shard: &Shard, topic: &TopicImage) -> bool {
    let image = shard.image();
    let overrides = topic_config::overrides(&image, &ConfigResource::topic(&topic.name));
    topic_config::view(&shard.node, &image)
        .election(overrides)
        .unclean_election
}

/// The offsets of a log whose folder is gone.
pub(super) fn remembered(last: &LastState) -> Range<Offset> {
    let start = last.state.log_start.unwrap_or(Offset::ZERO);
    let end = last.state.recovery_point.max(last.high_watermark);
    start..end.map_or(start, |end| end.max(start))
}

/// Whether a log may continue without its folder. One that was open in this run may have been moved away for a moment, and an offline
/// directory may have the folder.
pub(super) fn may_give_up_folder(shard: &Shard, topic: &TopicImage, last: &LastState) -> bool {
    planted::is(Bug::AbsentFolderStartsEmpty)
        || last.end.is_none()
            && shard.node.log_dirs.offline_count() == 0
            && (remembered(last).end == Offset::ZERO || may_give_up(shard, topic))
}

/// The first records that are missing in a log that was just opened, and that has no other copy. Also stores the log's extent for its next
/// opening.
pub(super) async fn find(
    shard: &Shard,
    dir: DirIndex,
    log: &Log,
    report: &RecoveryReport,
    last: &LastState,
) -> Option<Missing> {
    let is_damaged = report.truncation.is_some()
        || last.replay.is_truncated
        || !last.state.clean && shard.node.log_dirs.get(dir).replay().has_lost_frames();
    let missing = match find_gap(log, report, last).await {
        Some(gap) => Some(Missing::Segments(gap)),
        None => unexplained_end(log, report).filter(|_| !is_damaged),
    };
    missing.filter(|_| !planted::is(Bug::AbsentSegmentsIgnored))
}

/// Like [`find`], for an only replica of a topic in the bucket. It needs less proof, because the bucket could lose records, too:
///
/// - A tiered log that ends too early gives out the offsets of uploaded records again. Local retention deletes the new records, because
///   they are below the tiered end.
/// - A gap in a compacted log looks like retention or compaction, and the backup releases the only copy of those keys.
/// - A compacted log does not know where its backup ends. The backup may have any record that was synced.
pub(super) async fn find_with_bucket(
    config: &TopicConfig,
    log: &Log,
    report: &RecoveryReport,
    last: &LastState,
) -> Option<Missing> {
    if config.remote.is_tiered {
        let end = log.end_offset()..log.remote_part()?.end;
        return (!end.is_empty()).then_some(Missing::End(end));
    }
    let gap = match &report.missing {
        Some(missing) if last.state.clean || log.is_start_named() => Some(missing.clone()),
        Some(_) | None => log.find_vanished_segment().await,
    };
    if gap.is_none() {
        log.name_retained_start();
    }
    gap.map(Missing::Segments)
        .or_else(|| unexplained_end(log, report))
}

/// The synced records after the end of the log, unless a truncation has removed them.
fn unexplained_end(log: &Log, report: &RecoveryReport) -> Option<Missing> {
    let end = log.end_offset()..report.synced?;
    (!end.is_empty() && !report.interrupted.explain(&end)).then_some(Missing::End(end))
}

/// The first offsets that are missing before a segment.
async fn find_gap(log: &Log, report: &RecoveryReport, last: &LastState) -> Option<Range<Offset>> {
    // Kafka's checkpoint has no log start for most logs, and its retention stores none.
    let is_start_known = match last.state.clean {
        true => last.state.log_start.is_some(),
        false => log.is_start_vouched(),
    };
    let is_first = |missing: &Range<Offset>| missing.end <= log.local_start_offset();
    let first = report.missing.clone().filter(is_first);
    let first = first.filter(|_| is_start_known);
    // The next start may follow a crash.
    log.vouch_for_start(first.as_ref().map(|first| first.start));
    if first.is_some() {
        return first;
    }

    if !log.config().cleanup_policy.compact && log.cleaned_offset().is_none() {
        // Recovery has removed the index that showed this gap.
        let middle = report.missing.clone().filter(|missing| !is_first(missing));
        log.expect_seamless(middle.as_ref().map(|middle| middle.end));
        // It reads each segment, which is too much for each opening of an idle log.
        let is_due = last.end.is_none() || last.has_failed || middle.is_some();
        if is_due {
            return log.find_vanished_segment().await;
        }
    }
    None
}

/// Lets the log continue without `absent`, and without any later gap. [`crate::replication::Loss`] finds a lost end by itself.
pub(super) async fn give_up(shard: &Shard, key: TopicIdPartition, log: &Log, absent: Range<Offset>) {
    log.name_retained_start();
    if absent.end <= log.end_offset() {
        shard.replication.damaged.note_lost(shard, key, absent.clone());
    }
    while let Some(gap) = log.find_vanished_segment().await {
        log.accept_gap_before(gap.end);
        if gap != absent {
            shard.replication.damaged.note_lost(shard, key, gap);
        }
    }
}
