//! Damage in the objects of a partition, and the data loss that it causes.

use std::ops::Range;

use types::Offset;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    /// A sentence for each missing or damaged object, with its key.
    pub faults: Vec<String>,
    /// Offsets whose records no object has any more, in order. Consumers skip them.
    pub lost: Vec<Range<Offset>>,
    /// The first offsets of transactions that are aborted, because no object has their outcome.
    pub undecided: Vec<Offset>,
    /// The manifest is lost, and the log start with it.
    pub is_manifest_lost: bool,
    /// The folder has segments from the end of a sound manifest on. Their upload was not complete, or the manifest is an old version.
    pub has_unlisted: bool,
}

impl Damage {
    pub fn needs_repair(&self) -> bool {
        !self.faults.is_empty()
    }

    pub(super) fn lose(&mut self, offsets: Range<Offset>) {
        match self.lost.last_mut() {
            Some(last) if last.end == offsets.start => last.end = offsets.end,
            _ => self.lost.push(offsets),
        }
    }
}
