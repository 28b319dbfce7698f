//! The second half of a round: rewrites segments without the records that the map supersedes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{File, OpenMode, disk};

use super::filter::{Filter, Verdict};
use super::offset_map::OffsetMap;
use super::reader::Reader;
use super::transactions::Transactions;
use super::{CompactError, Sliced, Source};
use crate::batch::Batch;
use crate::format::{
    AbortedTransaction, BULK_BYTES, BatchAt, FileKind, FileName, LargestTimestamp, Matches, SegmentIndex,
    Suffix, damaged, relative, transaction_index,
};
use crate::planted::{self, Bug};
use crate::recovery::Purge;
use crate::segment::{Found, Step, write_whole};
use types::Offset;

/// Everything that the helper thread needs to know about the log.
#[derive(Clone, Debug)]
pub(super) struct Cleaner {
    pub(super) dir: PathBuf,
    pub(super) index_interval_bytes: u32,
    pub(super) map_bytes: usize,
    pub(super) map_load_factor: f64,
    pub(super) filter: Filter,
    /// Transaction indexes of the segments with aborted transactions, in order.
    pub(super) transaction_files: Vec<(Offset, PathBuf)>,
    /// The offset of the last purge before this round.
    pub(super) purged_below: Offset,
    pub(super) hash_keys: [u64; 4],
}

impl Cleaner {
    /// The aborted transactions that touch a segment. Some have their markers in later segments.
    pub(super) fn aborted_in(&self, source: &Source) -> Result<Vec<AbortedTransaction>, CompactError> {
        let mut matches = Matches::default();
        let files = &self.transaction_files;
        let from = files.partition_point(|(base, _)| *base < source.base_offset);
        for (_, path) in &files[from..] {
            let entries = transaction_index::load(path).map_err(|error| source.io(error))?;
            matches.add(&entries, &(source.base_offset..source.end));
            if matches.is_complete {
                break;
            }
        }
        Ok(matches.aborted)
    }

    fn has_transactions(&self, source: &Source) -> bool {
        self.transaction_files
            .binary_search_by_key(&source.base_offset, |(base, _)| *base)
            .is_ok()
    }
}

/// Neighbouring segments that become one.
type CleanGroup = Vec<Source>;

/// The new segment of a group: complete, synced, and named `.swap`.
#[derive(Debug)]
pub(super) struct Cleaned {
    pub(super) segment: Found,
    pub(super) largest: LargestTimestamp,
    pub(super) has_transactions: bool,
    pub(super) purge: Option<Purge>,
    pub(super) file: File,
}

/// Groups neighbours as long as the result cannot outgrow a segment. Takes only segments that begin before the round's
/// end.
pub(super) fn group(sources: &[Source], round_end: Offset, segment_bytes: u64) -> Vec<CleanGroup> {
    let mut groups: Vec<CleanGroup> = Vec::new();
    let mut group_bytes = 0;
    for source in sources.iter().filter(|source| source.base_offset < round_end) {
        let joins = |first: &Source| {
            group_bytes + source.size_bytes <= segment_bytes
                && relative(first.base_offset, source.end).is_some()
        };
        match groups.last_mut() {
            Some(group) if joins(&group[0]) => {
                group_bytes += source.size_bytes;
                group.push(source.clone());
            }
            _ => {
                group_bytes = source.size_bytes;
                groups.push(vec![source.clone()]);
            }
        }
    }
    groups
}

/// Writes the new segment of a group.
pub(super) struct Cleaning {
    cleaner: Arc<Cleaner>,
    group: CleanGroup,
    map: Arc<OffsetMap>,
    transactions: Transactions,
    output: Option<Output>,
    /// Index in `group` of the source being read; `position` is the position in it.
    at: usize,
    position: u64,
    is_changed: bool,
    purged_below: Option<Offset>,
    cleaned: Option<Cleaned>,
}

impl Cleaning {
    /// `transactions` is the state that the previous group returned; the first group of the log begins with an empty
    /// one.
    pub(super) fn new(
        cleaner: Arc<Cleaner>,
        group: CleanGroup,
        map: Arc<OffsetMap>,
        transactions: Transactions,
    ) -> Cleaning {
        Cleaning {
            is_changed: group.len() > 1,
            cleaner,
            group,
            map,
            transactions,
            output: None,
            at: 0,
            position: 0,
            purged_below: None,
            cleaned: None,
        }
    }

    /// The group, its new segment, and the state for the next group. The segment is `None` if it would equal the old
    /// one.
    pub(super) fn finish(self) -> (CleanGroup, Option<Cleaned>, Transactions) {
        (self.group, self.cleaned, self.transactions)
    }

    /// Writes the segment to the disk under its `.swap` name, the log last: `.log.swap` means that all files are there.
    fn seal(&mut self) -> Result<(), CompactError> {
        let purge = self.purged_below.map(|below| Purge {
            below: below.max(self.cleaner.purged_below),
            id: reactor::random_u64(),
        });
        // The purge is stored first, because a start puts every `.swap` segment into the log.
        if let Some((purge, last)) = purge.zip(self.group.last()) {
            purge.store(&self.cleaner.dir).map_err(|error| last.io(error))?;
        }
        let index = self.transactions.take_index();
        let Some((mut output, last)) = self.output.take().zip(self.group.last()) else {
            return Ok(());
        };
        if !self.is_changed {
            return disk::remove_file(&output.path).map_err(|error| last.io(error));
        }
        // Write the index even without entries: it must replace the old segment's index.
        let had_transactions = self.group.iter().any(|one| self.cleaner.has_transactions(one));
        let transactions = (had_transactions || !index.is_empty()).then_some(index.as_slice());
        output
            .seal(&self.cleaner.dir, transactions, &last.path)
            .map_err(|error| last.io(error))?;
        self.cleaned = Some(Cleaned {
            segment: Found {
                base_offset: output.base_offset,
                size_bytes: output.size_bytes,
            },
            largest: output.index.largest(),
            has_transactions: !index.is_empty(),
            purge,
            file: output.file,
        });
        Ok(())
    }
}

impl Sliced for Cleaning {
    /// Reads about `slice_bytes` more and writes the remaining records. The last slice syncs the segment.
    fn step(&mut self, slice_bytes: u64) -> Result<Step, CompactError> {
        let mut spent = 0;
        while let Some(source) = self.group.get(self.at) {
            if self.position == 0 {
                self.transactions.add(self.cleaner.aborted_in(source)?);
            }
            let file = source.open()?;
            let mut reader = Reader::new(source, &file);
            let output = match &mut self.output {
                Some(output) => output,
                none => none.insert(
                    Output::create(&self.cleaner, source.base_offset).map_err(|error| source.io(error))?,
                ),
            };
            loop {
                if spent >= slice_bytes {
                    output.write_back();
                    return Ok(Step::unfinished(spent));
                }
                let Some((batch, end)) = reader.batch(self.position)? else {
                    break;
                };
                let is_last = self.at + 1 == self.group.len() && end == source.size_bytes;
                let (filter, transactions) = (&self.cleaner.filter, &mut self.transactions);
                let verdict = filter
                    .judge(&batch, &self.map, transactions, is_last, &mut self.purged_below)
                    .map_err(|error| source.undecodable(self.position, error))?;
                spent += end - self.position;
                self.position = end;
                self.is_changed |= !matches!(verdict, Verdict::AsItIs);
                let written = match verdict {
                    Verdict::AsItIs => output.push(&batch),
                    Verdict::Rewritten(bytes) => Batch::only(&bytes)
                        .map_err(damaged)
                        .and_then(|batch| output.push(&batch)),
                    Verdict::Dropped => Ok(0),
                };
                spent += written.map_err(|error| source.io(error))?;
            }
            self.at += 1;
            self.position = 0;
        }
        self.seal()?;
        Ok(Step::last(spent))
    }

    /// Removes the file of a segment that will not be finished.
    fn abandon(&mut self) {
        if let Some(output) = self.output.take() {
            // if this fails, the next start removes the file, or the next compaction overwrites it
            let _ = disk::remove_file(&output.path);
        }
    }
}

/// The segment that is being written.
struct Output {
    base_offset: Offset,
    path: PathBuf,
    file: File,
    index: SegmentIndex,
    interval_bytes: u32,
    pending: Vec<u8>,
    size_bytes: u64,
    /// The kernel is already writing everything before this position to the disk.
    written_back: u64,
}

impl Output {
    fn create(cleaner: &Cleaner, base_offset: Offset) -> io::Result<Output> {
        let path = FileName::new(base_offset, FileKind::Log, Suffix::Cleaned).in_dir(&cleaner.dir);
        let file = File::open(&path, OpenMode::Create)?;
        file.set_len(0)?;
        Ok(Output {
            base_offset,
            path,
            file,
            index: SegmentIndex::new(base_offset),
            interval_bytes: cleaner.index_interval_bytes,
            pending: Vec::new(),
            size_bytes: 0,
            written_back: 0,
        })
    }

    /// Adds a batch and returns its size.
    fn push(&mut self, batch: &Batch<'_>) -> io::Result<u64> {
        let (position, size_bytes) = (self.size_bytes, batch.size_bytes() as u64);
        if position + size_bytes > i32::MAX as u64 {
            return Err(io::Error::other("a compacted segment outgrew 2 GiB"));
        }
        let batch_at = BatchAt {
            position,
            size_bytes,
            header: *batch.header(),
        };
        self.index.push_batch(self.interval_bytes, &batch_at);
        self.pending.extend_from_slice(batch.bytes());
        self.size_bytes += size_bytes;
        if self.pending.len() >= BULK_BYTES {
            self.write()?;
        }
        Ok(size_bytes)
    }

    fn write(&mut self) -> io::Result<()> {
        let position = self.size_bytes - self.pending.len() as u64;
        self.file.write_all_at(&self.pending, position)?;
        self.pending.clear();
        Ok(())
    }

    /// Writes to the disk now, so that the sync at the end is not one long burst.
    fn write_back(&mut self) {
        let written = self.size_bytes - self.pending.len() as u64;
        let _the_sync_reports_it = self.file.write_back_blocking(self.written_back..written);
        self.written_back = written;
    }

    fn seal(
        &mut self,
        dir: &Path,
        transactions: Option<&[AbortedTransaction]>,
        last: &Path,
    ) -> io::Result<()> {
        self.write()?;
        self.index.finish();
        let name = |kind, suffix| FileName::new(self.base_offset, kind, suffix).in_dir(dir);
        let mut derived = self.index.files().to_vec();
        derived.extend(transactions.map(|all| (FileKind::TransactionIndex, transaction_index::encode(all))));
        for (kind, bytes) in &derived {
            write_whole(&name(*kind, Suffix::Cleaned), bytes)?.sync_data_blocking()?;
        }
        // Retention uses the file's time for segments without timestamps. Compaction must not make them younger.
        let modified_ms = File::open(last, OpenMode::Read)?.modified_ms()?;
        self.file.set_modified_ms(modified_ms)?;
        if !planted::is(Bug::CompactionNotSynced) {
            self.file.sync_data_blocking()?;
        }
        self.file.drop_cached();
        let kinds = derived.iter().map(|(kind, _)| *kind).chain([FileKind::Log]);
        let publish = || {
            for kind in kinds {
                disk::rename(&name(kind, Suffix::Cleaned), &name(kind, Suffix::Swap))?;
            }
            disk::sync_dir(dir)
        };
        publish().map_err(|error| io::Error::new(error.kind(), Unpublished(error)))
    }
}

/// The `.swap` name of a compacted segment may or may not be on the disk, and a start uses every segment with such a
/// name. Timeline of the loss if the log stayed online: the sources are compacted again, together with others, and get
/// more appends. Then a start finds the old result too, and replaces newer segments with it.
#[derive(Debug, thiserror::Error)]
#[error("publishing a compacted segment: {0}")]
pub(super) struct Unpublished(io::Error);

impl Unpublished {
    pub(super) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|inner| inner.is::<Unpublished>())
    }
}
