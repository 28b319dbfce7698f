//! The changes of a manifest's list. Each keeps the invariant of [`Manifest`].

use std::ops::Range;

use engine::thresholds;
use types::{Offset, Timestamp};

use super::policy::after;
use super::schedule::AT_ONCE;
use super::{LogFacts, Policy, Uploaded};
use crate::format::{
    EPOCHS_MAX, Entry, GARBAGE_MAX, Garbage, Manifest, Object, ObjectName, PAGE_ENTRIES, PageEntry,
};

/// Entries that stay in the manifest when a page is written. Most readers want these.
const KEPT_ENTRIES: usize = 16;

/// Kafka's limits of the whole log, and the size of both tiers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    retention_ms: Option<u64>,
    retention_bytes: Option<u64>,
    size_bytes: u64,
}

impl Limits {
    pub(super) fn new(
        facts: &LogFacts<'_>,
        policy: &Policy,
        tiered_end: Offset,
        remote_bytes: u64,
    ) -> Limits {
        Limits {
            retention_ms: policy.retention_ms,
            retention_bytes: policy.retention_bytes,
            size_bytes: remote_bytes.saturating_add(facts.bytes_after(tiered_end)),
        }
    }

    /// When the oldest segment expires. `retention.bytes` removes it only if the rest of the log still has that size.
    pub(super) fn expiry_at(&self, size_bytes: u64, timestamp: Timestamp) -> Option<Timestamp> {
        let rest_bytes = self.size_bytes.saturating_sub(size_bytes);
        if self.retention_bytes.is_some_and(|limit| rest_bytes >= limit) {
            return Some(AT_ONCE);
        }
        self.retention_ms.map(|ms| after(timestamp, ms.saturating_add(1)))
    }
}

/// A manifest that is being changed.
#[derive(Clone, Debug)]
pub(super) struct List {
    pub(super) manifest: Manifest,
    /// Objects have left the list that the garbage does not name. Only a sweep finds them.
    pub(super) has_strays: bool,
    /// The entries of the first page, if they were read.
    first_page: Vec<Entry>,
}

impl List {
    pub(super) fn new(manifest: Manifest) -> List {
        List {
            manifest,
            has_strays: false,
            first_page: Vec::new(),
        }
    }

    /// # Panics
    /// If the segment does not continue the list. A manifest with a hole must never be written.
    pub(super) fn append(
        &mut self,
        Uploaded {
            entry,
            mut leader_epochs,
        }: Uploaded,
    ) {
        let manifest = &mut self.manifest;
        let continues =
            entry.base_offset == manifest.end || (manifest.is_empty() && entry.base_offset < manifest.end);
        assert!(
            continues && entry.end > manifest.end,
            "{entry:?} does not continue a list that ends at {}",
            manifest.end
        );
        manifest.entries.push(entry);
        manifest.end = entry.end;
        manifest.leader_epochs = leader_epochs.split_off(leader_epochs.len().saturating_sub(EPOCHS_MAX));
    }

    /// The entries that should move to a page.
    pub(super) fn full_page(&self) -> Option<&[Entry]> {
        let entries = &self.manifest.entries;
        let count = thresholds::pick(PAGE_ENTRIES as u64, 6) as usize;
        let kept = thresholds::pick(KEPT_ENTRIES as u64, 2) as usize;
        (entries.len() >= count + kept).then(|| &entries[..count])
    }

    /// The page with the entries of [`List::full_page`] is written.
    pub(super) fn fold_page(&mut self, name: ObjectName) {
        if let Some(page) = self.full_page().and_then(|entries| PageEntry::of(name, entries)) {
            self.manifest.pages.push(page);
            self.manifest.entries.drain(..page.segment_count as usize);
        }
    }

    pub(super) fn set_first_page(&mut self, entries: Vec<Entry>) {
        self.first_page = entries;
    }

    /// Releases the whole list. The new one begins at `start`, which may be below the old end.
    pub(super) fn restart(&mut self, start: Offset) {
        self.raise_start(self.manifest.end);
        (self.manifest.log_start, self.manifest.end) = (start, start);
    }

    /// Raises the log start, and releases the segments below it. If it passes the end, the list continues there.
    ///
    /// Segments stay while their page is only partly below the log start and not read. [`List::expire`] asks for it.
    pub(super) fn raise_start(&mut self, start: Offset) {
        self.manifest.log_start = self.manifest.log_start.max(start);
        let start = self.manifest.log_start;
        while self.manifest.first_end().is_some_and(|end| end <= start) {
            if self.release_first() {
                continue;
            }
            let Some(page) = self
                .manifest
                .pages
                .first()
                .copied()
                .filter(|page| page.end <= start)
            else {
                return;
            };
            self.manifest.pages.remove(0);
            self.release(Object::Page(page.name), 0, page.end);
            self.leave_to_sweep(page.base_offset..page.end);
        }
        if self.manifest.is_empty() {
            self.manifest.end = start;
            self.manifest.leader_epochs.clear();
        }
    }

    /// Releases the segments that exceed the limits. Returns the page that must be read to go on.
    pub(super) fn expire(&mut self, now: Timestamp, mut limits: Limits) -> Option<PageEntry> {
        loop {
            let manifest = &self.manifest;
            let (end, size_bytes) = (manifest.first_end()?, manifest.first_bytes()?);
            let expiry_at = limits.expiry_at(size_bytes, manifest.first_timestamp()?);
            if end > manifest.log_start && expiry_at.is_none_or(|at| at > now) {
                return None;
            }
            if !self.release_first() {
                return self.manifest.pages.first().copied();
            }
            limits.size_bytes = limits.size_bytes.saturating_sub(size_bytes);
            self.manifest.log_start = self.manifest.log_start.max(end);
            if self.manifest.is_empty() {
                self.raise_start(end);
            }
        }
    }

    /// Returns false if the first segment is in a page that is not read.
    fn release_first(&mut self) -> bool {
        let entry = match self.manifest.pages.first().copied() {
            None => self.manifest.entries.remove(0),
            Some(page) if PageEntry::of(page.name, &self.first_page) != Some(page) => return false,
            Some(page) => {
                let entry = self.first_page.remove(0);
                match PageEntry::of(page.name, &self.first_page) {
                    Some(rest) => self.manifest.pages[0] = rest,
                    None => {
                        self.manifest.pages.remove(0);
                        self.release(Object::Page(page.name), 0, page.end);
                    }
                }
                entry
            }
        };
        self.release(Object::Segment(entry.name), entry.size_bytes, entry.end);
        true
    }

    /// The delay of the deletion begins with the write of the manifest, which sets the time.
    fn release(&mut self, object: Object, size_bytes: u64, end: Offset) {
        if self.manifest.garbage.len() >= GARBAGE_MAX {
            return self.leave_to_sweep(object.name().base_offset..end);
        }
        self.manifest.garbage.push(Garbage {
            object,
            size_bytes,
            released_at: Timestamp::NONE,
        });
    }

    fn leave_to_sweep(&mut self, offsets: Range<Offset>) {
        let released = self.manifest.released.get_or_insert(offsets.clone());
        *released = released.start.min(offsets.start)..released.end.max(offsets.end);
        self.has_strays = true;
    }
}
