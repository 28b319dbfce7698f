//! Files that checkpoints write so that the next start reads little below the recovery point: the producer state at
//! that point, and the active segment's indexes so far. Written only every few MiB of a log, because files cost more
//! than reading headers.

use super::state::State;
use crate::format::{FileKind, offset_index, time_index};
use crate::producers::producer_snapshot;
use crate::segment::RecoveryAids;
use types::Offset;

/// Between two snapshots, a log grows by at least this many times their size. Each one repeats all producers that have not expired.
const GROWTH_PER_SNAPSHOT: u64 = 8;

impl State {
    /// The files for the current end of the log. `None` if less than `every_bytes` were appended since the last ones,
    /// or too few for the size of the snapshot.
    pub(crate) fn recovery_aids(&self, every_bytes: u64) -> Option<RecoveryAids> {
        let offset = self.end_offset;
        let unaided = self
            .active
            .segment
            .size_bytes
            .saturating_sub(self.active.aided_bytes);
        let every_bytes =
            every_bytes.max(GROWTH_PER_SNAPSHOT * producer_snapshot::bytes_max(&self.producers));
        if unaided < every_bytes || self.snapshots.contains(offset) {
            return None;
        }
        let index = &self.active.index;
        let (offsets, times) = self.active.saved_index;
        let path = |kind| self.active.segment.path(&self.dir, kind);
        if (offsets, times) == (0, 0) {
            // These parts do not continue the files that an earlier process may have left.
            for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
                let _may_be_none = reactor::disk::remove_file(&path(kind));
            }
        }
        let index_parts = vec![
            (
                path(FileKind::OffsetIndex),
                (offsets * offset_index::ENTRY_BYTES) as u64,
                index.offsets.encode_from(offsets),
            ),
            (
                path(FileKind::TimeIndex),
                (times * time_index::ENTRY_BYTES) as u64,
                index.times.encode_from(times),
            ),
        ];
        let obsolete = self
            .snapshots
            .obsolete_aid()
            .map(|offset| (offset, self.snapshot_path(offset)));
        Some(RecoveryAids {
            offset,
            snapshot: self.snapshot_path(offset),
            snapshot_bytes: producer_snapshot::encode(&self.producers, self.config.producer_id_expiration_ms),
            index_parts,
            index_entries: (index.offsets.len(), index.times.len()),
            segment_bytes: self.active.segment.size_bytes,
            obsolete,
        })
    }

    /// Records that the files are on stable storage.
    pub(crate) fn note_recovery_aids(&mut self, aids: &RecoveryAids) {
        if let Some((obsolete, _)) = &aids.obsolete {
            self.snapshots.remove_aid(*obsolete);
        }
        self.snapshots.add_aid(aids.offset);
        // If the log rolled since then, the roll wrote the whole index of that segment.
        let is_same = aids
            .index_parts
            .first()
            .is_some_and(|(path, _, _)| *path == self.active.segment.path(&self.dir, FileKind::OffsetIndex));
        if is_same {
            self.active.saved_index = aids.index_entries;
            self.active.aided_bytes = aids.segment_bytes;
        }
    }

    fn snapshot_path(&self, offset: Offset) -> std::path::PathBuf {
        FileKind::ProducerSnapshot.path(&self.dir, offset)
    }
}
