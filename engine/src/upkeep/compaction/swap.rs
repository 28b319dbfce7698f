//! Replaces segments with the compacted segment that was made from them.

use std::io;
use std::path::PathBuf;

use reactor::disk;

use super::Source;
use super::cleaner::Cleaned;
use crate::format::{FileKind, FileName, Suffix};
use crate::log::State;
use crate::segment::trash;
use types::Offset;

/// In the order of renaming. The log is last: until it has its final name, a start repeats the renaming.
const FILES: [FileKind; 4] = [
    FileKind::OffsetIndex,
    FileKind::TimeIndex,
    FileKind::TransactionIndex,
    FileKind::Log,
];

/// Work that remains after a swap.
pub(super) struct Swapped {
    pub(super) segment_id: u64,
    pub(super) discarded: Vec<PathBuf>,
}

/// Swaps segments in memory and renames the old files. The new files keep `.swap` until the directory is synced.
/// Returns `None` and changes nothing if retention deleted one of the sources meanwhile, or the scrubber found it
/// damaged.
pub(super) fn swap_in(state: &mut State, group: &[Source], cleaned: Cleaned) -> io::Result<Option<Swapped>> {
    let found = cleaned.segment;
    let all_there = group.iter().all(|source| {
        state.segments.has(source.base_offset, source.id)
            && !state.segments.quarantines().contains_key(&source.base_offset)
    });
    if !all_there {
        // The log first: without `.log.swap`, the other files are not a result of a compaction.
        for kind in FILES.into_iter().rev() {
            let path = FileName::new(found.base_offset, kind, Suffix::Swap).in_dir(&state.dir);
            if_there(kind, disk::remove_file(&path))?;
        }
        return Ok(None);
    }
    // Memory and the journal may still have the records that compaction has removed.
    state.leave_cache();
    state.erase_from_journal();
    let mut discarded = Vec::new();
    for source in group {
        if let Some(segment) = state.remove_segment(source.base_offset) {
            discarded.extend(trash::discard(&segment)?);
        }
        if source.base_offset != found.base_offset {
            discarded.extend(state.snapshots.discard(&state.dir, source.base_offset));
        }
    }
    let segment_id = state
        .segments
        .insert_compacted(&found, cleaned.file, cleaned.largest);
    if cleaned.has_transactions {
        state.transactions.insert(found.base_offset);
    }
    Ok(Some(Swapped {
        segment_id,
        discarded,
    }))
}

/// Gives the new files their final names, unless retention has deleted the segment.
pub(super) fn finish_swap(state: &mut State, base_offset: Offset, segment_id: u64) -> io::Result<()> {
    let segment = state.segments.get_mut(base_offset);
    let Some(segment) = segment.filter(|segment| segment.id == segment_id) else {
        return Ok(());
    };
    for kind in FILES {
        let live = kind.path(&state.dir, base_offset);
        if_there(kind, disk::rename(&segment.path(kind), &live))?;
    }
    segment.suffix = Suffix::Live;
    // This adds the checksums. After an error, the next reader adds them.
    let _best_effort = state.transaction_reader().check(base_offset..=base_offset);
    Ok(())
}

/// A segment may have no transaction index.
fn if_there(kind: FileKind, done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if kind == FileKind::TransactionIndex && error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
