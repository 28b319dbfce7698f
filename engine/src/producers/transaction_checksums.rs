//! The checksums of a transaction index (`.txncrc`), for which Kafka's format has no room.
//!
//! The file has the CRC-32C of each entry, as a little-endian `u32`, in the order of the entries. Zero means that it is unknown.
//!
//! | found | cause | decision |
//! |---|---|---|
//! | an entry has no checksum | Kafka, an earlier release or compaction wrote it; a power cut; a full disk | add the checksum |
//! | a checksum differs, or has no entry | damage in either file; another program has rewritten the index | rebuild the index from the log |
//!
//! So a wrong checksum costs only time, and the file needs no fsync.

use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode};

use crate::batch::crc::crc32c;
use crate::format::transaction_index::ENTRY_BYTES;
use crate::format::{FileKind, read_or_empty};
use crate::planted::{self, Bug};
use types::Offset;

const CHECKSUM_BYTES: usize = 4;
const UNKNOWN: u32 = 0;

pub(crate) struct Checksums(Vec<u32>);

impl Checksums {
    pub(crate) fn load(dir: &Path, base_offset: Offset) -> io::Result<Checksums> {
        let bytes = read_or_empty(&path(dir, base_offset))?;
        let fields = bytes.as_chunks::<CHECKSUM_BYTES>().0.iter().copied();
        Ok(Checksums(fields.map(u32::from_le_bytes).collect()))
    }

    /// Whether entry number `at` may have these bytes. `None`: whether the index may end before it.
    pub(super) fn allow(&self, at: usize, entry: Option<&[u8; ENTRY_BYTES]>) -> bool {
        self.0
            .get(at)
            .is_none_or(|stored| *stored == UNKNOWN || entry.map(|entry| crc32c(entry)) == Some(*stored))
    }

    pub(super) fn allow_all(&self, index: &[u8]) -> bool {
        let (entries, _) = index.as_chunks();
        (0..self.0.len()).all(|at| self.allow(at, entries.get(at)))
            || planted::is(Bug::TransactionIndexNotChecked)
    }

    pub(super) fn cover(&self, entry_count: usize) -> bool {
        self.0.len() >= entry_count && !self.0.contains(&UNKNOWN)
    }
}

/// Replaces the checksums from entry number `first` on by those of the encoded `entries`.
pub(super) fn store(dir: &Path, base_offset: Offset, first: u64, entries: &[u8]) {
    let checksums = entries
        .as_chunks::<ENTRY_BYTES>()
        .0
        .iter()
        .map(|entry| crc32c(entry));
    let bytes: Vec<u8> = checksums.flat_map(u32::to_le_bytes).collect();
    let (path, position) = (path(dir, base_offset), first * CHECKSUM_BYTES as u64);
    let written = File::open(&path, OpenMode::Create).and_then(|file| {
        if file.len()? > position {
            file.set_len(position)?;
        }
        file.write_all_at(&bytes, position)
    });
    if let Err(error) = written {
        tracing::warn!(path = %path.display(), %error, "cannot write the checksums of a transaction index");
    }
}

fn path(dir: &Path, base_offset: Offset) -> PathBuf {
    FileKind::TransactionChecksums.path(dir, base_offset)
}
