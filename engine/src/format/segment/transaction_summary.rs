//! The summary of a transaction index in memory, with which a fetch reads only the entries near its records.
//!
//! The first reader checks the whole index against its checksums, and leaves the summary. That takes half a byte for each entry.

use std::io;
use std::ops::Range;
use std::path::Path;

use reactor::{File, OpenMode};

use super::transaction_index::{self, AbortedTransaction, ENTRY_BYTES};
use crate::batch::crc::{crc32c, crc32c_append};
use types::Offset;

/// A block is read and checked as a whole. It has about half a page.
const BLOCK_ENTRIES: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct TransactionSummary {
    /// All but the last one have [`BLOCK_ENTRIES`] entries.
    blocks: Vec<Block>,
    entry_count: usize,
}

/// Consecutive entries: their least first offset, the greatest of their other offsets, and the CRC of their bytes.
#[derive(Debug)]
struct Block {
    first_offset: Offset,
    last_offset: Offset,
    last_stable_offset: Offset,
    crc: u32,
}

/// The result of a search in one index.
#[derive(Debug, Default)]
pub(crate) struct Matches {
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// No later entry can match, in this segment or in a later one.
    pub(crate) is_complete: bool,
}

impl Matches {
    /// Adds the `entries` that may have records at these offsets.
    pub(crate) fn add(&mut self, entries: &[AbortedTransaction], offsets: &Range<Offset>) {
        for entry in entries {
            if entry.touches(offsets.start, offsets.end) {
                self.aborted.push(*entry);
            }
            if entry.last_stable_offset >= offsets.end {
                self.is_complete = true;
                return;
            }
        }
    }
}

impl TransactionSummary {
    pub(crate) fn of(entries: &[AbortedTransaction]) -> TransactionSummary {
        let mut summary = TransactionSummary::default();
        summary
            .blocks
            .reserve_exact(entries.len().div_ceil(BLOCK_ENTRIES));
        entries.iter().for_each(|entry| summary.push(entry));
        summary
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.entry_count
    }

    pub(crate) fn push(&mut self, entry: &AbortedTransaction) {
        match self.blocks.last_mut() {
            Some(block) if !self.entry_count.is_multiple_of(BLOCK_ENTRIES) => {
                block.first_offset = block.first_offset.min(entry.first_offset);
                block.last_offset = entry.last_offset;
                block.last_stable_offset = block.last_stable_offset.max(entry.last_stable_offset);
                block.crc = crc32c_append(block.crc, &entry.encode());
            }
            _ => self.blocks.push(Block {
                first_offset: entry.first_offset,
                last_offset: entry.last_offset,
                last_stable_offset: entry.last_stable_offset,
                crc: crc32c(&entry.encode()),
            }),
        }
        self.entry_count += 1;
    }

    /// Finds the transactions that may have records at these offsets. `None` if the index at `path` differs from the summary.
    pub(crate) fn search(&self, path: &Path, offsets: &Range<Offset>) -> io::Result<Option<Matches>> {
        let first = self
            .blocks
            .partition_point(|block| block.last_offset < offsets.start);
        let mut matches = Matches::default();
        for (number, block) in self.blocks.iter().enumerate().skip(first) {
            if block.first_offset < offsets.end {
                let Some(entries) = self.read_block(path, number, block.crc)? else {
                    return Ok(None);
                };
                matches.add(&entries, offsets);
            }
            if block.last_stable_offset >= offsets.end {
                matches.is_complete = true;
                break;
            }
        }
        Ok(Some(matches))
    }

    /// `None` if the block is missing or has changed.
    fn read_block(
        &self,
        path: &Path,
        number: usize,
        crc: u32,
    ) -> io::Result<Option<Vec<AbortedTransaction>>> {
        let first = number * BLOCK_ENTRIES;
        let mut bytes = vec![0; (self.entry_count - first).min(BLOCK_ENTRIES) * ENTRY_BYTES];
        let position = (first * ENTRY_BYTES) as u64;
        match File::open(path, OpenMode::Read).and_then(|file| file.read_exact_at(&mut bytes, position)) {
            Ok(()) if crc32c(&bytes) == crc => Ok(transaction_index::parse(&bytes).ok()),
            Err(error)
                if !matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof
                ) =>
            {
                Err(error)
            }
            Ok(()) | Err(_) => Ok(None),
        }
    }
}
