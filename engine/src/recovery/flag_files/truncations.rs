//! Truncation notes: empty files that name the offsets which a truncation removes.
//!
//! The checkpoints and the journal say that these records are durable until the truncation is complete. Without a note, a start after a
//! crash would report them as lost, and an operator would replace a sound disk.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};

use super::parse_offsets;
use crate::segment::is_disk_full;
use types::Offset;

const PREFIX: &str = "ringlog-truncating-";

/// The notes of one log. It has several if it was truncated again before its checkpoint was written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TruncationNotes(Vec<Range<Offset>>);

impl TruncationNotes {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the log lacks these offsets on purpose.
    pub fn explain(&self, lacking: &Range<Offset>) -> bool {
        self.0.iter().any(|noted| noted.start <= lacking.start)
            && self.0.iter().any(|noted| noted.end >= lacking.end)
    }

    /// Returns whether the file is such a note.
    pub(super) fn read_name(&mut self, name: &str) -> bool {
        let offsets = name.strip_prefix(PREFIX).and_then(parse_offsets);
        offsets.map(|offsets| self.0.push(offsets)).is_some()
    }

    pub(crate) fn remove(&self, dir: &Path) -> io::Result<()> {
        for offsets in &self.0 {
            disk::remove_if_present(&path(dir, offsets))?;
        }
        disk::sync_dir(dir)
    }
}

/// Blocks until the note is on stable storage. A truncation on a full disk does without it.
pub(crate) fn store(dir: &Path, offsets: Range<Offset>) -> io::Result<()> {
    if offsets.is_empty() {
        return Ok(());
    }
    match File::open(&path(dir, &offsets), OpenMode::Create).and_then(|_| disk::sync_dir(dir)) {
        Err(error) if is_disk_full(&error) => Ok(()),
        stored => stored,
    }
}

fn path(dir: &Path, offsets: &Range<Offset>) -> PathBuf {
    dir.join(format!("{PREFIX}{}-{}", offsets.start, offsets.end))
}
