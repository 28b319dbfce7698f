//! Keeps the pieces that were read ahead ([`crate::read_plan`]), also between the responses of their reader.
//!
//! The bytes in an entry cannot change, because a log is only appended to. A truncation of the file invalidates its
//! entries ([`Opened::truncations`]).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::cold::{Chunk, Started};
use crate::opened::{Opened, OsFile};

/// With 256 KiB each, three quarters of the default budget. If all entries are in use, nothing is read ahead: evicting
/// bytes that others will request would only double the reads.
const ENTRIES_MAX: usize = 48;
/// From this number of entries on, a reader gets only one. So a few fast readers leave entries to the others.
const ENTRIES_CROWDED: usize = 32;
/// Lifetime of an entry whose reader reads nothing. A reader that needs longer reads elsewhere, or is too slow to need read-ahead. A guess.
const KEPT_MAX: Duration = Duration::from_secs(1);

/// The ranges that one reactor has read ahead.
#[derive(Default)]
pub(crate) struct ReadAheads(RefCell<VecDeque<Entry>>);

struct Entry {
    // Weak, so that the file can close. Its memory stays allocated, so no other file can get the same address.
    file: Weak<Opened>,
    truncations: u64,
    range: Range<u64>,
    last_use: LastUse,
    bytes: ReadAhead,
}

/// When a reader last took bytes. All its entries share it.
pub(crate) type LastUse = Rc<Cell<Instant>>;

/// A running read, or the unused bytes of a finished one.
pub(crate) enum ReadAhead {
    Started(Started),
    Read(Chunk),
}

impl ReadAheads {
    /// Gives the entry that has the byte at `offset` to a reader, and those that follow it. Returns its end. Removes expired entries.
    pub(crate) fn renew(&self, file: &OsFile, offset: u64, last_use: &LastUse) -> Option<u64> {
        let (mut entries, now) = (self.0.take(), now());
        let (mut first_end, mut next) = (None, offset);
        while let Some(entry) = entries
            .iter_mut()
            .find(|entry| entry.is_of(file) && entry.range.contains(&next))
        {
            (entry.last_use, next) = (last_use.clone(), entry.range.end);
            first_end.get_or_insert(next);
        }
        entries.retain(|entry| now.saturating_since(entry.last_use.get()) <= KEPT_MAX);
        self.0.replace(entries);
        first_end
    }

    /// Whether a reader may get another entry. `is_first`: it has none.
    pub(crate) fn has_room(&self, is_first: bool) -> bool {
        self.0.borrow().len() < if is_first { ENTRIES_MAX } else { ENTRIES_CROWDED }
    }

    pub(crate) fn has(&self, file: &OsFile, offset: u64) -> bool {
        self.0.borrow().iter().any(|entry| entry.is_for(file, offset))
    }

    /// Stores a read of a range that is not empty. `truncations` is its value before the read began.
    pub(crate) fn put(
        &self,
        file: &OsFile,
        truncations: u64,
        range: Range<u64>,
        bytes: ReadAhead,
        last_use: &LastUse,
    ) {
        debug_assert!(!range.is_empty());
        let entry = Entry {
            file: Arc::downgrade(file),
            truncations,
            range,
            last_use: last_use.clone(),
            bytes,
        };
        self.0.borrow_mut().push_back(entry);
        if self.0.borrow().len() > ENTRIES_MAX {
            self.evict();
        }
    }

    pub(crate) fn take(&self, file: &OsFile, offset: u64) -> Option<(u64, ReadAhead)> {
        let mut entries = self.0.borrow_mut();
        let at = entries.iter().position(|entry| entry.is_for(file, offset))?;
        let entry = entries.remove(at)?;
        drop(entries);
        let is_valid = entry.truncations == file.truncations();
        is_valid.then_some((entry.truncations, entry.bytes))
    }

    /// Drops an entry to free its part of the budget: the last one of a reader that has several, or else the oldest.
    /// Returns false if there is none.
    pub(crate) fn evict(&self) -> bool {
        let mut entries = self.0.take();
        let follows_another = |entry: &Entry| {
            let precedes =
                |other: &Entry| other.range.end == entry.range.start && other.file.ptr_eq(&entry.file);
            entries.iter().any(precedes)
        };
        let at = entries.iter().rposition(follows_another).unwrap_or(0);
        let evicted = entries.remove(at);
        self.0.replace(entries);
        evicted.is_some()
    }

    /// Drops all entries. Called when the reactor ends, because entries hold its tasks and memory.
    pub(crate) fn clear(&self) {
        drop(self.0.take());
    }
}

impl Entry {
    fn is_for(&self, file: &OsFile, offset: u64) -> bool {
        self.range.start == offset && self.is_of(file)
    }

    fn is_of(&self, file: &OsFile) -> bool {
        std::ptr::eq(self.file.as_ptr(), Arc::as_ptr(file))
    }
}
