//! Finds the orphans in a listing of a partition's folder: objects that the manifest does not name, and that may be deleted.
//!
//! That a manifest lacks a segment is no reason to delete it (invariant 17): the manifest may be outdated, or replace one that was lost.
//!
//! | writer of the unnamed object | decision | why |
//! |---|---|---|
//! | later than the manifest's | keep | it may still commit the object |
//! | before [`Manifest::first_writer`] | delete only released offsets of a tiered log | another manifest may have listed the object |
//! | of an earlier generation | delete only inside [`Manifest::released`] | the disks of that cluster are gone, so this may be the only copy |
//! | any other | delete | the upload was never committed and the log has kept its records, or this manifest has released it |

use std::collections::BTreeSet;
use std::ops::Range;

use types::{LeanCollect, Offset};

use crate::format::{Entry, Manifest, Object, ObjectName, PageEntry, Writer};
use crate::planted::{self, Bug};

/// The objects that may be orphans.
#[derive(Debug)]
pub struct Survey {
    segments: BTreeSet<ObjectName>,
    pages: Vec<Object>,
    generation: u64,
    first_writer: Option<Writer>,
    released: Range<Offset>,
    is_backup: bool,
}

impl Survey {
    pub fn new(manifest: &Manifest, listed: impl IntoIterator<Item = Object>) -> Survey {
        let garbage: BTreeSet<Object> = manifest
            .garbage
            .iter()
            .map(|garbage| garbage.object)
            .lean_collect();
        let mut survey = Survey {
            segments: BTreeSet::new(),
            pages: Vec::new(),
            generation: manifest.writer.generation,
            first_writer: manifest.first_writer,
            released: manifest.released.clone().unwrap_or(Offset::ZERO..Offset::ZERO),
            is_backup: manifest.compacted_to.is_some(),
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
        let segments = self.segments.iter().copied().map(Object::Segment);
        let unnamed = segments.chain(self.pages.iter().copied());
        unnamed.filter(|object| self.may_delete(object.name())).collect()
    }

    fn may_delete(&self, name: ObjectName) -> bool {
        let is_released = self.released.contains(&name.base_offset);
        match self.first_writer {
            // A backup also releases offsets that have not expired, when it replaces its list.
            Some(first) if name.writer < first => is_released && !self.is_backup,
            Some(_) | None => is_released || name.writer.generation == self.generation,
        }
    }

    fn between(&self, from: Offset, below: Offset) -> Vec<ObjectName> {
        let names = self
            .segments
            .range(ObjectName::least(from)..ObjectName::least(below));
        names.copied().collect()
    }
}
