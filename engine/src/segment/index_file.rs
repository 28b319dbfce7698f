//! Searches the offset index of a closed segment in its file.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode};

use crate::format::offset_index::{ENTRY_BYTES, decode};
use crate::format::{IndexDamage, IndexEntry, damaged, entry_count};
use crate::segment::read::read_from::{ReadFrom, Within};

/// The index of a closed segment, searched in its file. So closed segments need no memory, and a consumer that reads in
/// order searches once.
#[derive(Clone, Debug)]
pub(crate) struct OffsetIndexFile {
    file: File,
    entry_count: u64,
    segment_bytes: u64,
}

impl OffsetIndexFile {
    /// Fails with `InvalidData` if the file cannot be an index.
    pub(crate) fn open(path: &Path, segment_bytes: u64) -> io::Result<OffsetIndexFile> {
        let file = File::open(path, OpenMode::Read)?;
        Ok(OffsetIndexFile {
            entry_count: entry_count(file.len()?, ENTRY_BYTES).map_err(damaged)?,
            file,
            segment_bytes,
        })
    }

    /// [`OffsetIndex::search`](crate::format::OffsetIndex::search) in the file.
    pub(crate) fn search(
        &self,
        read_from: ReadFrom,
        before: impl Fn(&IndexEntry) -> bool,
    ) -> io::Result<Option<IndexEntry>> {
        let (mut low, mut high) = (0, self.entry_count);
        let mut found = None;
        while low < high {
            let middle = low + (high - low) / 2;
            let entry = self.entry(middle, read_from)?;
            if before(&entry) {
                found = Some(entry);
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(found)
    }

    fn entry(&self, index: u64, read_from: ReadFrom) -> io::Result<IndexEntry> {
        let mut bytes = [0; ENTRY_BYTES];
        let file = &self.file;
        Within { file, read_from }.read_exact_at(&mut bytes, index * ENTRY_BYTES as u64)?;
        let entry = decode(&bytes).filter(|entry| u64::from(entry.position) < self.segment_bytes);
        let index = index as usize;
        entry.ok_or_else(|| damaged(IndexDamage::Range { index }))
    }
}
