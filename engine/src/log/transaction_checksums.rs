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

use super::file_name::{FileKind, FileName, Suffix};
use super::producer_recovery::Known;
use super::recovery::{Found, RecoveryRules};
use super::state::State;
use super::transaction_index::{self, AbortedTransaction, ENTRY_BYTES, read_or_empty};
use super::transaction_summary::TransactionSummary;
use super::window::ScanError;
use crate::batch::crc::crc32c;
use crate::planted::{self, Bug};
use types::Offset;

const CHECKSUM_BYTES: usize = 4;
const UNKNOWN: u32 = 0;

pub(super) struct Checksums(Vec<u32>);

impl Checksums {
    pub(super) fn load(dir: &Path, base_offset: Offset) -> io::Result<Checksums> {
        let bytes = read_or_empty(&path(dir, base_offset))?;
        let fields = bytes.chunks_exact(CHECKSUM_BYTES).filter_map(<[u8]>::first_chunk);
        Ok(Checksums(
            fields.map(|field| u32::from_le_bytes(*field)).collect(),
        ))
    }

    /// Whether entry number `at` may have these bytes. `None`: whether the index may end before it.
    pub(super) fn allow(&self, at: usize, entry: Option<&[u8]>) -> bool {
        self.0
            .get(at)
            .is_none_or(|stored| *stored == UNKNOWN || entry.map(crc32c) == Some(*stored))
    }

    fn allow_all(&self, index: &[u8]) -> bool {
        let mut entries = index.chunks_exact(ENTRY_BYTES);
        (0..self.0.len()).all(|at| self.allow(at, entries.next()))
            || planted::is(Bug::TransactionIndexNotChecked)
    }

    fn cover(&self, entry_count: usize) -> bool {
        self.0.len() >= entry_count && !self.0.contains(&UNKNOWN)
    }
}

/// Replaces the checksums from entry number `first` on by those of the encoded `entries`.
pub(super) fn store(dir: &Path, base_offset: Offset, first: u64, entries: &[u8]) {
    let checksums = entries.chunks_exact(ENTRY_BYTES).map(crc32c);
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
    FileName::new(base_offset, FileKind::TransactionChecksums, Suffix::Live).in_dir(dir)
}

impl State {
    /// Reads the whole transaction index at `path`, and renews its summary. Rebuilds a damaged index first.
    pub(super) fn checked_transactions(
        &self,
        base_offset: Offset,
        path: &Path,
    ) -> io::Result<Vec<AbortedTransaction>> {
        let segment = self.closed.get(&base_offset).unwrap_or(&self.active.segment);
        let bytes = read_or_empty(path)?;
        let parsed = transaction_index::parse(&bytes)
            .and_then(|entries| self.check_segment(base_offset, &entries).map(|()| entries));
        segment.transaction_summary.take();
        let are_files_changing = segment.suffix != Suffix::Live || self.flush.is_truncating();
        if are_files_changing {
            return parsed.map_err(|error| transaction_index::invalid(path, &error));
        }
        let checksums = Checksums::load(&self.dir, base_offset)?;
        let Some(entries) = parsed.ok().filter(|_| checksums.allow_all(&bytes)) else {
            tracing::warn!(index = %path.display(), "rebuilding a transaction index from the log");
            return self.rebuild_transactions(base_offset).map_err(ScanError::into_io);
        };
        if !checksums.cover(entries.len()) {
            store(&self.dir, base_offset, 0, &bytes);
        }
        segment
            .transaction_summary
            .replace(Some(TransactionSummary::of(&entries)));
        Ok(entries)
    }

    /// Checks all transaction indexes for compaction, which removes the records that they name.
    pub(super) fn check_transaction_indexes(&self) -> io::Result<()> {
        let mut files = self.transaction_files_by_segment().into_iter();
        files.try_for_each(|(base_offset, path)| self.checked_transactions(base_offset, &path).map(drop))
    }

    /// Reads the batch headers of the segment on the shard, as the rebuild of any other index does.
    fn rebuild_transactions(&self, base_offset: Offset) -> Result<Vec<AbortedTransaction>, ScanError> {
        let found = |base_offset| Found {
            base_offset,
            size_bytes: self.readable_bytes(base_offset),
        };
        let segments: Vec<Found> = self.base_offsets().into_iter().map(found).collect();
        let known = Known {
            dir: &self.dir,
            segments: &segments,
            quarantines: &self.quarantines,
            rules: &RecoveryRules::of(&self.config, State::now()),
            log_start: self.local_start,
            end_offset: self.end_offset,
        };
        let mut unwritten = Vec::new();
        if base_offset == self.active.segment.base_offset {
            unwritten.extend(
                self.active
                    .tail
                    .unwritten_batches()
                    .map(|(_, _, bytes)| &bytes[..]),
            );
        }
        let entries = known.aborted_in(base_offset, &unwritten)?.ok_or_else(|| {
            let text = format!("segment {base_offset} and its transaction index are both damaged");
            io::Error::new(io::ErrorKind::InvalidData, text)
        })?;
        transaction_index::restore(&self.dir, base_offset, Offset::ZERO, &entries)?;
        Ok(entries)
    }
}
