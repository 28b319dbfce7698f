//! The producer snapshot files that a log has.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use reactor::disk;

use crate::format::{FileKind, FileName, Suffix};
use types::Offset;

/// The newest snapshot of a checkpoint may not be on the disk yet, so the one before it stays.
const AIDS_MAX: usize = 2;

/// The offsets of a log's producer snapshots.
#[derive(Debug)]
pub(crate) struct Snapshots {
    all: BTreeSet<Offset>,
    /// Snapshots that syncs wrote as recovery aids, in addition to the snapshots of segments. The newest is
    /// the last.
    aids: Vec<Offset>,
}

impl Snapshots {
    pub(crate) fn found(all: BTreeSet<Offset>) -> Snapshots {
        Snapshots {
            all,
            aids: Vec::new(),
        }
    }

    pub(crate) fn contains(&self, offset: Offset) -> bool {
        self.all.contains(&offset)
    }

    /// Whether there is one at this offset that no later aid will replace.
    pub(crate) fn has_lasting(&self, offset: Offset) -> bool {
        self.contains(offset) && !self.aids.contains(&offset)
    }

    pub(crate) fn up_to(&self, end: Offset) -> impl Iterator<Item = Offset> {
        self.all.range(..=end).copied()
    }

    pub(crate) fn add(&mut self, offset: Offset) {
        self.all.insert(offset);
    }

    pub(crate) fn add_aid(&mut self, offset: Offset) {
        if self.all.insert(offset) {
            self.aids.push(offset);
        }
    }

    /// The aid that the next one replaces.
    pub(crate) fn obsolete_aid(&self) -> Option<Offset> {
        self.aids.first().copied().filter(|_| self.aids.len() >= AIDS_MAX)
    }

    pub(crate) fn remove_aid(&mut self, offset: Offset) {
        self.all.remove(&offset);
        self.aids.retain(|aid| *aid != offset);
    }

    /// Marks the snapshot of a removed segment as deleted, and returns its new path. The newest stays: the next start begins with it.
    pub(crate) fn discard(&mut self, dir: &Path, offset: Offset) -> Option<PathBuf> {
        if self.all.last() == Some(&offset) || !self.all.remove(&offset) {
            return None;
        }
        let gone = FileName::new(offset, FileKind::ProducerSnapshot, Suffix::Deleted).in_dir(dir);
        disk::rename(&FileKind::ProducerSnapshot.path(dir, offset), &gone)
            .ok()
            .map(|()| gone)
    }
}
