//! The producer snapshot files that a log has.

use std::collections::BTreeSet;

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

    /// Returns whether it has removed one. The newest stays, because the next start begins with it.
    pub(crate) fn remove_unless_newest(&mut self, offset: Offset) -> bool {
        self.all.last() != Some(&offset) && self.all.remove(&offset)
    }
}
