//! Handles the files that an interrupted deletion or compaction leaves in a partition directory.
//!
//! | found | meaning | decision |
//! |---|---|---|
//! | `*.deleted` | replaced or expired, not yet removed | remove |
//! | `*.cleaned` | compaction was writing it; the originals are complete | remove |
//! | `N.log.swap` | complete, synced result of compaction; some originals may be gone | remove originals, rename it |
//! | `N.index.swap`, no `N.log.swap` | compaction had not marked its result complete | remove; all originals exist |
//! | `N.log.swap`, its indexes without suffix | the rename was interrupted; the log comes last | keep the new indexes |
//! | `*.tmp` | a checkpoint file was being replaced | remove; the old file is valid |
//! | `ringlog-start-vouched.tmp` | a flag file that only earlier releases must remove | keep |
//!
//! The originals are the segments that the result covers. Its indexes are `N.index`, `N.timeindex` and `N.txnindex`.
//!
//! No acknowledged record is lost. Only a `.log.swap` removes live segments. It exists only after its content and its
//! directory entry were synced, and it has the last record of every key in the segments that it covers.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use reactor::{File, OpenMode, disk};

use super::flag_files::START_VOUCHED;
use crate::format::{FileKind, FileName, SCAN_BYTES, ScanError, Suffix, Window};
use crate::planted::{self, Bug};
use types::Offset;

/// Number of leftovers handled, for the recovery report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    pub removed: usize,
    /// Interrupted compactions that were completed.
    pub swaps_finished: usize,
}

/// Handles all leftovers of a partition directory. Can be interrupted and run again. A file may vanish meanwhile, because an
/// earlier log of this process may still be deleting its files.
pub(super) fn finish(dir: &Path) -> Result<Leftovers, ScanError> {
    let mut leftovers = Leftovers::default();
    let mut swaps: BTreeMap<Offset, Vec<FileName>> = BTreeMap::new();
    let mut live: Vec<FileName> = Vec::new();
    for entry in disk::read_dir(dir)? {
        if entry.is_dir {
            continue;
        }
        match FileName::parse(&entry.name) {
            Some(name) => match name.suffix {
                Suffix::Live => live.push(name),
                Suffix::Swap => swaps.entry(name.base_offset).or_default().push(name),
                Suffix::Cleaned | Suffix::Deleted => {
                    disk::remove_if_present(&dir.join(&entry.name))?;
                    leftovers.removed += 1;
                }
            },
            None if entry.name.ends_with(".tmp") && entry.name != START_VOUCHED => {
                disk::remove_if_present(&dir.join(&entry.name))?;
                leftovers.removed += 1;
            }
            None => {}
        }
    }
    for (base_offset, names) in swaps {
        let is_complete = names.iter().any(|name| name.kind == FileKind::Log);
        if is_complete && !planted::is(Bug::CompactionDiscarded) {
            finish_swap(dir, base_offset, &names, &live)?;
            leftovers.swaps_finished += 1;
        } else {
            for name in names {
                disk::remove_if_present(&name.in_dir(dir))?;
                leftovers.removed += 1;
            }
        }
    }
    if leftovers != Leftovers::default() {
        disk::sync_dir(dir)?;
    }
    Ok(leftovers)
}

fn finish_swap(
    dir: &Path,
    base_offset: Offset,
    swap: &[FileName],
    live: &[FileName],
) -> Result<(), ScanError> {
    let path = FileName::new(base_offset, FileKind::Log, Suffix::Swap).in_dir(dir);
    let end = end_of(&path, base_offset)?;
    for name in live {
        let is_covered = name.base_offset >= base_offset && name.base_offset < end;
        // The indexes are renamed before the log. So an index at this base offset may already be the new one.
        let may_be_new = name.base_offset == base_offset
            && matches!(
                name.kind,
                FileKind::OffsetIndex | FileKind::TimeIndex | FileKind::TransactionIndex
            );
        if is_covered && !may_be_new && name.kind != FileKind::ProducerSnapshot {
            disk::remove_if_present(&name.in_dir(dir))?;
        }
    }
    // Rename the log last: until then, the next start repeats these steps.
    let mut ordered: Vec<FileName> = swap.to_vec();
    ordered.sort_by_key(|name| name.kind == FileKind::Log);
    for name in ordered {
        disk::rename(&name.in_dir(dir), &name.kind.path(dir, name.base_offset))?;
    }
    Ok(())
}

/// Offset after the last batch of a synced file.
fn end_of(path: &Path, base_offset: Offset) -> Result<Offset, ScanError> {
    let file = File::open(path, OpenMode::Read)?;
    let mut window = Window::new(&file, file.len()?, SCAN_BYTES);
    let mut end = base_offset.next();
    let mut position = 0;
    while let Some(batch) = window.header(position)? {
        end = end.max(batch.header.next_offset());
        position = batch.end();
    }
    Ok(end)
}

/// Removes indexes without a log, and producer snapshots that neither begin a segment nor are the newest.
pub(super) fn remove_orphans(dir: &Path, base_offsets: &[Offset]) -> io::Result<usize> {
    let mut removed = 0;
    let mut stray_snapshots = Vec::new();
    for entry in disk::read_dir(dir)? {
        let Some(name) = FileName::parse(&entry.name).filter(|name| name.suffix == Suffix::Live) else {
            continue;
        };
        if base_offsets.binary_search(&name.base_offset).is_ok() {
            continue;
        }
        match name.kind {
            FileKind::Log => {}
            FileKind::ProducerSnapshot => stray_snapshots.push(name),
            FileKind::OffsetIndex
            | FileKind::TimeIndex
            | FileKind::TransactionIndex
            | FileKind::TransactionChecksums
            | FileKind::Quarantine => {
                disk::remove_if_present(&name.in_dir(dir))?;
                removed += 1;
            }
        }
    }
    // A clean stop wrote the newest one at the end of the log.
    stray_snapshots.sort_unstable();
    stray_snapshots.pop_if(|name| base_offsets.last().is_none_or(|last| name.base_offset > *last));
    for name in stray_snapshots {
        disk::remove_if_present(&name.in_dir(dir))?;
        removed += 1;
    }
    Ok(removed)
}
