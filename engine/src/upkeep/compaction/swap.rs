//! Replaces segments with the compacted segment that was made from them.

use std::io;
use std::path::PathBuf;

use reactor::disk;

use super::cleaner::{CleanGroup, Cleaned};
use crate::format::{FileKind, FileName, Suffix};
use crate::log::State;
use crate::segment::{Segment, trash};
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

impl State {
    /// Swaps segments in memory and renames the old files. The new files keep `.swap` until the directory is synced.
    /// Returns `None` and changes nothing if retention deleted one of the sources meanwhile, or the scrubber found it
    /// damaged.
    pub(super) fn swap_in(&mut self, group: &CleanGroup, cleaned: Cleaned) -> io::Result<Option<Swapped>> {
        let all_there = group.sources.iter().all(|source| {
            self.closed
                .get(&source.base_offset)
                .is_some_and(|segment| segment.id == source.id)
                && !self.quarantines.contains_key(&source.base_offset)
        });
        if !all_there {
            // The log first: without `.log.swap`, the other files are not a result of a compaction.
            for kind in FILES.into_iter().rev() {
                let path = FileName::new(cleaned.base_offset, kind, Suffix::Swap).in_dir(&self.dir);
                if_there(kind, disk::remove_file(&path))?;
            }
            return Ok(None);
        }
        // Memory and the journal may still have the records that compaction has removed.
        self.leave_cache();
        self.erase_from_journal();
        let mut discarded = Vec::new();
        for source in &group.sources {
            if let Some(segment) = self.closed.remove(&source.base_offset) {
                self.transactions.base_offsets.remove(&source.base_offset);
                discarded.extend(trash::discard(&self.dir, &segment)?);
            }
            if source.base_offset != cleaned.base_offset {
                discarded.extend(self.discard_snapshot(source.base_offset));
            }
        }
        let segment_id = self.new_segment_id();
        let mut segment =
            Segment::new(segment_id, cleaned.base_offset, cleaned.size_bytes).with_file(cleaned.file);
        if cleaned.largest.timestamp.is_some() {
            segment = segment.with_largest(cleaned.largest);
        }
        segment.suffix = Suffix::Swap;
        if cleaned.has_transactions {
            self.transactions.base_offsets.insert(cleaned.base_offset);
        }
        self.closed.insert(segment);
        Ok(Some(Swapped {
            segment_id,
            discarded,
        }))
    }

    /// Gives the new files their final names, unless retention has deleted the segment.
    pub(super) fn finish_swap(&mut self, base_offset: Offset, segment_id: u64) -> io::Result<()> {
        let Some(segment) = self
            .closed
            .get_mut(&base_offset)
            .filter(|segment| segment.id == segment_id)
        else {
            return Ok(());
        };
        for kind in FILES {
            let live = kind.path(&self.dir, base_offset);
            if_there(kind, disk::rename(&segment.path(&self.dir, kind), &live))?;
        }
        segment.suffix = Suffix::Live;
        if self.transactions.base_offsets.contains(&base_offset) {
            // This adds the checksums. After an error, the next reader adds them.
            let path = segment.path(&self.dir, FileKind::TransactionIndex);
            let _best_effort = self.checked_transactions(base_offset, &path);
        }
        Ok(())
    }
}

/// A segment may have no transaction index.
fn if_there(kind: FileKind, done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if kind == FileKind::TransactionIndex && error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
