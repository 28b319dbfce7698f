//! The manifest: the list of a partition's uploaded segments. Every write of it is conditional.
//!
//! ```text
//! {"version":1,"crc32c":"...","content":{
//!   "writer":{"generation":0,"leader_epoch":3},"write_id":"00000000000000ff",
//!   "log_start":5,"end":30,"leader_epochs":[{"epoch":0,"start_offset":0}, ...],
//!   "pages":[{"name":NAME,"base_offset":0,"end":20,"size_bytes":2000,"segment_count":2,"max_timestamp":1020,
//!             "first_end":10,"first_bytes":1000,"first_timestamp":1010}, ...],
//!   "entries":[{"name":NAME,"base_offset":20,"end":30,"size_bytes":1000,"indexes_bytes":70,"max_timestamp":1030,"uploaded_at":2000}, ...],
//!   "garbage":[{"object":{"segment":NAME},"size_bytes":1000,"released_at":2500}, ...],
//!   "sweep_at":9000,"compacted_to":null,
//!   "first_writer":{"generation":0,"leader_epoch":0},"released":{"start":0,"end":5}}}
//! ```
//! The frame is that of [`sealed`]. The pages and then the entries are the list. `first_writer` and `released` are optional.
//!
//! Invariant: the list has no hole and no overlap, and its start <= log start <= end. It grows only at its end and shrinks only at its
//! start. The one exception is the backup of a compacted log: one write replaces its whole list.

use std::ops::Range;

use bytes::Bytes;
use engine::format::RemotePart;
use engine::format::epoch_cache::EpochEntry;
use serde::{Deserialize, Serialize};
use types::{LeaderEpoch, Offset, Timestamp};

use super::entry::check_list;
use super::error::require;
use super::{Entry, FormatError, Object, PageEntry, RandomId, Writer, sealed};

const VERSION: u32 = 1;
/// Room for fifteen million segments.
const BYTES_MAX: usize = 16 << 20;
/// The most objects in the garbage list, about 100 KB. A sweep finds those that did not fit.
pub const GARBAGE_MAX: usize = 1024;
/// The most leader epochs in a manifest: the newest. The `indexes` of a segment have all that came before its end.
pub const EPOCHS_MAX: usize = 256;

/// The state of a partition in the bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub writer: Writer,
    /// New in each write. A writer that got no answer recognises its write by it.
    pub write_id: RandomId,
    /// Records below it are deleted, also if the first segment still has them.
    pub log_start: Offset,
    /// The tiered end: the offset after the last uploaded record.
    pub end: Offset,
    /// The newest epochs that have records below `end`, oldest first.
    pub leader_epochs: Vec<EpochStart>,
    pub pages: Vec<PageEntry>,
    /// The newest segments.
    pub entries: Vec<Entry>,
    /// Objects that have left the list and are not deleted yet, oldest first.
    pub garbage: Vec<Garbage>,
    /// The folder may have objects that nothing names. The leader looks for them at this time.
    pub sweep_at: Option<Timestamp>,
    /// Only in the backup of a compacted log: how far the cleaner had come when the list was begun.
    pub compacted_to: Option<Offset>,
    /// Unlisted objects of earlier writers may be the only copy of their records: a manifest that is lost may have listed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_writer: Option<Writer>,
    /// The offsets of segments that have left the list and that `garbage` does not name, until a sweep has deleted them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub released: Option<Range<Offset>>,
}

/// A leader epoch and the offset of its first record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochStart {
    pub epoch: LeaderEpoch,
    pub start_offset: Offset,
}

impl From<EpochEntry> for EpochStart {
    fn from(EpochEntry { epoch, start_offset }: EpochEntry) -> EpochStart {
        EpochStart { epoch, start_offset }
    }
}

/// An object that waits for its deletion, so that readers with an older manifest can finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Garbage {
    pub object: Object,
    /// Size of a segment's batches; 0 for a page.
    pub size_bytes: u64,
    pub released_at: Timestamp,
}

/// The item of a manifest that a search has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManifestItem<'a> {
    Entry(&'a Entry),
    /// The search continues in this page.
    Page(&'a PageEntry),
}

impl Manifest {
    /// A manifest without segments. Its list will begin at `start`.
    pub fn empty(writer: Writer, write_id: RandomId, start: Offset) -> Manifest {
        Manifest {
            writer,
            write_id,
            log_start: start,
            end: start,
            leader_epochs: Vec::new(),
            pages: Vec::new(),
            entries: Vec::new(),
            garbage: Vec::new(),
            sweep_at: None,
            compacted_to: None,
            first_writer: None,
            released: None,
        }
    }

    pub fn encode(&self) -> Bytes {
        sealed::seal(VERSION, self)
    }

    pub fn parse(bytes: &[u8]) -> Result<Manifest, FormatError> {
        let manifest: Manifest = sealed::open(VERSION, BYTES_MAX, bytes)?;
        manifest.check()?;
        Ok(manifest)
    }

    /// Checks the invariant.
    pub fn check(&self) -> Result<(), FormatError> {
        let (start, log_start, end) = (self.list_start(), self.log_start, self.end);
        require(start.is_some() && start <= log_start && log_start <= end, || {
            format!("log start {log_start}, expected from {start} to {end}")
        })?;
        let after_pages = self
            .pages
            .iter()
            .try_fold(start, |expected, page| page.check(expected))?;
        let found = check_list(&self.entries, after_pages)?;
        require(found == end, || {
            format!("the segments end at offset {found}, expected {end}")
        })?;
        let grows = |a: &EpochStart, b: &EpochStart| a.epoch < b.epoch && a.start_offset <= b.start_offset;
        require(self.leader_epochs.is_sorted_by(grows), || {
            "the leader epochs are out of order".to_owned()
        })?;
        // A leader would delete such an object.
        let listed = self.garbage.iter().find(|garbage| self.lists(garbage.object));
        require(listed.is_none(), || {
            "an object is both listed and garbage".to_owned()
        })
    }

    /// Whether the list has no segment.
    pub fn is_empty(&self) -> bool {
        self.pages.is_empty() && self.entries.is_empty()
    }

    /// The base offset of the first segment, or the end if there is none.
    pub fn list_start(&self) -> Offset {
        let of_page = self.pages.first().map(|page| page.base_offset);
        let of_entry = self.entries.first().map(|entry| entry.base_offset);
        of_page.or(of_entry).unwrap_or(self.end)
    }

    /// Size of the batches of all segments.
    pub fn size_bytes(&self) -> u64 {
        let paged: u64 = self.pages.iter().map(|page| page.size_bytes).sum();
        paged + self.entries.iter().map(|entry| entry.size_bytes).sum::<u64>()
    }

    pub fn segment_count(&self) -> u64 {
        let paged: u64 = self.pages.iter().map(|page| u64::from(page.segment_count)).sum();
        paged + self.entries.len() as u64
    }

    /// The greatest timestamp of all records, or `NONE`.
    pub fn max_timestamp(&self) -> Timestamp {
        let paged = self.pages.iter().map(|page| page.max_timestamp);
        let all = paged.chain(self.entries.iter().map(|entry| entry.max_timestamp));
        all.max().unwrap_or(Timestamp::NONE)
    }

    /// The time from which `retention.ms` counts for the first segment.
    pub fn first_timestamp(&self) -> Option<Timestamp> {
        let of_page = self.pages.first().map(|page| page.first_timestamp);
        of_page.or(self.entries.first().map(Entry::retention_timestamp))
    }

    /// The totals that replicas keep on their disks.
    pub fn remote_part(&self, delete_delay_ms: u64) -> RemotePart {
        let released_at = self.garbage.first().map(|garbage| garbage.released_at);
        let delete_at = released_at.map(|at| Timestamp(at.0.saturating_add_unsigned(delete_delay_ms)));
        RemotePart {
            end: self.end,
            size_bytes: self.size_bytes(),
            segment_count: self.segment_count(),
            oldest_timestamp: self.first_timestamp().unwrap_or(Timestamp::NONE),
            greatest_timestamp: self.max_timestamp(),
            start: self.log_start,
            oldest_bytes: self.first_bytes().unwrap_or(0),
            cleanup_at: delete_at
                .into_iter()
                .chain(self.sweep_at)
                .min()
                .unwrap_or(Timestamp::NONE),
        }
    }

    /// Size of the first segment.
    pub fn first_bytes(&self) -> Option<u64> {
        let of_page = self.pages.first().map(|page| page.first_bytes);
        of_page.or(self.entries.first().map(|entry| entry.size_bytes))
    }

    /// End of the first segment.
    pub fn first_end(&self) -> Option<Offset> {
        let of_page = self.pages.first().map(|page| page.first_end);
        of_page.or(self.entries.first().map(|entry| entry.end))
    }

    /// The leader epoch of the last uploaded record.
    pub fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.leader_epochs.last().map(|last| last.epoch)
    }

    /// The segment or page that covers `offset`. The log start is not considered.
    pub fn item_of(&self, offset: Offset) -> Option<ManifestItem<'_>> {
        if offset < self.list_start() {
            return None;
        }
        let page = self
            .pages
            .get(self.pages.partition_point(|page| page.end <= offset));
        let entry = self
            .entries
            .get(self.entries.partition_point(|entry| entry.end <= offset));
        page.map(ManifestItem::Page).or(entry.map(ManifestItem::Entry))
    }

    /// Whether the manifest itself has the object in its list. It does not know the segments in its pages.
    pub fn lists(&self, object: Object) -> bool {
        match object {
            Object::Page(name) => self.pages.iter().any(|page| page.name == name),
            Object::Segment(name) => {
                matches!(self.item_of(name.base_offset), Some(ManifestItem::Entry(entry)) if entry.name == name)
            }
        }
    }
}
