//! The transaction index (`.txnindex`): the aborted transactions whose marker is in the segment. A `read_committed`
//! consumer gets them with its records, and skips the records of these transactions.
//!
//! ```text
//! entry  0  version             i16 big-endian, 0
//!        2  producer id         i64
//!       10  first offset        i64  of the transaction's records
//!       18  last offset         i64  of the abort marker
//!       26  last stable offset  i64  when the marker was appended
//! ```
//! Entries are in the order of their last offsets. If the file ends with a partial entry, a crash interrupted its last
//! write. A segment without aborted transactions has no file, or an empty one.
//!
//! An entry is written just before its marker is appended, and is synced with the marker. After the recovery point, a
//! crash may tear or lose entries, or leave entries whose markers are gone. The next start corrects the entries while
//! it rebuilds the producer state. Before the recovery point, the file is as durable as the log. It is removed after
//! the segment's log, never before. `super::transaction_checksums` finds damage in it.

use std::collections::BTreeSet;
use std::io;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{File, OpenMode, disk};
use thiserror::Error;

use super::file_name::{FileKind, FileName, Suffix};
use super::handle::Log;
use super::read::ReadError;
use super::segment::Segment;
use super::state::State;
use super::transaction_checksums::{self, Checksums};
use super::transaction_summary::Matches;
use crate::batch::{Batch, ControlRecordType};
use crate::planted::{self, Bug};
use types::{Offset, ProducerId};

/// Size of an entry.
pub const ENTRY_BYTES: usize = 34;
const VERSION: i16 = 0;
/// Limit for a marker, which has 4 bytes of key and 6 of value in one record.
const MARKER_BYTES_MAX: usize = 4096;

/// An aborted transaction. Consumers must skip its producer's records from the first to the last offset.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// Offset of the abort marker.
    pub last_offset: Offset,
    /// Last stable offset when the marker was appended. A search for transactions below this offset ends here.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    /// Whether the transaction may have records from `from` up to `below`.
    pub fn touches(&self, from: Offset, below: Offset) -> bool {
        self.last_offset >= from && self.first_offset < below
    }

    pub(super) fn encode(&self) -> [u8; ENTRY_BYTES] {
        let mut entry = [0; ENTRY_BYTES];
        let fields = [
            self.producer_id.0,
            self.first_offset.0,
            self.last_offset.0,
            self.last_stable_offset.0,
        ];
        let (version, rest) = entry.split_at_mut(2);
        version.copy_from_slice(&VERSION.to_be_bytes());
        for (to, field) in rest.chunks_exact_mut(8).zip(fields) {
            to.copy_from_slice(&field.to_be_bytes());
        }
        entry
    }
}

/// Reason why a transaction index is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TransactionIndexError {
    #[error("entry {index} has version {found}, expected 0")]
    Version { index: usize, found: i16 },
    #[error("entry {index} ends at offset {found}, expected behind {expected}")]
    Order {
        index: usize,
        expected: Offset,
        found: Offset,
    },
    #[error("entry {index} begins at offset {first} and ends at {last}")]
    Range {
        index: usize,
        first: Offset,
        last: Offset,
    },
    #[error(
        "entry {index} ends at offset {found}, expected one from {base} to {below}: it is of another segment"
    )]
    Segment {
        index: usize,
        base: Offset,
        below: Offset,
        found: Offset,
    },
}

/// The file's content.
pub fn encode(entries: &[AbortedTransaction]) -> Vec<u8> {
    entries.iter().flat_map(AbortedTransaction::encode).collect()
}

/// Parses the complete entries of a file. A partial entry at the end is no error: a crash left it, and the next start
/// writes it again.
pub fn parse(bytes: &[u8]) -> Result<Vec<AbortedTransaction>, TransactionIndexError> {
    let mut entries = Vec::with_capacity(bytes.len() / ENTRY_BYTES);
    parse_into(&mut entries, bytes)?;
    Ok(entries)
}

/// On an error, `entries` has the valid entries before it.
fn parse_into(entries: &mut Vec<AbortedTransaction>, bytes: &[u8]) -> Result<(), TransactionIndexError> {
    for (index, entry) in bytes.chunks_exact(ENTRY_BYTES).enumerate() {
        let (version, fields) = entry.split_at(2);
        let found = version
            .first_chunk()
            .map_or(-1, |bytes| i16::from_be_bytes(*bytes));
        if found != VERSION {
            return Err(TransactionIndexError::Version { index, found });
        }
        let mut fields = fields
            .chunks_exact(8)
            .map(|field| field.first_chunk().map_or(-1, |bytes| i64::from_be_bytes(*bytes)));
        let mut next = || fields.next().unwrap_or(-1);
        let entry = AbortedTransaction {
            producer_id: ProducerId(next()),
            first_offset: Offset(next()),
            last_offset: Offset(next()),
            last_stable_offset: Offset(next()),
        };
        // a marker has an offset of its own, so zeros are no entry
        if entry.first_offset.0 < 0 || entry.last_offset <= entry.first_offset {
            return Err(TransactionIndexError::Range {
                index,
                first: entry.first_offset,
                last: entry.last_offset,
            });
        }
        if let Some(last) = entries.last()
            && entry.last_offset <= last.last_offset
        {
            return Err(TransactionIndexError::Order {
                index,
                expected: last.last_offset,
                found: entry.last_offset,
            });
        }
        entries.push(entry);
    }
    Ok(())
}

/// Reads a file. A missing file has no entries.
pub(crate) fn load(path: &Path) -> io::Result<Vec<AbortedTransaction>> {
    parse(&read_or_empty(path)?).map_err(|error| invalid(path, &error))
}

pub(super) fn read_or_empty(path: &Path) -> io::Result<Vec<u8>> {
    match disk::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read,
    }
}

/// The bytes of a segment's index, and its entries before the first invalid one.
fn read_valid(dir: &Path, base_offset: Offset) -> io::Result<(Vec<u8>, Vec<AbortedTransaction>)> {
    let stored =
        read_or_empty(&FileName::new(base_offset, FileKind::TransactionIndex, Suffix::Live).in_dir(dir))?;
    let mut entries = Vec::new();
    let _may_be_torn = parse_into(&mut entries, &stored);
    Ok((stored, entries))
}

/// Whether the index of a segment names an abort marker at this offset.
pub(super) fn has_marker(dir: &Path, base_offset: Offset, marker: Offset) -> io::Result<bool> {
    let (_, entries) = read_valid(dir, base_offset)?;
    Ok(entries.iter().any(|entry| entry.last_offset == marker))
}

/// Whether [`restore`] would keep all entries before `from`. It takes a damaged one for a torn one, and removes it with all later ones.
pub(super) fn can_restore(
    dir: &Path,
    base_offset: Offset,
    from: Offset,
    found: &[AbortedTransaction],
) -> io::Result<bool> {
    let (stored, entries) = read_valid(dir, base_offset)?;
    let kept = entries.partition_point(|entry| entry.last_offset < from);
    let checksums = Checksums::load(dir, base_offset)?;
    Ok(checksums.allow(kept, stored.chunks_exact(ENTRY_BYTES).nth(kept))
        || found
            .first()
            .is_some_and(|next| checksums.allow(kept, Some(&next.encode()))))
}

pub(super) fn invalid(path: &Path, error: &TransactionIndexError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{}: {error}", path.display()))
}

/// Rewrites the entries of a segment's transactions that were aborted at or after `from`. `found` has them, as read
/// from the log. Returns whether the segment has any entries now.
///
/// Earlier entries are on the disk and stay untouched. An interrupted rewrite would lose them, and no later start reads
/// their markers. The other entries are always written and synced, even if the file looks right: the page cache may
/// differ from the disk.
pub(crate) fn restore(
    dir: &Path,
    base_offset: Offset,
    from: Offset,
    found: &[AbortedTransaction],
) -> io::Result<bool> {
    let path = FileName::new(base_offset, FileKind::TransactionIndex, Suffix::Live).in_dir(dir);
    let stored = read_or_empty(&path)?;
    let mut entries = Vec::new();
    if let Err(error) = parse_into(&mut entries, &stored) {
        tracing::warn!(path = %path.display(), %error, "transaction index written again from there on");
    }
    let mut kept = entries.partition_point(|entry| entry.last_offset < from);
    if planted::is(Bug::TransactionIndexNotCut) && found.is_empty() {
        kept = entries.len();
    }
    let kept_bytes = (kept * ENTRY_BYTES) as u64;
    let bytes = encode(found);
    let file = File::open(&path, OpenMode::Create)?;
    file.write_all_at(&bytes, kept_bytes)?;
    file.set_len(kept_bytes + bytes.len() as u64)?;
    file.sync_data_blocking()?;
    transaction_checksums::store(dir, base_offset, kept as u64, &bytes);
    Ok(kept + found.len() > 0)
}

/// Content of a control batch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Marker {
    Of(ControlRecordType),
    /// Compaction removed the marker's record, because all records of its transaction are gone.
    Emptied,
    Unreadable,
}

pub(crate) fn marker(batch: &Batch<'_>) -> Marker {
    if batch.record_count() == 0 {
        return Marker::Emptied;
    }
    let kind = || {
        let records = batch.records(MARKER_BYTES_MAX).ok()?;
        let record = records.iter().next()?.ok()?;
        ControlRecordType::parse(record.key?).ok()
    };
    kind().map_or(Marker::Unreadable, Marker::Of)
}

pub(crate) fn is_abort(control: &[u8]) -> bool {
    Batch::only(control).is_ok_and(|batch| marker(&batch) == Marker::Of(ControlRecordType::Abort))
}

/// The segments of a log that have aborted transactions.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransactionIndexes {
    pub(crate) base_offsets: BTreeSet<Offset>,
}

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
        let (count, entry) = (file.len()? / ENTRY_BYTES as u64, aborted.encode());
        file.write_all_at(&entry, count * ENTRY_BYTES as u64)?;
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
        let count = (file.len()? / ENTRY_BYTES as u64).saturating_sub(1);
        transaction_checksums::store(&self.dir, self.active.segment.base_offset, count, &[]);
        file.set_len(count * ENTRY_BYTES as u64)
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

#[cfg(test)]
mod tests {
    use reactor::sim::{self, Halt, HaltAfter, Outcome, SimConfig, SimDisk};

    use super::*;
    use crate::log::segment::write_whole;

    fn entry(producer: i64, first: i64, last: i64) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(last + 1),
        }
    }

    #[test]
    fn the_file_is_kafkas() {
        // The layout is that of AbortedTxn.java. A wrong field would show aborted records to consumers of an adopted
        // directory.
        let bytes = encode(&[entry(0x0102, 0x10, 0x20)]);
        let mut expected = vec![0, 0];
        for field in [0x0102_i64, 0x10, 0x20, 0x21] {
            expected.extend_from_slice(&field.to_be_bytes());
        }
        assert_eq!(bytes, expected);
        assert_eq!(parse(&bytes), Ok(vec![entry(0x0102, 0x10, 0x20)]));
    }

    #[test]
    fn torn_and_wrong_files_are_told_apart() {
        let bytes = encode(&[entry(1, 0, 5), entry(2, 3, 9)]);
        for cut in 0..ENTRY_BYTES {
            let torn = parse(&bytes[..ENTRY_BYTES + cut]).unwrap();
            assert_eq!(torn, [entry(1, 0, 5)]);
        }
        let swapped = [&bytes[ENTRY_BYTES..], &bytes[..ENTRY_BYTES]].concat();
        assert!(matches!(
            parse(&swapped),
            Err(TransactionIndexError::Order { index: 1, .. })
        ));
        let mut newer = bytes.clone();
        newer[1] = 1;
        assert_eq!(
            parse(&newer),
            Err(TransactionIndexError::Version { index: 0, found: 1 })
        );
        let mut negative = bytes;
        negative[10] = 0x80;
        assert!(matches!(
            parse(&negative),
            Err(TransactionIndexError::Range { .. })
        ));
    }

    /// Runs `f` in a directory on a simulated disk, as one life of a process.
    fn live<T>(
        disk: &SimDisk,
        seed: u64,
        halt_after: Option<HaltAfter>,
        f: impl FnOnce(&Path) -> T,
    ) -> Outcome<T> {
        let config = SimConfig {
            halt_after,
            ..SimConfig::new(seed)
        };
        sim::run(disk, config, async { f(Path::new("/log-0")) }).unwrap()
    }

    fn made(entries: &[AbortedTransaction]) -> SimDisk {
        let disk = SimDisk::new();
        let bytes = encode(entries);
        let outcome = live(&disk, 0, None, |dir| {
            disk::create_dir_all(dir).unwrap();
            disk::sync_dir(Path::new("/")).unwrap();
            let name = FileName::new(Offset(0), FileKind::TransactionIndex, Suffix::Live);
            write_whole(&name.in_dir(dir), &bytes)
                .unwrap()
                .sync_data_blocking()
                .unwrap();
            disk::sync_dir(dir).unwrap();
        });
        assert_eq!(outcome, Outcome::Done(()));
        disk
    }

    #[test]
    fn what_only_the_page_cache_has_is_synced_by_a_start() {
        // The process was killed before its sync, and the next one took the file for complete. The recovery point
        // advanced, and power failed. Consumers with `read_committed` then got aborted records.
        let disk = made(&[]);
        let path = Path::new("/log-0/00000000000000000000.txnindex");
        let grown = live(&disk, 0, None, |_| {
            let file = File::open(path, OpenMode::ReadWrite).unwrap();
            file.write_all_at(&encode(&[entry(1, 0, 5)]), 0).unwrap();
        });
        assert_eq!(grown, Outcome::Done(()));
        let restored = live(&disk, 0, None, |dir| {
            restore(dir, Offset(0), Offset(0), &[entry(1, 0, 5)]).unwrap()
        });
        assert_eq!(restored, Outcome::Done(true));
        assert_eq!(disk.durable(path), Some(encode(&[entry(1, 0, 5)])));
    }

    #[test]
    fn a_start_that_is_cut_off_leaves_older_entries_alone() {
        // The next start reads no marker before its snapshot, so a lost entry would be lost for good.
        for (operation, seed) in (0..4).flat_map(|operation| (0..20).map(move |seed| (operation, seed))) {
            let disk = made(&[entry(1, 0, 5)]);
            let halt = Some(HaltAfter {
                halt: Halt::PowerCut,
                operation,
            });
            live(&disk, seed, halt, |dir| {
                restore(dir, Offset(0), Offset(6), &[entry(2, 3, 9)]).is_ok()
            });
            let stored = disk.durable(Path::new("/log-0/00000000000000000000.txnindex"));
            let mut found = Vec::new();
            let _may_be_torn = parse_into(&mut found, &stored.unwrap());
            assert_eq!(
                found.first(),
                Some(&entry(1, 0, 5)),
                "cut at {operation}, seed {seed}"
            );
        }
    }

    #[test]
    fn a_start_writes_again_what_a_crash_lost() {
        let dir = tempfile::tempdir().unwrap();
        let path = FileName::new(Offset(0), FileKind::TransactionIndex, Suffix::Live).in_dir(dir.path());
        std::fs::write(&path, [encode(&[entry(1, 0, 5)]), vec![0; 7]].concat()).unwrap();
        assert!(restore(dir.path(), Offset(0), Offset(6), &[entry(2, 3, 9)]).unwrap());
        assert_eq!(load(&path).unwrap(), [entry(1, 0, 5), entry(2, 3, 9)]);
        assert!(!restore(dir.path(), Offset(0), Offset(0), &[]).unwrap());
    }
}
