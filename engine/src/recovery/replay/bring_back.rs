//! Moves records that were set aside into the segments of their log. `journal::files::aside` has the steps.

use std::path::Path;

use super::owner::Owner;
use super::target::Target;
use super::{Destination, replay_into_segments, unless_waiting};
use crate::format::{FileKind, Receipt, live_files};
use crate::journal::{JournalError, aside};
use types::{Offset, TopicIdPartition};

/// Moves records that were set aside into the segments of their log, and syncs them. Call it before the log is opened.
/// Returns the new recovery point, which is above the end of a log that has lost records.
/// `None` if no records were set aside. Blocking.
///
/// A log without segments was started anew: its directory was removed, or the partition has been elsewhere. It must not
/// begin with old records, so they are dropped.
pub(crate) fn bring_back(
    log_dir: &Path,
    key: TopicIdPartition,
    owner: &Owner,
) -> Result<Option<Offset>, JournalError> {
    if !aside::exists(log_dir, key)? {
        return Ok(None);
    }
    let dir = aside::dir_of(log_dir, key);
    let mut recovery_point = None;
    if has_segments(&log_dir.join(format!("{}-{}", owner.topic, key.partition)))? {
        let open = |found, receipts: &[Receipt]| {
            if found != key {
                return Ok(Destination::Nowhere);
            }
            let target = Target::open(log_dir, key, owner, receipts)?;
            Ok(Destination::Segments(Box::new(target)))
        };
        let (replayed, _) = replay_into_segments(log_dir, std::slice::from_ref(&dir), open)?;
        let replayed = unless_waiting(replayed)?;
        let (topic, partition, batches) = (&owner.topic, key.partition.0, replayed.batches_appended);
        tracing::info!(
            topic,
            partition,
            batches,
            "records that were put aside are in their log again"
        );
        if let Some(loss) = replayed.lost.get(&key) {
            tracing::error!(topic, partition, end = %loss.end, durable_end = %loss.durable_end,
                "the disk lost acknowledged writes");
        }
        recovery_point = replayed.recovery_point(key);
    }
    aside::forget(&dir)?;
    Ok(recovery_point)
}

fn has_segments(dir: &Path) -> Result<bool, JournalError> {
    let segments =
        live_files(dir, FileKind::Log).map_err(|source| JournalError::io(dir, "list directory", source))?;
    Ok(!segments.is_empty())
}
