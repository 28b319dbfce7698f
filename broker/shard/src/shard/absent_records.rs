//! An only replica whose folder or segments are missing stays offline, because its files may come back. Timeline of the loss otherwise: a
//! backup lacks a folder, and the log starts again at offset 0. Groups skip the new records, and the folder can no longer be put back.
//!
//! An operator gives the records up with `unclean.leader.election.enable`, as for a replica that can recover from the bucket.
//!
//! | missing | proof | why a sound log never looks like that |
//! |---|---|---|
//! | the folder, or all segments | a checkpoint has records of this topic id, and the metadata names this broker | a folder is synced before its first checkpoint. A log that starts over leaves a truncation note |
//! | the first segments | the first one begins after the log start | the start is that of a clean stop, or the one that retention stores before it removes a segment, unless an earlier release has opened the log since |
//! | a segment in the middle | a gap at a boundary that was seamless | a roll leaves no gap, and a log that was ever compacted is not checked |
//! | the last segments | the log ends below its synced offset, and recovery has found no damage | a truncation leaves a note. After damage there is nothing to put back, so that log continues |

use std::ops::Range;

use engine::log::Log;
use engine::recovery::RecoveryReport;
use metadata::image::{ConfigResource, TopicImage};
use node::log_dirs::{DirIndex, LastState};
use types::{Offset, TopicIdPartition};

use super::{Shard, topic_config};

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
    last.end.is_none()
        && shard.node.log_dirs.offline_count() == 0
        && (remembered(last).end == Offset::ZERO || may_give_up(shard, topic))
}

/// The first offsets whose segments are missing in a log that was just opened. Also stores the log's extent for its next opening.
pub(super) async fn find(
    shard: &Shard,
    dir: DirIndex,
    log: &Log,
    report: &RecoveryReport,
    last: &LastState,
) -> Option<Range<Offset>> {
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
        if is_due && let Some(gap) = log.find_vanished_segment().await {
            return Some(gap);
        }
    }

    let is_damaged = report.truncation.is_some()
        || last.replay.is_truncated
        || !last.state.clean && shard.node.log_dirs.get(dir).replay().has_lost_frames();
    let end = log.end_offset()..report.synced?;
    (!is_damaged && !end.is_empty() && !report.interrupted.explain(&end)).then_some(end)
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
