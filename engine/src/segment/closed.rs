//! The closed segments of a log.
//!
//! A segment opens its files only through `&mut`, and only [`ClosedSegments::get_mut`] grants that. So no loop over segments can
//! keep more than [`OPEN_MAX`] of them open, and no search for open files visits the others.

use std::collections::BTreeMap;
use std::ops::Deref;

use super::file::Segment;
use types::Offset;

/// Segments whose files stay open. More readers at different old offsets reopen their file for each read (2.8 us).
const OPEN_MAX: usize = 4;

/// The segments by their base offsets. Closing their files is safe at any time, because a pending sync has its own descriptors.
#[derive(Debug, Default)]
pub(crate) struct ClosedSegments {
    segments: BTreeMap<Offset, Segment>,
    /// Sum of the sizes of `segments`.
    size_bytes: u64,
    /// The only segments that may have open files. The most recently used one is last.
    recent: Vec<Offset>,
}

impl ClosedSegments {
    pub(crate) fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// May close the files of the least recently used segment. The caller must not change the size.
    pub(crate) fn get_mut(&mut self, base_offset: &Offset) -> Option<&mut Segment> {
        self.note_use(*base_offset);
        self.segments.get_mut(base_offset)
    }

    pub(crate) fn insert(&mut self, segment: Segment) {
        if segment.is_open() {
            self.note_use(segment.base_offset);
        }
        self.size_bytes += segment.size_bytes;
        let replaced = self.segments.insert(segment.base_offset, segment);
        self.size_bytes -= replaced.map_or(0, |segment| segment.size_bytes);
    }

    pub(crate) fn remove(&mut self, base_offset: &Offset) -> Option<Segment> {
        let segment = self.segments.remove(base_offset)?;
        self.size_bytes -= segment.size_bytes;
        Some(segment)
    }

    /// Closes the files of the segments that meet the condition.
    pub(crate) fn release_if(&mut self, condition: impl Fn(&Segment) -> bool) {
        for base_offset in &self.recent {
            if let Some(segment) = self.segments.get_mut(base_offset)
                && condition(segment)
            {
                segment.release();
            }
        }
    }

    fn note_use(&mut self, base_offset: Offset) {
        if self.recent.last() == Some(&base_offset) {
            return;
        }
        // A loop that opens no file must not displace the segments of all readers.
        let is_open = |other: &Offset| self.segments.get(other).is_some_and(Segment::is_open);
        self.recent
            .retain(|other| *other != base_offset && is_open(other));
        if self.recent.len() == OPEN_MAX
            && let Some(oldest) = self.segments.get_mut(&self.recent.remove(0))
        {
            oldest.release();
        }
        self.recent.push(base_offset);
    }
}

impl Deref for ClosedSegments {
    type Target = BTreeMap<Offset, Segment>;

    fn deref(&self) -> &Self::Target {
        &self.segments
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::path::Path;

    use reactor::sim::{self, Outcome, SimConfig, SimDisk};

    use super::*;
    use crate::format::FileKind;
    use crate::segment::file::write_whole;

    /// Breaks in production: a lookup by time runs out of descriptors, and each fetch from a file visits all segments.
    #[test]
    fn open_files_and_visits_do_not_grow_with_the_segments() {
        for count in [20, 200] {
            let outcome = sim::run(&SimDisk::new(), SimConfig::new(1), async {
                let (dir, mut closed) = (Path::new("/"), ClosedSegments::default());
                let open_count =
                    |closed: &ClosedSegments| closed.values().filter(|one| one.is_open()).count();
                for base_offset in (0..count).map(Offset) {
                    let segment = Segment::new(dir.into(), 0, base_offset, 10);
                    let file = write_whole(&segment.path(FileKind::Log), &[]).unwrap();
                    closed.insert(segment.with_file(file));
                }
                for base_offset in (0..count).map(Offset) {
                    closed.get_mut(&base_offset).unwrap().file().unwrap();
                    assert_eq!(open_count(&closed), OPEN_MAX);
                }
                let visits = Cell::new(0);
                closed.release_if(|_| {
                    visits.set(visits.get() + 1);
                    true
                });
                assert_eq!((visits.get(), open_count(&closed)), (OPEN_MAX, 0));
                closed.remove(&Offset(0));

                closed.size_bytes()
            });
            assert_eq!(outcome.unwrap(), Outcome::Done(count as u64 * 10 - 10));
        }
    }
}
