//! Writes and searches the transaction indexes of a log.

use std::io;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{File, OpenMode};

use super::handle::Log;
use super::read::ReadError;
use super::state::State;
use crate::format::{
    AbortedTransaction, FileKind, Matches, ScanError, Suffix, TransactionIndexError, TransactionSummary,
    read_or_empty, transaction_index,
};
use crate::planted::{self, Bug};
use crate::producers::{Checksums, index_repair, transaction_checksums};
use crate::recovery::Known;
use crate::segment::{Found, Segment};
use types::Offset;

impl Log {
    /// The aborted transactions that may have records from `from` up to `below`. A `read_committed` fetch returns them
    /// with its records. Once an index has been checked, only the entries near these offsets are read.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        below: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let state = self.inner.state.borrow();
        state.check_online()?;
        state
            .aborted_transactions(from, below)
            .map_err(|source| ReadError::Io {
                partition: state.partition.clone(),
                offset: from,
                source: Arc::new(source),
            })
    }
}

impl State {
    /// Writes the entry of an aborted transaction. Its abort marker is appended next.
    pub(crate) fn note_aborted(&mut self, aborted: &AbortedTransaction) -> io::Result<()> {
        let path = self.active.segment.path(&self.dir, FileKind::TransactionIndex);
        let file = File::open(&path, OpenMode::Create)?;
        let (count, entry) = (
            file.len()? / transaction_index::ENTRY_BYTES as u64,
            aborted.encode(),
        );
        file.write_all_at(&entry, count * transaction_index::ENTRY_BYTES as u64)?;
        transaction_checksums::store(&self.dir, self.active.segment.base_offset, count, &entry);
        match self.active.segment.transaction_summary.get_mut() {
            Some(summary) if summary.entry_count() as u64 == count => summary.push(aborted),
            outdated => *outdated = None,
        }
        if self
            .transactions
            .base_offsets
            .insert(self.active.segment.base_offset)
        {
            self.flush.directory_changed();
        }
        if !planted::is(Bug::TransactionIndexNotSynced) {
            self.flush.derived_written(path);
        }
        Ok(())
    }

    /// Removes the last entry, because its marker was not appended.
    pub(crate) fn take_back_aborted(&mut self) -> io::Result<()> {
        self.active.segment.transaction_summary.take();
        let path = self.active.segment.path(&self.dir, FileKind::TransactionIndex);
        let file = File::open(&path, OpenMode::ReadWrite)?;
        let count = (file.len()? / transaction_index::ENTRY_BYTES as u64).saturating_sub(1);
        transaction_checksums::store(&self.dir, self.active.segment.base_offset, count, &[]);
        file.set_len(count * transaction_index::ENTRY_BYTES as u64)
    }

    pub(crate) fn aborted_transactions(
        &self,
        from: Offset,
        below: Offset,
    ) -> io::Result<Vec<AbortedTransaction>> {
        let mut found = Vec::new();
        for segment in self.segments_with_aborts(self.floor_segment(from)) {
            let matches = self.search_transactions(segment, &(from..below))?;
            found.extend(matches.aborted);
            if matches.is_complete {
                break;
            }
        }
        Ok(found)
    }

    fn search_transactions(&self, segment: &Segment, offsets: &Range<Offset>) -> io::Result<Matches> {
        let path = segment.path(&self.dir, FileKind::TransactionIndex);
        if let Some(summary) = &*segment.transaction_summary.borrow()
            && let Some(matches) = summary.search(&path, offsets)?
        {
            return Ok(matches);
        }
        let mut matches = Matches::default();
        matches.add(&self.checked_transactions(segment.base_offset, &path)?, offsets);
        Ok(matches)
    }

    /// Checks that the entries are of this segment. A file of another segment would hide the transactions that were
    /// aborted here.
    pub(super) fn check_segment(
        &self,
        base: Offset,
        entries: &[AbortedTransaction],
    ) -> Result<(), TransactionIndexError> {
        let next = self
            .closed
            .range((Excluded(base), Unbounded))
            .next()
            .map(|(base, _)| *base);
        let active = self.active.segment.base_offset;
        let below = next.unwrap_or(if base < active { active } else { Offset(i64::MAX) });
        let foreign = |entry: &AbortedTransaction| entry.last_offset < base || entry.last_offset >= below;
        match entries.iter().position(foreign) {
            None => Ok(()),
            Some(index) => Err(TransactionIndexError::Segment {
                index,
                base,
                below,
                found: entries.get(index).map_or(base, |entry| entry.last_offset),
            }),
        }
    }

    /// The segments from the base offset `first` on that have a transaction index, in order.
    fn segments_with_aborts(&self, first: Offset) -> impl Iterator<Item = &Segment> {
        let active = &self.active.segment;
        let base_offsets = self.transactions.base_offsets.range(first..);
        base_offsets.filter_map(move |base| {
            self.closed
                .get(base)
                .or((*base == active.base_offset).then_some(active))
        })
    }

    pub(crate) fn transaction_files_by_segment(&self) -> Vec<(Offset, PathBuf)> {
        let path = |segment: &Segment| segment.path(&self.dir, FileKind::TransactionIndex);
        let segments = self.segments_with_aborts(Offset::ZERO);
        segments
            .map(|segment| (segment.base_offset, path(segment)))
            .collect()
    }
}

impl State {
    /// Reads the whole transaction index at `path`, and renews its summary. Rebuilds a damaged index first.
    pub(crate) fn checked_transactions(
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
            transaction_checksums::store(&self.dir, base_offset, 0, &bytes);
        }
        segment
            .transaction_summary
            .replace(Some(TransactionSummary::of(&entries)));
        Ok(entries)
    }

    /// Checks all transaction indexes for compaction, which removes the records that they name.
    pub(crate) fn check_transaction_indexes(&self) -> io::Result<()> {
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
            rules: &self.config.recovery_rules(State::now()),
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
        index_repair::restore(&self.dir, base_offset, Offset::ZERO, &entries)?;
        Ok(entries)
    }
}
