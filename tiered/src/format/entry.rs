//! The entry of one uploaded segment, in a manifest or in a page.

use serde::{Deserialize, Serialize};
use types::{Offset, Timestamp};

use super::error::require;
use super::{FormatError, INDEXES_BYTES_MAX, ObjectName};

/// Twice the greatest `segment.bytes`. Sums of sizes can then not overflow.
pub(super) const SEGMENT_BYTES_MAX: u64 = 1 << 32;

/// An uploaded segment. It has all batches of the log from `base_offset` up to `end`. After a compaction, offsets may be missing
/// anywhere in that range, and the segment may be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub name: ObjectName,
    pub base_offset: Offset,
    /// The base offset of the next entry.
    pub end: Offset,
    /// Size of the batches.
    pub size_bytes: u64,
    /// Size of the object `indexes`.
    pub indexes_bytes: u64,
    /// The greatest timestamp of the records. `NONE` if no record has one.
    pub max_timestamp: Timestamp,
    pub uploaded_at: Timestamp,
}

impl Entry {
    /// The time from which `retention.ms` counts.
    pub fn retention_timestamp(&self) -> Timestamp {
        if self.max_timestamp.is_some() {
            self.max_timestamp
        } else {
            self.uploaded_at
        }
    }
}

/// Checks that the entries begin at `start` and have no hole and no overlap. Returns their end.
pub(super) fn check_list(entries: &[Entry], start: Offset) -> Result<Offset, FormatError> {
    entries.iter().try_fold(start, |expected, entry| {
        let Entry {
            name,
            base_offset,
            end,
            ..
        } = *entry;
        require(base_offset == expected && name.base_offset == expected, || {
            format!("segment {name} begins at offset {base_offset}, expected {expected}")
        })?;
        require(end > base_offset, || {
            format!("segment {name} ends at offset {end}")
        })?;
        require(
            entry.size_bytes <= SEGMENT_BYTES_MAX && entry.indexes_bytes <= INDEXES_BYTES_MAX,
            || format!("segment {name} is too large"),
        )?;
        Ok(end)
    })
}
