//! A page: older entries that have left the manifest, so that the manifest stays small. A page never changes.
//!
//! ```text
//! {"version":1,"crc32c":"...","content":{"entries":[ENTRY, ...]}}
//! ```
//! The frame is that of [`sealed`], and ENTRY is as in the manifest.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use types::{Offset, Timestamp};

use super::entry::{SEGMENT_BYTES_MAX, check_list};
use super::error::require;
use super::{Entry, FormatError, ObjectName, sealed};

/// The most entries in a page. A page then has 50 KB, and the manifest of a million segments has 1 MB.
pub const PAGE_ENTRIES: usize = 256;
const VERSION: u32 = 1;
const BYTES_MAX: usize = 1 << 20;

/// Entries without a hole or an overlap, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    pub entries: Vec<Entry>,
}

impl Page {
    pub fn encode(&self) -> Bytes {
        sealed::seal(VERSION, self)
    }

    pub fn parse(bytes: &[u8]) -> Result<Page, FormatError> {
        let page: Page = sealed::open(VERSION, BYTES_MAX, bytes)?;
        let count = page.entries.len();
        require((1..=PAGE_ENTRIES).contains(&count), || {
            format!("a page with {count} entries")
        })?;
        check_list(&page.entries, page.entries[0].base_offset)?;
        Ok(page)
    }

    /// The entries that retention has not released yet. Fails if they are not those that `listed` sums up.
    pub fn into_listed(mut self, listed: &PageEntry) -> Result<Vec<Entry>, FormatError> {
        self.entries
            .retain(|entry| entry.base_offset >= listed.base_offset);
        require(PageEntry::of(listed.name, &self.entries) == Some(*listed), || {
            "the page does not match its entry in the manifest".to_owned()
        })?;
        Ok(self.entries)
    }
}

/// A page in the manifest. It sums up the entries that retention has not released yet, so the first page may have more entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageEntry {
    pub name: ObjectName,
    pub base_offset: Offset,
    pub end: Offset,
    pub size_bytes: u64,
    pub segment_count: u32,
    /// The greatest timestamp of the records.
    pub max_timestamp: Timestamp,
    /// End, size and [`Entry::retention_timestamp`] of the first segment. Retention reads the page only if that segment has expired.
    pub first_end: Offset,
    pub first_bytes: u64,
    pub first_timestamp: Timestamp,
}

impl PageEntry {
    /// Sums up the entries of a page. `None` if there are none.
    pub fn of(name: ObjectName, entries: &[Entry]) -> Option<PageEntry> {
        let (first, last) = (entries.first()?, entries.last()?);
        Some(PageEntry {
            name,
            base_offset: first.base_offset,
            end: last.end,
            size_bytes: entries.iter().map(|entry| entry.size_bytes).sum(),
            segment_count: u32::try_from(entries.len()).ok()?,
            max_timestamp: entries.iter().map(|entry| entry.max_timestamp).max()?,
            first_end: first.end,
            first_bytes: first.size_bytes,
            first_timestamp: first.retention_timestamp(),
        })
    }

    /// Checks that the page begins at `expected`. Returns its end.
    pub(super) fn check(&self, expected: Offset) -> Result<Offset, FormatError> {
        let PageEntry {
            name, base_offset, ..
        } = *self;
        require(base_offset == expected, || {
            format!("page {name} begins at offset {base_offset}, expected {expected}")
        })?;
        let is_possible = base_offset < self.first_end
            && self.first_end <= self.end
            && (1..=PAGE_ENTRIES as u32).contains(&self.segment_count)
            && self.first_bytes <= self.size_bytes
            && self.size_bytes <= u64::from(self.segment_count) * SEGMENT_BYTES_MAX;
        require(is_possible, || {
            format!("page {name} has impossible offsets or sizes")
        })?;
        Ok(self.end)
    }
}
