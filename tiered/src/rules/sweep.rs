//! Finds the orphans in a listing of a partition's folder: objects that the manifest does not name.

use std::collections::BTreeSet;

use types::Offset;

use crate::format::{Entry, Manifest, Object, ObjectName, PageEntry};
use crate::planted::{self, Bug};

/// The objects that may be orphans. Those of a later writer never are: it may still commit them.
#[derive(Debug)]
pub struct Survey {
    segments: BTreeSet<ObjectName>,
    pages: Vec<Object>,
}

impl Survey {
    pub fn new(manifest: &Manifest, listed: impl IntoIterator<Item = Object>) -> Survey {
        let garbage: BTreeSet<Object> = manifest.garbage.iter().map(|garbage| garbage.object).collect();
        let mut survey = Survey {
            segments: BTreeSet::new(),
            pages: Vec::new(),
        };
        for object in listed {
            let is_planted = planted::is(Bug::SweepByEpochAlone) && object.name().writer < manifest.writer;
            let is_listed = manifest.lists(object) && !is_planted;
            if object.name().writer > manifest.writer || is_listed || garbage.contains(&object) {
                continue;
            }
            match object {
                Object::Segment(name) => survey.segments.extend([name]),
                Object::Page(_) => survey.pages.push(object),
            }
        }
        survey
    }

    /// Call this for each page of the manifest. If it returns false, pass the page's entries to [`Survey::acquit`].
    ///
    /// A page need not be read if its range has no more segments than it names. At worst, an orphan stays beside a lost segment.
    pub fn acquit_unread(&mut self, page: &PageEntry) -> bool {
        let inside = self.between(page.base_offset, page.end);
        let is_complete = inside.len() <= page.segment_count as usize;
        for name in inside.iter().filter(|_| is_complete) {
            self.segments.remove(name);
        }
        is_complete
    }

    pub fn acquit(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.segments.remove(&entry.name);
        }
    }

    pub fn into_orphans(self) -> Vec<Object> {
        self.segments
            .into_iter()
            .map(Object::Segment)
            .chain(self.pages)
            .collect()
    }

    fn between(&self, from: Offset, below: Offset) -> Vec<ObjectName> {
        let names = self
            .segments
            .range(ObjectName::least(from)..ObjectName::least(below));
        names.copied().collect()
    }
}
